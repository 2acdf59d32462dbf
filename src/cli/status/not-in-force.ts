import { parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import type { DisplayedStatus } from '../../status/cluster-status.ts';
import type { GuardSnapshot } from '../../status/observation.ts';

/** Returns a note if the guard allows the deletions that it can't check, because it has never seen a quorum. */
export function describeNotInForce({ object, cluster }: GuardSnapshot, shown: DisplayedStatus): readonly string[] {
  const { namespace, name, policy, neverSawQuorum } = cluster.guard;
  if (policy.unknown !== 'AllowUntilSeen' || neverSawQuorum !== true) return [];
  // The stored condition comes first, because this machine may reach members that etcd-guard can't.
  const inForce = findInForce(parseGuardStatus(object)) ?? findInForce(shown);
  if (inForce?.status !== 'False') return [];
  return [
    `This etcd is not protected yet: no quorum of its members has answered etcd-guard (${inForce.reason}), so its pods and PVCs can be deleted. See why: \`kubectl describe etcdguard ${name} -n ${namespace}\`.`,
  ];
}

function findInForce({ conditions = [] }: DisplayedStatus) {
  return conditions.find(({ type }) => type === 'InForce');
}
