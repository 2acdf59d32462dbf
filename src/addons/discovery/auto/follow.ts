import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '../../../cluster/api/api.ts';
import type { EtcdGuard } from '../../../cluster/guards/guard-resource.ts';
import { livePod, memberPort } from '../../../cluster/members/live-pod.ts';
import { fieldOf, recordOf, type Json } from '../../../text/json.ts';
import { ENOUGH_MEMBERS } from '../init/policy.ts';
import { UNTRIED } from '../reach.ts';
import { discover, type DiscoveryInput } from './discover.ts';
import { isOutdated, type Discovered } from './made-guard.ts';
import { fits, podsToCome, selectorFor, type StatefulEtcd } from './stateful-etcd.ts';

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
  const sparing = {
    ...sources,
    trial: (other: Json) =>
      isKnownSilent(other, guard, etcd) ? Promise.resolve(UNTRIED) : sources.trial(other),
  };
  // By the template first: a guard whose Secret is gone holds up the very rollout that brings the new one.
  const found = [
    await discover(etcd, { pods: podsToCome(etcd), selector }, sparing),
    await discover(etcd, { pods: etcd.pods, selector }, sparing),
  ].filter((one) => 'fields' in one);
  const untried = isOutdated(object, etcd.object) ? found.at(-1) : undefined;
  return { quorum, ...(found.find(({ voters }) => voters !== null) ?? untried)?.fields };
}

/**
 * Whether a trial would only repeat what the guard does at each look. In an outage of many etcds, new connections to all of
 * them would take the time that reviews need.
 */
function isKnownSilent(other: Json, { spec, status }: EtcdGuard, { pods }: StatefulEtcd): boolean {
  // These members answer, and their refusal leads to other ways.
  if (/^NotInForce(TLS|Login|NoQuorum)/.test(status.reason ?? '')) return false;
  const { port, tls, auth } = recordOf(fieldOf(other['spec'], 'members'));
  const ports = [
    spec.members.port,
    ...pods.map(livePod).map((pod) => pod && memberPort(spec, pod)),
  ];
  return (
    ports.some((one) => one === port) &&
    isDeepStrictEqual([tls, auth], [spec.members.tls, spec.members.auth])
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
