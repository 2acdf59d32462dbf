import { isDeepStrictEqual } from 'node:util';
import type { LabelSelector } from '../../../cluster/guards/label-selector.ts';
import type { Member } from '../../../cluster/members/member.ts';
import { quorumOf } from '../../../decision/cluster-view.ts';
import type { Pod } from '../../../objects/pod.ts';
import { isLocal } from '../client-url.ts';
import { membersIn } from '../clusters.ts';
import { filesOf, readConfigMaps, type Material } from '../material.ts';
import { namedBy } from '../part.ts';
import { initialHosts } from '../peers.ts';
import { needsSecrets, reach, type Reached } from '../reach.ts';
import type { Reads } from '../reads.ts';
import type { Try } from '../trial.ts';
import type { ReconcileResult } from './findings.ts';
import { revisionOf, type Discovered } from './made-guard.ts';
import { shownPorts, type StatefulEtcd } from './stateful-etcd.ts';

/** The sources that discovery uses in one namespace. */
export interface DiscoveryInput {
  readonly reads: Reads;
  readonly trial: Try;
  /** Reads the Secrets of the namespace. Returns null without the right to list them. */
  readonly secrets: () => Promise<Material['secrets']>;
  /** All StatefulSets of the namespace that may run etcd. */
  readonly neighbours: readonly StatefulEtcd[];
}

interface FoundConnection {
  readonly fields: Discovered;
  /** The number of voters that etcd reported, or null if it did not answer. */
  readonly voters: number | null;
}

const UNSHOWN =
  "its pods don't show how to reach it. Write its EtcdGuard by hand (docs/etcdguard.md).";
const LOCAL = 'it listens on loopback or a Unix socket alone. Have it listen on the IP of its pod.';

/** Finds out how to connect to these pods of a StatefulSet, as `init` does. Otherwise returns why no guard would work. */
export async function discover(
  etcd: StatefulEtcd,
  { pods, selector }: { readonly pods: readonly Pod[]; readonly selector: LabelSelector },
  sources: DiscoveryInput,
): Promise<FoundConnection | ReconcileResult> {
  const { name, namespace = '' } = etcd.object.metadata;
  const configMaps = await readConfigMaps(sources.reads, namespace, pods);
  const told = membersIn(pods, configMaps);
  const secrets = told.some(needsSecrets) ? await sources.secrets() : new Map();
  const material = { configMaps, secrets };
  const [first, ...rest] = membersIn(pods, filesOf(material));
  if (first === undefined) return { reason: 'UnknownConnection', why: UNSHOWN };
  const members = [first, ...rest] as const;
  if (members.some(isLocal)) return { reason: 'UnknownConnection', why: LOCAL };
  if (hasPeersAmong(sources.neighbours, etcd, members)) return { reason: 'SeveralStatefulSets' };
  const reached = await reach({ name, namespace, members, selector }, material, sources.trial);
  if (await lacksSecrets(reached, told, sources)) return { reason: 'NeedsSecrets' };
  if (reached.doubt === null) return connectionOf(etcd, reached);
  return { reason: 'UnknownConnection', why: publicWords(reached.doubt, told, members) };
}

/** True if `--initial-cluster` names another StatefulSet of the namespace, or one of its pods. */
function hasPeersAmong(
  neighbours: readonly StatefulEtcd[],
  etcd: StatefulEtcd,
  members: readonly Member[],
): boolean {
  const peers = new Set(members.flatMap(initialHosts).map((host) => host.split('.')[0]));
  return neighbours
    .filter((other) => other !== etcd)
    .some(({ object, pods }) => [object, ...pods].some(({ metadata }) => peers.has(metadata.name)));
}

/** True if the connection needs a Secret that can't be read. If etcd has answered, a user has granted its Secrets. */
async function lacksSecrets(
  { connection, tried, doubt }: Reached,
  told: readonly Member[],
  { secrets }: DiscoveryInput,
): Promise<boolean> {
  if (tried.kind === 'reached' || tried.kind === 'apart') return false;
  const namesOne = namedBy(connection.spec).secrets.length > 0;
  return (namesOne || (doubt !== null && told.some(needsSecrets))) && (await secrets()) === null;
}

/**
 * Returns the problem as text for an Event. A problem may quote settings, so it is replaced by a general sentence if
 * any setting came from a Secret.
 */
function publicWords(doubt: string, told: readonly Member[], members: readonly Member[]): string {
  const isShown =
    told.every(({ settings }) => settings.text('listen-client-urls') !== null) &&
    isDeepStrictEqual(told.map(quotedOf), members.map(quotedOf));
  return isShown ? `${doubt.replace(', and run init again', '')}.` : UNSHOWN;
}

/** Returns the settings that a problem may quote. */
function quotedOf({ settings }: Member) {
  return [settings.hidden, settings.text('client-cert-allowed-hostname')];
}

function connectionOf(
  etcd: StatefulEtcd,
  { connection, tried }: Reached,
): FoundConnection | ReconcileResult {
  const voters = tried.kind === 'reached' ? tried.voters : null;
  if (voters !== null && voters > etcd.replicas) return { reason: 'SeveralStatefulSets' };
  // The members of a new cluster join one by one.
  if (voters !== null && voters < quorumOf(etcd.replicas)) return { reason: 'NotReady' };
  const { port, tls, auth } = connection.spec;
  // A guard without a port takes it from each pod, so the port can change during a rollout.
  const isShown = shownPorts(etcd).some((one) => one === port);
  const revision = revisionOf(etcd.object);
  return { fields: { port: isShown ? undefined : port, tls, auth, revision }, voters };
}
