import { recordOf, stringsOf, type Json } from '../../../text/json.ts';
import { lastApplied } from '../applied.ts';
import type { FoundCluster } from '../clusters.ts';
import { namedBy, type Members } from '../part.ts';

/** What protects a cluster, in the order in which it is to be applied. */
export function guardObjects(
  cluster: FoundCluster,
  members: Members,
  policy: Json,
): readonly Json[] {
  const { name, namespace, selector } = cluster;
  const guard = {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace },
    spec: { selector, ...(Object.keys(members).length > 0 && { members }), policy },
  };
  return [...rightToRead(cluster, members), guard];
}

/** The rights of deploy/webhook/components/secrets. */
function rightToRead({ name, namespace }: FoundCluster, members: Members): readonly Json[] {
  const rules = Object.entries(namedBy(members))
    // Without a name it would be for all.
    .filter(([, resourceNames]) => resourceNames.length > 0)
    .map(([resource, resourceNames]) => {
      return { apiGroups: [''], resources: [resource], resourceNames, verbs: ['get'] };
    });
  if (rules.length === 0) return [];
  const metadata = { name: `etcd-guard-${name}`, namespace };
  const apiGroup = 'rbac.authorization.k8s.io';
  const apiVersion = `${apiGroup}/v1`;
  const roleRef = { apiGroup, kind: 'Role', name: metadata.name };
  const subjects = [{ kind: 'ServiceAccount', name: 'etcd-guard', namespace: 'etcd-guard' }];
  return [
    { apiVersion, kind: 'Role', metadata, rules },
    { apiVersion, kind: 'RoleBinding', metadata, roleRef, subjects },
  ];
}

/**
 * A namespace with these labels. `kubectl apply` takes away what it has set before and is not given again, so that is
 * given again, as it is now. `live` is null where it can't be read.
 */
export function namespaceWith(name: string, labels: Json, live: Json | null = null): Json {
  const metadata = recordOf(live?.['metadata']);
  const applied = recordOf(lastApplied(live)['metadata']);
  const again = (field: string): Readonly<Record<string, string>> => {
    const now = Object.entries(stringsOf(metadata[field]));
    return Object.fromEntries(now.filter(([key]) => Object.hasOwn(recordOf(applied[field]), key)));
  };
  const annotations = again('annotations');
  return {
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: {
      name,
      labels: { ...again('labels'), ...labels },
      ...(Object.keys(annotations).length > 0 && { annotations }),
    },
  };
}

/** Has the guards of a namespace asked. */
export const PROTECTED = { 'etcd-guard.io/protect': 'enabled' };
