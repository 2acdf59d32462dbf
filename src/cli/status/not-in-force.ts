import { isDataOnly, isInForce } from '../../decision/etcd-access.ts';
import { listProtectedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import type { DisplayedStatus } from '../../status/cluster-status.ts';
import type { GuardSnapshot } from '../../status/observation.ts';

/** Returns a note if the guard allows the deletions that it can't check, because it has never seen a quorum. */
export function describeNotInForce({ object, cluster }: GuardSnapshot, shown: DisplayedStatus): readonly string[] {
  const { guard } = cluster;
  const { namespace, name, policy } = guard;
  if (policy.unknown !== 'AllowUntilSeen' || isInForce(guard) || isDataOnly(guard)) return [];
  // The stored condition comes first, because this machine may reach members that etcd-guard can't.
  const inForce = findInForce(parseGuardStatus(object)) ?? findInForce(shown);
  if (inForce?.status !== 'False') return [];
  const [subject, deletable] =
    listProtectedClaims(object).length > 0
      ? ['The leader and the quorum of this etcd are', 'pods']
      : ['This etcd is', 'pods and PVCs'];
  return [
    `${subject} not protected yet: no quorum of its members has answered etcd-guard (${inForce.reason}), so its ${deletable} can be deleted. See why: \`kubectl describe etcdguard ${name} -n ${namespace}\`.`,
  ];
}

function findInForce({ conditions = [] }: DisplayedStatus) {
  return conditions.find(({ type }) => type === 'InForce');
}
