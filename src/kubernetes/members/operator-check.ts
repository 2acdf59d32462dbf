import type { OperatorCheck } from '../../decision/situation.ts';
import { createTimeBudget } from '../../webhook/admission/deadline.ts';
import type { CheckOperator, OperatorQuery } from '../../webhook/admission/operator-lookup.ts';
import type { AccessReviews } from '../api/access-review.ts';
import { API_TIMEOUT_MS, ApiError, orApiError } from '../api/api.ts';
import type { ResourceDiscovery } from '../api/discovery.ts';

/** An API group that does not exist. A caller has rights in it only through an RBAC rule with `apiGroups: ['*']`. */
const NONEXISTENT_API_GROUP = 'unused.etcd-guard.io';
/**
 * A resource that does not exist. A caller has rights on it only through `resources: ['*']`, or that of all statuses.
 */
const NONEXISTENT_RESOURCE = 'unused-by-etcd-guard';

/**
 * Creates the check for whether a caller is the operator of a custom resource. A caller that may update the
 * resource's status counts as its operator. The exception is a caller that has this right through a wildcard, such as
 * an administrator or a deployment tool.
 */
export function createOperatorCheck(api: AccessReviews & ResourceDiscovery): CheckOperator {
  return async (query, timeoutMs): Promise<OperatorCheck> => {
    const { owner } = query;
    const kind = await orApiError(readCallerKind(api, query, timeoutMs));
    return kind instanceof ApiError ? { owner, kind: 'failed', cause: kind.message } : { owner, kind };
  };
}

async function readCallerKind(
  api: AccessReviews & ResourceDiscovery,
  { caller, namespace, owner }: OperatorQuery,
  timeoutMs: number,
): Promise<'operator' | 'administrator' | 'not-operator'> {
  const remainingMs = createTimeBudget(timeoutMs, API_TIMEOUT_MS);
  const resources = (await api.listResources(owner.group, remainingMs())) ?? [];
  const entry = [...resources].find(([, { kind }]) => kind === owner.kind);
  if (entry === undefined) return 'not-operator';
  const [resource, { clusterScoped }] = entry;
  const action = {
    verb: 'update',
    group: owner.group,
    resource,
    subresource: 'status',
    namespace: clusterScoped ? '' : namespace,
    name: owner.name,
  };
  const [mayUpdateOwner, ...wildcards] = await Promise.all(
    [action, { ...action, group: NONEXISTENT_API_GROUP }, { ...action, resource: NONEXISTENT_RESOURCE }].map(
      (resourceAttributes) =>
        api.isAuthorized({ user: caller.name, groups: caller.groups, resourceAttributes }, remainingMs()),
    ),
  );
  if (mayUpdateOwner !== true) return 'not-operator';
  return wildcards.includes(true) ? 'administrator' : 'operator';
}
