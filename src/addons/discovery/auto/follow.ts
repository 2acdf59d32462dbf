import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '../../../cluster/api/api.ts';
import type { EtcdGuard } from '../../../cluster/guards/guard-resource.ts';
import type { Members } from '../part.ts';
import { ENOUGH_MEMBERS } from '../peers.ts';
import { UNTRIED, type Try } from '../trial.ts';
import { discover, type DiscoveryInput } from './discover.ts';
import { isOutdated, type Discovered } from './made-guard.ts';
import { fits, podsToCome, selectorFor, shownPorts, type StatefulEtcd } from './stateful-etcd.ts';

/** Finds what of a guard no longer suits its etcd. What works stays, whatever this version would write instead. */
export async function changesAt(
  etcd: StatefulEtcd,
  { object, guard }: { readonly object: KubernetesObject; readonly guard: EtcdGuard },
  sources: DiscoveryInput,
): Promise<Discovered> {
  if (etcd.replicas === 0 || guard.spec.suspend === true) return {};
  const { selector } = guard.spec;
  const quorum = quorumPolicy(etcd, guard);
  if (!fits(selector, etcd)) return { quorum, selector: selectorFor(etcd) ?? selector };
  if (!isCutOff(guard)) return { quorum };
  const trial: Try = async (cluster, members) =>
    isKnownSilent(members, guard, etcd) ? UNTRIED : sources.trial(cluster, members);
  // By the template first: a guard whose Secret is gone holds up the very rollout that brings the new one.
  const found = [
    await discover(etcd, { pods: podsToCome(etcd), selector }, { ...sources, trial }),
    await discover(etcd, { pods: etcd.pods, selector }, { ...sources, trial }),
  ].filter((one) => 'fields' in one);
  const untried = isOutdated(object, etcd.object) ? found.at(-1) : undefined;
  return { quorum, ...(found.find(({ voters }) => voters !== null) ?? untried)?.fields };
}

/**
 * Whether a trial would only repeat what the guard does at each look. In an outage of many etcds, new connections to all of
 * them would take the time that reviews need.
 */
function isKnownSilent(other: Members, { spec, status }: EtcdGuard, etcd: StatefulEtcd): boolean {
  // These members answer, and their refusal leads to other ways.
  if (/^NotInForce(TLS|Login|NoQuorum)/.test(status.reason ?? '')) return false;
  const portsOf = ({ port }: Members) => (port === undefined ? shownPorts(etcd) : [port]);
  const { members } = spec;
  return (
    portsOf(other).some((port) => portsOf(members).includes(port)) &&
    isDeepStrictEqual([other.tls, other.auth], [members.tls, members.auth])
  );
}

/** Whether it has looked with the spec that it has now, and found no leader. */
export function isCutOff({ generation, status }: EtcdGuard): boolean {
  return status.observedGeneration === generation && status.leader === undefined;
}

/** Members that fail or leave never weaken it: the status goes on expecting them. */
function quorumPolicy({ replicas }: StatefulEtcd, { spec, status }: EtcdGuard) {
  const { voters = replicas, expectedVoters = voters, healthyVoters = 0 } = status;
  if (Math.min(replicas, expectedVoters) < ENOUGH_MEMBERS) return 'Warn';
  return healthyVoters >= ENOUGH_MEMBERS ? 'Enforce' : spec.policy.quorum;
}
