import type { Json } from '../../text/json.ts';
import { getLastApplied, isAppliedServerSide } from '../last-applied.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import { listReferencedObjects, type MembersSpec } from '../spec-fragment.ts';
import { parseNamespace, type Namespace } from '../../objects/kinds.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';

/** Builds the objects that protect a cluster, in the order in which they must be applied. */
export function buildGuardObjects(cluster: DiscoveredCluster, members: MembersSpec, policy: Json): readonly Json[] {
  const { name, namespace, selector } = cluster;
  const guard = {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    // Deletion protection denies the guard's deletion, which would stop the uninstall of a chart that contains it.
    metadata: { name, namespace, annotations: { 'helm.sh/resource-policy': 'keep' } },
    spec: { selector, ...(Object.keys(members).length > 0 && { members }), policy },
  };
  return [...buildReadRbac(cluster, members), guard];
}

/**
 * Builds the Role and RoleBinding that let etcd-guard read the Secrets and ConfigMaps that `members` refers to, as in
 * deploy/webhook/components/secrets.
 */
function buildReadRbac({ name, namespace }: DiscoveredCluster, members: MembersSpec): readonly Json[] {
  const { secrets, configmaps } = listReferencedObjects(members);
  const userSecrets = [members.tls, members.auth].flatMap((settings) => settings?.secretName ?? []);
  const rules = Object.entries({ secrets: [...new Set([...secrets, ...userSecrets])], configmaps })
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
 * Builds a Namespace with these labels. It also includes the labels and annotations of the last `kubectl apply`, with
 * their current values, because the next apply would remove any that are left out. `live` is the Namespace in the
 * cluster, or null if it can't be read.
 */
export function buildNamespace(name: string, labels: Json, live: Namespace | null = null): Json {
  const applied = parseNamespace(getLastApplied(live)).metadata;
  const keepApplied = (field: 'labels' | 'annotations'): Readonly<Record<string, string>> => {
    const current = Object.entries(live?.metadata?.[field] ?? {});
    return Object.fromEntries(
      current.filter(([key]) => Object.hasOwn(applied?.[field] ?? {}, key) || isAppliedServerSide(live, field, key)),
    );
  };
  const annotations = keepApplied('annotations');
  return {
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: {
      name,
      labels: { ...keepApplied('labels'), ...labels },
      ...(Object.keys(annotations).length > 0 && { annotations }),
    },
  };
}

/** The namespace label that enables the webhook. */
export const PROTECTED_NAMESPACE_LABELS = { [PROTECT_LABEL]: 'enabled' };
