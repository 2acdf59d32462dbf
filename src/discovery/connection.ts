import { PASSWORD_LINK } from '../decision/messages/rejected-credentials.ts';
import { startsStandalone } from '../kubernetes/members/bootstrap.ts';
import type { Member } from '../kubernetes/members/member.ts';
import { deriveAuth } from './authentication.ts';
import { preloadCertificates } from './certificates.ts';
import { CLIENT_PORT, findClientUrl, servesTls } from './client-url.ts';
import type { DiscoveredCluster } from './clusters.ts';
import { mayBeBehindMesh, MESH_ADVICE, wantsUser } from './diagnosis.ts';
import type { NamespaceData } from './namespace-data.ts';
import { mergeFragments, buildFragment, type SpecFragment } from './spec-fragment.ts';
import { deriveTlsFromMounts, deriveTls, type TlsFragment } from './tls.ts';
import { NOT_TESTED, type ConnectionTestResult, type ConnectionTest } from './connection-check.ts';

/** The connection settings derived for a cluster, and the result of testing them. */
export interface DiscoveredConnection {
  /** The derived settings. If they are incomplete, both `connection.incompleteReason` and `obstacle` say why. */
  readonly connection: SpecFragment;
  readonly testResult: ConnectionTestResult;
  /** Why an EtcdGuard with these settings would not work, or null if no reason is known. */
  readonly obstacle: string | null;
}

/** True if Secrets must be read to derive the member's connection settings. */
export function needsSecrets(member: Member): boolean {
  const isFromSecret = (member.container.envFrom ?? []).some(({ secretRef }) => secretRef !== undefined);
  return findClientUrl(member) === null || servesTls(member) || isFromSecret;
}

/**
 * Derives connection settings from the pods, and tests them if this process can reach the members.
 */
export async function discoverConnection(
  etcd: DiscoveredCluster,
  namespaceData: NamespaceData,
  testConnection: ConnectionTest,
): Promise<DiscoveredConnection> {
  const attempt = async (connection: SpecFragment): Promise<DiscoveredConnection> => {
    if (connection.incompleteReason !== null)
      return { connection, testResult: NOT_TESTED, obstacle: connection.incompleteReason };
    const testResult = await testConnection(etcd, connection.spec);
    return { connection, testResult, obstacle: findObstacle(etcd.members, testResult) };
  };
  // Assume that all members are configured alike.
  const [member] = etcd.members;
  await preloadCertificates(namespaceData);
  const firstAttempt = await attempt(deriveConnection(member, namespaceData));
  if (firstAttempt.testResult.kind !== 'settings-rejected') return firstAttempt;
  // The members rejected the derived settings. Try plain HTTP, then the mounted certificates.
  const attempts = [firstAttempt];
  for (const tls of [null, deriveTlsFromMounts(member, namespaceData)]) {
    const retry = await attempt(deriveConnection(member, namespaceData, tls));
    if (retry.testResult.kind === 'reached' || retry.testResult.kind === 'separate-clusters') return retry;
    attempts.push(retry);
  }
  // etcd asks for a user only once the TLS settings are right.
  return attempts.find(({ testResult }) => wantsUser(testResult)) ?? firstAttempt;
}

/** Derives `spec.members` from a member's pod. `tls` is null for plain HTTP. */
export function deriveConnection(
  member: Member,
  namespaceData: NamespaceData,
  tls: TlsFragment | null = servesTls(member) ? deriveTls(member, namespaceData) : null,
): SpecFragment {
  const port = findClientUrl(member)?.port ?? CLIENT_PORT;
  return mergeFragments(
    buildFragment(port === CLIENT_PORT ? {} : { port }),
    tls === null ? buildFragment() : { ...tls, spec: { tls: tls.spec } },
    deriveAuth(member, namespaceData),
  );
}

const NOT_ONE_CLUSTER = "they don't form one cluster, so an EtcdGuard would deny every deletion";

/** True if the members' answers or their options show that they don't form one cluster. */
export function formSeveralClusters(members: readonly Member[], testResult: ConnectionTestResult): boolean {
  if (testResult.kind === 'reached' && testResult.voters > 1) return false;
  return testResult.kind === 'separate-clusters' || (members.length > 1 && members.every(startsStandalone));
}

/** Says that the members don't form one cluster. Returns null if nothing shows that. */
export function describeSeparateClusters(members: readonly Member[], testResult: ConnectionTestResult): string | null {
  if (testResult.kind === 'separate-clusters') return `${testResult.message}: ${NOT_ONE_CLUSTER}`;
  return formSeveralClusters(members, testResult)
    ? `each of its pods runs a separate etcd cluster, without peers (--initial-cluster): ${NOT_ONE_CLUSTER}`
    : null;
}

/** Returns why an EtcdGuard for these members would not work, or null if no reason is known. */
function findObstacle(members: readonly Member[], testResult: ConnectionTestResult): string | null {
  const separateClusters = describeSeparateClusters(members, testResult);
  if (separateClusters !== null) return separateClusters;
  if (testResult.kind === 'reached') return null;
  if (testResult.kind === 'settings-rejected')
    return `${testResult.message}. ${adviseOnRejection(members, testResult)}`;
  const [unreadableFile] = members.flatMap(({ settings }) => settings.unreadableConfigFile ?? []);
  return unreadableFile === undefined
    ? null
    : `${unreadableFile} has its settings, and can't be read from here: run init where its members answer, or write its EtcdGuard by hand (docs/reference/etcdguard.md). ${testResult.message}`;
}

/** Returns the next step for members that reject the derived settings. It quotes none of these settings. */
export function adviseOnRejection(members: readonly Member[], testResult: ConnectionTestResult): string {
  const byHand = 'write its EtcdGuard by hand (docs/reference/etcdguard.md)';
  if (wantsUser(testResult)) return `Its pods show no password, so give etcd-guard one (${PASSWORD_LINK})`;
  if (mayBeBehindMesh(members, testResult)) {
    return `Its pods show no TLS, so ${MESH_ADVICE}. If etcd itself serves TLS, ${byHand}`;
  }
  return `Its pods don't show which connection settings it needs, so ${byHand}`;
}
