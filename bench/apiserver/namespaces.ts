import { createEtcd } from '../tenants.ts';
import type { Installation } from './installation.ts';

/** The namespace whose etcd auto-protect finds. */
export const AUTO = 'tenant';
/** The same etcd once more, under an EtcdGuard that a user wrote. */
export const BY_HAND = 'by-hand';
/** No webhook selects it. */
export const UNWATCHED = 'unwatched';
/** Separate from the pods, whose deletions would otherwise be checked against the locks, too. */
export const WITH_LOCKS = 'with-locks';
export const WITH_ETCD = [AUTO, BY_HAND];

export async function createNamespaces({ api: { admin }, etcd }: Installation): Promise<void> {
  const labelsByNamespace = {
    [AUTO]: {},
    [BY_HAND]: { 'etcd-guard.io/protect': 'enabled' },
    [UNWATCHED]: {},
    [WITH_LOCKS]: { 'etcd-guard.io/lock': 'enabled' },
  };
  for (const [name, labels] of Object.entries(labelsByNamespace))
    await admin.create('/api/v1/namespaces', { metadata: { name, labels } });
  await admin.create(`/apis/etcd-guard.io/v1alpha1/namespaces/${BY_HAND}/etcdguards`, {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'etcd' },
    spec: {
      selector: { matchLabels: { 'app.kubernetes.io/name': 'etcd' } },
      members: { port: etcd.members[0]?.port },
    },
  });
  for (const namespace of WITH_ETCD) await createEtcd(admin, etcd, { namespace, name: 'etcd' });
}
