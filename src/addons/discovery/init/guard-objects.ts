import type { Json } from '../../../text/json.ts';
import { lastApplied } from '../applied.ts';
import type { FoundCluster } from '../clusters.ts';
import { namedBy, type Members } from '../part.ts';
import { parseNamespace, type Namespace } from '../../../objects/kinds.ts';

/** Builds the objects that protect a cluster, in the order in which they must be applied. */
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

/**
 * Builds the Role and RoleBinding to read the referenced objects, as in
 * deploy/webhook/components/secrets.
 */
function rightToRead({ name, namespace }: FoundCluster, members: Members): readonly Json[] {
  const rules = Object.entries(namedBy(members))
    // A rule with empty resourceNames would grant access to all objects.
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
 * Builds a Namespace with these labels. Previously applied labels and annotations are repeated with
 * their current values, because `kubectl apply` would remove them otherwise. `live` is null if the
 * Namespace can't be read.
 */
export function namespaceWith(name: string, labels: Json, live: Namespace | null = null): Json {
  const applied = parseNamespace(lastApplied(live)).metadata;
  const again = (field: 'labels' | 'annotations'): Readonly<Record<string, string>> => {
    const now = Object.entries(live?.metadata?.[field] ?? {});
    return Object.fromEntries(now.filter(([key]) => Object.hasOwn(applied?.[field] ?? {}, key)));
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

/** The namespace label that enables the webhook. */
export const PROTECTED = { 'etcd-guard.io/protect': 'enabled' };
