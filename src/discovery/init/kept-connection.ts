import { describeLocalInit } from '../../decision/messages/guard-command.ts';
import type { EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import { deriveAuth } from '../authentication.ts';
import { servesTls } from '../client-url.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import { needsSecrets } from '../connection.ts';
import type { NamespaceData } from '../namespace-data.ts';
import { buildFragment, mergeFragments, type SpecFragment } from '../spec-fragment.ts';

/**
 * Returns the connection settings of an EtcdGuard that has reached etcd, if `init` could only guess at new ones because
 * it may not read the Secrets, as in etcd-guard's pod. Otherwise returns null.
 */
export function findKeptConnection(
  cluster: DiscoveredCluster,
  namespaceData: NamespaceData,
  existing: EtcdGuard | undefined,
): SpecFragment | null {
  const [member] = cluster.members;
  const isGuessing = namespaceData.secrets === null && needsSecrets(member);
  if (!isGuessing || existing?.hasSeenQuorum !== true) return null;
  const { members } = existing.spec;
  // Without TLS settings, only a password is worth keeping, and only while etcd has not turned to TLS.
  if (members.tls === undefined && (members.auth === undefined || servesTls(member))) return null;
  const note = `its EtcdGuard keeps spec.members, because init can't read the Secrets from here. To replace these settings, ${describeLocalInit(cluster)}`;
  const addedPassword = members.auth === undefined ? deriveAuth(member, namespaceData) : buildFragment();
  return mergeFragments(addedPassword, buildFragment(members, note));
}
