import type { FoundCluster } from '../clusters.ts';
import { operatedBy, operatorAccounts, type Grants } from '../operators.ts';
import type { Neighbours } from './policy.ts';
import { readable, type Resource, type ApiReader } from '../../../cluster/api/api.ts';
import { statefulSetsIn } from '../../../cluster/api/resources.ts';
import { recordOf, stringOf, type Json } from '../../../text/json.ts';

const READ_MS = 10_000;

/** How many pods an etcd is to have, and who replaces them, as far as there is a right to read that. */
export async function ownersOf(
  api: ApiReader,
  { members }: FoundCluster,
): Promise<Pick<Neighbours, 'replicas' | 'operator'>> {
  const namespace = members[0]?.pod.namespace ?? '';
  const names = members.flatMap(({ owner }) => /^StatefulSet\/(.*)/.exec(owner ?? '')?.[1] ?? []);
  const sets = await Promise.all(
    [...new Set(names)].map((name) => readable(api.get(statefulSetsIn(namespace), name, READ_MS))),
  );
  const replicas = sets.map((set) => Number(recordOf(set?.['spec'])['replicas'] ?? 0));
  const operated = operatedBy(members[0]?.object ?? {}, sets[0] ?? null);
  return {
    replicas: replicas.reduce((sum, count) => sum + count, 0),
    operator: operated && {
      owner: operated.owner,
      accounts: operatorAccounts(operated.group, await grantsIn(api, namespace)),
    },
  };
}

/** What is granted everywhere, and in that namespace. */
async function grantsIn(api: ApiReader, namespace: string): Promise<Grants> {
  const list = async (plural: string, place: string | null): Promise<readonly Json[]> =>
    (await readable(api.list(rbac(plural, place), {}, READ_MS))) ?? [];
  const [clusterRoles, roles, ...bindings] = await Promise.all([
    list('clusterroles', null),
    list('roles', namespace),
    list('clusterrolebindings', null),
    list('rolebindings', namespace),
  ]);
  return {
    roles: new Map([...named('ClusterRole', clusterRoles), ...named('Role', roles)]),
    bindings: bindings.flat(),
  };
}

function named(kind: string, roles: readonly Json[]) {
  return roles.map(
    (role) => [`${kind}/${stringOf(recordOf(role['metadata'])['name'])}`, role] as const,
  );
}

function rbac(plural: string, namespace: string | null): Resource {
  return { prefix: '/apis/rbac.authorization.k8s.io/v1', plural, namespace };
}
