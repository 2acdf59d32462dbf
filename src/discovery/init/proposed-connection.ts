import { describeLocalInit } from '../../decision/messages/guard-command.ts';
import { PASSWORD_LINK } from '../../decision/messages/rejected-credentials.ts';
import type { EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import type { ConnectionTest, ConnectionTestResult } from '../connection-check.ts';
import {
  describeSeparateClusters,
  discoverConnection,
  formSeveralClusters,
  type DiscoveredConnection,
} from '../connection.ts';
import { mayBeBehindMesh, MESH_ADVICE, wantsUser } from '../diagnosis.ts';
import { listReferencedObjects, type MembersSpec } from '../spec-fragment.ts';
import { findKeptConnection } from './kept-connection.ts';
import type { EtcdNamespace } from './read-namespaces.ts';
import { keepUserSecrets } from './user-secrets.ts';

/** The `spec.members` that `init` prints, with notes for the user. */
interface ProposedConnection {
  readonly members: MembersSpec;
  readonly testResult: ConnectionTestResult;
  readonly notes: readonly string[];
  /** Why the connection rules out an EtcdGuard, or null. */
  readonly obstacle: string | null;
}

type TlsSpec = NonNullable<MembersSpec['tls']>;

/** Chooses between the settings of the existing EtcdGuard and those that the pods show, and tests them. */
export async function proposeConnection(
  cluster: DiscoveredCluster,
  namespace: EtcdNamespace,
  existing: EtcdGuard | undefined,
  testConnection: ConnectionTest,
): Promise<ProposedConnection> {
  const kept = findKeptConnection(cluster, namespace.namespaceData, existing);
  if (kept !== null) {
    const testResult = await testConnection(cluster, kept.spec);
    const obstacle = describeSeparateClusters(cluster.members, testResult);
    return { members: kept.spec, testResult, notes: [...kept.notes, testResult.message], obstacle };
  }
  const discovered = await discoverConnection(cluster, namespace.namespaceData, testConnection);
  const { connection, testResult } = discovered;
  const { members, notes: secretNotes } = keepUserSecrets(connection.spec, existing);
  const unreadTls = getUnreadTls(members, namespace);
  const notes = [
    ...connection.notes,
    testResult.message,
    ...adviseOnFailedTest(cluster, testResult, existing, unreadTls),
    ...warnOfUnreadSecrets(cluster, unreadTls),
    ...secretNotes,
  ];
  return { members, testResult, notes, obstacle: findConnectionObstacle(cluster, discovered, existing) };
}

/** Returns why the connection rules out an EtcdGuard, or null. A missing password does not, since it can be added. */
function findConnectionObstacle(
  { members }: DiscoveredCluster,
  { obstacle, testResult }: DiscoveredConnection,
  existing: EtcdGuard | undefined,
): string | null {
  if (!wantsUser(testResult) || formSeveralClusters(members, testResult)) return obstacle;
  const auth = existing?.spec.members.auth;
  // The manifests keep an existing password only if it is given by `secretName`.
  const wouldDropPassword = auth !== undefined && auth.secretName === undefined;
  return wouldDropPassword ? obstacle : null;
}

/** Returns a note if the proposed EtcdGuard needs a further step before it reaches etcd. */
function adviseOnFailedTest(
  { members }: DiscoveredCluster,
  testResult: ConnectionTestResult,
  existing: EtcdGuard | undefined,
  unreadTls: TlsSpec,
): readonly string[] {
  if (mayBeBehindMesh(members, testResult)) return [MESH_ADVICE];
  // With another client certificate, etcd may need no password.
  if (unreadTls.keySecret !== undefined) return [];
  if (!wantsUser(testResult) || existing?.spec.members.auth !== undefined) return [];
  return [
    `warning: etcd-guard can't protect this etcd without a password, and its pods show none. After you apply this, add the password (${PASSWORD_LINK})`,
  ];
}

/** Returns the TLS settings if `init` may not read their Secrets, as in etcd-guard's pod. Otherwise returns none. */
function getUnreadTls({ tls = {} }: MembersSpec, { namespaceData }: EtcdNamespace): TlsSpec {
  return namespaceData.secrets === null ? tls : {};
}

function warnOfUnreadSecrets(cluster: DiscoveredCluster, tls: TlsSpec): readonly string[] {
  const { secrets } = listReferencedObjects({ tls });
  if (secrets.length === 0) return [];
  const certificate =
    tls.keySecret === undefined
      ? ''
      : ' etcd may also reject this client certificate, as when root logs in by another.';
  return [
    `warning: applying this lets etcd-guard read Secret ${secrets.join(' and ')}, which init can't read from here, and which may hold the CA's private key.${certificate} To check that, ${describeLocalInit(cluster)}`,
  ];
}
