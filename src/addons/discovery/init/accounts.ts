import type { Reads } from '../reads.ts';
import type { KubernetesObject, Resource } from '../../../cluster/api/api.ts';
import {
  CLUSTER_ROLE_BINDINGS,
  CLUSTER_ROLES,
  roleBindingsIn,
  rolesIn,
} from '../../../cluster/api/resources.ts';
import type { Role, RoleBinding } from '../../../objects/kinds.ts';

/**
 * Finds the service accounts of an API group's operators: those that may update the status of its
 * objects and delete pods in the namespace.
 */
export async function operatorAccounts(reads: Reads, namespace: string, group: string) {
  const list = async <T extends KubernetesObject>(resource: Resource<T>) =>
    (await reads.list(resource)) ?? [];
  const [clusterRoles, roles, ...bindings] = await Promise.all([
    list(CLUSTER_ROLES),
    list(rolesIn(namespace)),
    list(CLUSTER_ROLE_BINDINGS),
    list(roleBindingsIn(namespace)),
  ]);
  const whoMay = (right: Right): readonly string[] =>
    bindings.flat().flatMap((binding) => {
      const { kind, name } = binding.roleRef ?? {};
      const role = (kind === 'Role' ? roles : clusterRoles).find(
        (one) => one.metadata.name === name,
      );
      const isGranted = (role?.rules ?? []).some((rule) => allows(rule, right));
      return isGranted ? accountsIn(binding) : [];
    });
  const keeping = whoMay({ group, resource: /^\*$|\/status$/, verb: /^(update|patch)$/ });
  const deleting = whoMay({ group: '', resource: /^(\*|pods)$/, verb: /^delete/ });
  return [...new Set(keeping)].filter((account) => deleting.includes(account)).toSorted();
}

function accountsIn({ metadata, subjects = [] }: RoleBinding): readonly string[] {
  return subjects
    .filter(({ kind }) => kind === 'ServiceAccount')
    .map(
      ({ namespace = metadata?.namespace ?? '', name }) =>
        `system:serviceaccount:${namespace}:${name}`,
    );
}

type PolicyRule = NonNullable<Role['rules']>[number];

interface Right {
  readonly group: string;
  readonly resource: RegExp;
  readonly verb: RegExp;
}

/**
 * True if the rule grants the permission. A wildcard API group does not count, because it indicates
 * an administrator rather than an operator.
 */
function allows({ apiGroups = [], resources = [], verbs = [] }: PolicyRule, right: Right): boolean {
  return (
    apiGroups.includes(right.group) &&
    resources.some((resource) => right.resource.test(resource)) &&
    verbs.some((verb) => verb === '*' || right.verb.test(verb))
  );
}
