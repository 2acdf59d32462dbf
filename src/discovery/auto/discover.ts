import { isDeepStrictEqual } from 'node:util';
import type { LabelSelector } from '../../kubernetes/guards/label-selector.ts';
import type { Member } from '../../kubernetes/members/member.ts';
import { getQuorumSize } from '../../decision/cluster-view.ts';
import { isNamedAfter } from '../../decision/ordinals.ts';
import type { Pod } from '../../objects/pod.ts';
import { hasPasswordOutsideSecrets } from '../authentication.ts';
import { findClientUrl, listensOnlyLocally, servesTls } from '../client-url.ts';
import { findMembers } from '../clusters.ts';
import { getConfigSources, readConfigMaps, type NamespaceData } from '../namespace-data.ts';
import { listReferencedObjects } from '../spec-fragment.ts';
import { getInitialHosts } from '../peers.ts';
import { mayBeBehindMesh, MESH_ADVICE, wantsUser } from '../diagnosis.ts';
import {
  adviseOnRejection,
  needsSecrets,
  discoverConnection,
  formSeveralClusters,
  type DiscoveredConnection,
} from '../connection.ts';
import type { OptionalReader } from '../optional-reader.ts';
import type { ConnectionTest, ConnectionTestResult } from '../connection-check.ts';
import type { ReconcileResult } from './findings.ts';
import type { DiscoveredFields } from './guard-object.ts';
import { getPodPorts, type FoundEtcd } from './found-etcd.ts';

/** What discovery needs to read objects and test connections in one namespace. */
export interface DiscoverySources {
  readonly reader: OptionalReader;
  readonly testConnection: ConnectionTest;
  /** Reads the Secrets of the namespace. Returns null without the right to list them. */
  readonly readSecrets: () => Promise<NamespaceData['secrets']>;
  /** All etcds that were found in the namespace. */
  readonly neighbours: readonly FoundEtcd[];
}

export interface ChosenConnection {
  readonly fields: DiscoveredFields;
  /** The number of voters that etcd reported, or null if it did not answer. */
  readonly voters: number | null;
}

const CONNECTION_UNKNOWN_MESSAGE =
  "its pods don't show how to reach it. Write its EtcdGuard by hand (docs/reference/etcdguard.md).";
const LISTENS_LOCALLY_MESSAGE = 'it listens only on loopback or a Unix socket. Make it listen on its pod IP.';

/** Finds out how to connect to these pods of an etcd, as `init` does. On failure, returns why no guard would work. */
export async function discover(
  etcd: FoundEtcd,
  { pods, selector }: { readonly pods: readonly Pod[]; readonly selector: LabelSelector },
  sources: DiscoverySources,
): Promise<ChosenConnection | ReconcileResult> {
  const { name, namespace = '' } = etcd.object.metadata;
  const configMaps = await readConfigMaps(sources.reader, namespace, pods);
  const membersWithoutSecrets = findMembers(pods, configMaps);
  const secrets = membersWithoutSecrets.some(needsSecrets) ? await sources.readSecrets() : new Map();
  const namespaceData = { configMaps, secrets };
  const [first, ...rest] = findMembers(pods, getConfigSources(namespaceData));
  if (first === undefined) return { reason: 'UnknownConnection', why: CONNECTION_UNKNOWN_MESSAGE };
  const members = [first, ...rest] as const;
  if (members.some(listensOnlyLocally))
    return { reason: 'UnknownConnection', why: LISTENS_LOCALLY_MESSAGE, listensOnlyLocally: true };
  if (hasPeersAmong(sources.neighbours, etcd, members)) return { reason: 'SeveralStatefulSets' };
  const discovered = await discoverConnection(
    { name, namespace, members, selector },
    namespaceData,
    sources.testConnection,
  );
  if (await lacksSecrets(discovered, membersWithoutSecrets, sources)) {
    const why = mayBeBehindMesh(members, discovered.testResult) ? MESH_ADVICE : '';
    return { reason: 'NeedsSecrets', why, needsOnlyPassword: needsOnlyPassword(discovered, members) };
  }
  if (discovered.obstacle === null) return buildConnection(etcd, discovered, sources.neighbours);
  if (formSeveralClusters(members, discovered.testResult)) return { reason: 'SeveralClusters' };
  return {
    reason: 'UnknownConnection',
    why: describeWithoutSecrets(discovered, membersWithoutSecrets, members),
    hasUnknownPassword: hasUnknownPassword(discovered, members),
  };
}

/** True if a guard would work once a user has put the password into a Secret, and named that Secret. */
function hasUnknownPassword({ connection, testResult }: DiscoveredConnection, members: readonly Member[]): boolean {
  if (members.some(servesTls) || connection.spec.tls !== undefined) return false;
  return members.some(hasPasswordOutsideSecrets) || wantsUser(testResult);
}

/** True if the pods name the password's Secret, and no other setting had to be guessed without the Secrets. */
function needsOnlyPassword({ connection, obstacle }: DiscoveredConnection, members: readonly Member[]): boolean {
  const { auth, tls } = connection.spec;
  const usesAutoTls = tls?.insecureSkipVerify === true && members.every(({ settings }) => settings.isOn('auto-tls'));
  return obstacle === null && auth !== undefined && (usesAutoTls || !members.some(needsSecrets));
}

/** True if `--initial-cluster` names another etcd of the namespace, or one of its pods. */
function hasPeersAmong(neighbours: readonly FoundEtcd[], etcd: FoundEtcd, members: readonly Member[]): boolean {
  const otherHosts = members.flatMap(getInitialHosts).filter((host) => !isOwnHost(host, etcd));
  return hasNeighbourNamed(neighbours, etcd, new Set(otherHosts.map((host) => host.split('.')[0])));
}

/**
 * True if the host names the etcd's own Service or one of its pods, even one that was scaled away. A neighbour may have
 * the same name: `etcd-2` can be both a pod of the StatefulSet `etcd` and another StatefulSet.
 */
function isOwnHost(host: string, { object, pods }: FoundEtcd): boolean {
  const [label = '', domain] = host.split('.');
  if ([object, ...pods].some(({ metadata }) => metadata.name === label)) return true;
  const isUnderOwnService = domain !== undefined && pods.some(({ spec }) => spec?.subdomain === domain);
  return isUnderOwnService && isNamedAfter(label, object.metadata.name);
}

/** True if another etcd of the namespace, or one of its pods, has one of the names. */
function hasNeighbourNamed(
  neighbours: readonly FoundEtcd[],
  etcd: FoundEtcd,
  names: ReadonlySet<string | undefined>,
): boolean {
  return neighbours
    .filter((other) => other !== etcd)
    .some(({ object, pods }) => [object, ...pods].some(({ metadata }) => names.has(metadata.name)));
}

/** True if the connection needs a Secret that can't be read. Returns false if etcd answered the connection test. */
async function lacksSecrets(
  { connection, testResult, obstacle }: DiscoveredConnection,
  membersWithoutSecrets: readonly Member[],
  { readSecrets }: DiscoverySources,
): Promise<boolean> {
  if (testResult.kind === 'reached' || testResult.kind === 'separate-clusters') return false;
  // The right to read Secrets would not lead to such a password.
  const [first] = membersWithoutSecrets;
  if (first !== undefined && hasPasswordOutsideSecrets(first)) return false;
  const servesPlainHttp = membersWithoutSecrets.every((member) => findClientUrl(member)?.protocol === 'http:');
  // No Secret helps if a plain connection is closed.
  if (servesPlainHttp && mayBeBehindMesh(membersWithoutSecrets, testResult)) return false;
  const needsSecret = listReferencedObjects(connection.spec).secrets.length > 0;
  return (
    (needsSecret || (obstacle !== null && membersWithoutSecrets.some(needsSecrets))) && (await readSecrets()) === null
  );
}

/**
 * Returns the obstacle as text for an Event. The obstacle may quote a setting of etcd. If that setting may have come
 * from a Secret, returns a general message instead.
 */
function describeWithoutSecrets(
  { obstacle, testResult }: DiscoveredConnection,
  membersWithoutSecrets: readonly Member[],
  members: readonly Member[],
): string {
  const isFreeOfSecrets =
    membersWithoutSecrets.every(({ settings }) => settings.getValue('listen-client-urls') !== null) &&
    isDeepStrictEqual(membersWithoutSecrets.map(getQuotedSettings), members.map(getQuotedSettings));
  if (isFreeOfSecrets) return `${obstacle}.`;
  return wantsUser(testResult) || mayBeBehindMesh(members, testResult)
    ? `its members can't be queried. ${adviseOnRejection(members, testResult)}.`
    : CONNECTION_UNKNOWN_MESSAGE;
}

/** Returns the settings that an obstacle may quote. */
function getQuotedSettings({ settings }: Member) {
  return [settings.unreadableConfigFile, settings.getValue('client-cert-allowed-hostname')];
}

/**
 * True if the etcd's operator has added a pod since the pods were listed. The new pod's member would be mistaken for
 * one that runs elsewhere.
 */
function hasGrown({ kind, pods }: FoundEtcd, testResult: ConnectionTestResult): boolean {
  return kind === 'Service' && testResult.kind === 'reached' && (testResult.podCount ?? 0) > pods.length;
}

/**
 * True if etcd lists voters that may run outside of these pods. A guard would count such voters as down, and deny
 * deletions that are safe. Voters that are not running at all, as after a scale-down without `member remove`, are
 * ignored here, because they really are down.
 */
function hasVotersElsewhere(
  etcd: FoundEtcd,
  testResult: ConnectionTestResult,
  neighbours: readonly FoundEtcd[],
): boolean {
  if (testResult.kind !== 'reached') return false;
  const { voters, absentVoters = [] } = testResult;
  const belongsToNeighbour = (host: string) =>
    !isNamedAfter(host, etcd.object.metadata.name) &&
    hasNeighbourNamed(neighbours, etcd, new Set([host, host.replace(/-\d+$/, '')]));
  return voters - absentVoters.filter((host) => !belongsToNeighbour(host)).length > etcd.replicas;
}

function buildConnection(
  etcd: FoundEtcd,
  { connection, testResult }: DiscoveredConnection,
  neighbours: readonly FoundEtcd[],
): ChosenConnection | ReconcileResult {
  const voters = testResult.kind === 'reached' ? testResult.voters : null;
  if (hasVotersElsewhere(etcd, testResult, neighbours)) {
    return { reason: hasGrown(etcd, testResult) ? 'NotReady' : 'SeveralStatefulSets' };
  }
  // The members of a new cluster join one by one.
  if (voters !== null && voters < getQuorumSize(etcd.replicas)) return { reason: 'NotReady' };
  const { port, tls, auth } = connection.spec;
  // Leave the port out if the guard would choose it by itself. The guard then reads the port from each pod, which
  // keeps working when a rollout changes the port.
  const isPodPort = getPodPorts(etcd).some((podPort) => podPort === port);
  const { revision } = etcd;
  return { fields: { port: isPodPort ? undefined : port, tls, auth, revision }, voters };
}
