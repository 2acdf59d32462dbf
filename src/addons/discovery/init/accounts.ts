import type { OptionalReader } from '../optional-reader.ts';
import type { KubernetesObject, Resource } from '../../../kubernetes/api/api.ts';
import {
  CLUSTER_ROLE_BINDINGS,
  CLUSTER_ROLES,
  roleBindingsIn,
  rolesIn,
} from '../../../kubernetes/api/resources.ts';
import type { Role, RoleBinding } from '../../../objects/kinds.ts';

/**
 * Finds the service accounts of an API group's operators: those that may update the status of its
 * objects and delete pods in the namespace.
 */
export async function readOperatorAccounts(
  reader: OptionalReader,
  namespace: string,
  group: string,
) {
  const list = async <T extends KubernetesObject>(resource: Resource<T>) =>
    (await reader.list(resource)) ?? [];
  const [clusterRoles, roles, ...bindings] = await Promise.all([
    list(CLUSTER_ROLES),
    list(rolesIn(namespace)),
    list(CLUSTER_ROLE_BINDINGS),
    list(roleBindingsIn(namespace)),
  ]);
  const findAccountsWith = (permission: Permission): readonly string[] =>
    bindings.flat().flatMap((binding) => {
      const { kind, name } = binding.roleRef ?? {};
      const role = (kind === 'Role' ? roles : clusterRoles).find(
        (candidate) => candidate.metadata.name === name,
      );
      const isGranted = (role?.rules ?? []).some((rule) => allows(rule, permission));
      return isGranted ? listServiceAccounts(binding) : [];
    });
  const statusWriters = findAccountsWith({
    group,
    resource: /^\*$|\/status$/,
    verb: /^(update|patch)$/,
  });
  const podDeleters = findAccountsWith({ group: '', resource: /^(\*|pods)$/, verb: /^delete/ });
  return [...new Set(statusWriters)].filter((account) => podDeleters.includes(account)).toSorted();
}

function listServiceAccounts({ metadata, subjects = [] }: RoleBinding): readonly string[] {
  return subjects
    .filter(({ kind }) => kind === 'ServiceAccount')
    .map(
      ({ namespace = metadata?.namespace ?? '', name }) =>
        `system:serviceaccount:${namespace}:${name}`,
    );
}

type PolicyRule = NonNullable<Role['rules']>[number];

interface Permission {
  readonly group: string;
  readonly resource: RegExp;
  readonly verb: RegExp;
}

/**
 * True if the rule grants the permission. A wildcard API group does not count, because it indicates
 * an administrator rather than an operator.
 */
function allows(
  { apiGroups = [], resources = [], verbs = [] }: PolicyRule,
  permission: Permission,
): boolean {
  return (
    apiGroups.includes(permission.group) &&
    resources.some((resource) => permission.resource.test(resource)) &&
    verbs.some((verb) => verb === '*' || permission.verb.test(verb))
  );
}
