import { leads, type ClusterView } from '../decision/cluster-view.ts';
import { reportable, API_MS } from '../cluster/api/api.ts';
import type { ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import { livePod, type LivePod } from '../cluster/members/live-pod.ts';
import { maySelect, type WatchedGuards } from './watched-guards.ts';
import type { FollowerContext } from './look-follower.ts';
import { podsIn } from '../cluster/api/resources.ts';

/** The label that shows a member's role on its pod, for admission policies that can't ask etcd. */
export const ROLE_LABEL = 'etcd-guard.io/role';

type Role = 'leader' | 'follower' | 'learner';

/**
 * Updates `etcd-guard.io/role` on the members' pods. Does nothing while no leader is confirmed,
 * because the labels are meant for the time when etcd can't be asked. The new leader is labelled
 * before the old one is relabelled, so that one pod always has the leader label.
 */
export async function labelRoles(
  { cluster, reading }: ResolvedGuard,
  seen: ClusterView,
  writing: FollowerContext,
): Promise<void> {
  // Remove the labels of a suspended cluster, or the fallback policy would protect its leader.
  const view = cluster.guard.suspended === true ? null : seen;
  if (view !== null && (view.list !== 'agreed' || view.leader.kind !== 'confirmed')) return;
  const changes = (reading?.live ?? [])
    .map((pod) => ({ pod, role: view && roleOf(pod, view) }))
    .filter(({ pod, role }) => (pod.labels[ROLE_LABEL] ?? null) !== role)
    .toSorted((one, other) => Number(other.role === 'leader') - Number(one.role === 'leader'));
  for (const { pod, role } of changes) {
    // Stop at a failure, so that the old leader keeps its label until the new one has it.
    if (!(await label(pod, role, writing))) break;
  }
}

/** Removes the label from pods that no guard selects any more. */
export async function sweepRoles(guards: WatchedGuards, writing: FollowerContext): Promise<void> {
  try {
    const labelled = await writing.api.list(podsIn(null), { labelSelector: ROLE_LABEL }, API_MS);
    const stray = labelled
      .flatMap((object) => livePod(object) ?? [])
      .filter((pod) => !guards.in(pod.namespace).some((guard) => maySelect(guard, pod.labels)));
    for (const pod of stray) await label(pod, null, writing);
  } catch (error) {
    isGone(error, writing);
  }
}

/** Sets the label, or removes it if `role` is null. Returns false on failure. */
async function label(
  { namespace, name, uid }: LivePod,
  role: Role | null,
  writing: FollowerContext,
): Promise<boolean> {
  if (!writing.mayWrite()) return false;
  // With the uid, the patch fails if the pod has been replaced by one of the same name.
  const patch = { metadata: { uid, labels: { [ROLE_LABEL]: role } } };
  try {
    await writing.api.patch(podsIn(namespace), name, patch, { withinMs: API_MS });
    return true;
  } catch (error) {
    return isGone(error, writing);
  }
}

/** Returns true if the error means that the pod was deleted. Reports any other error. */
function isGone(error: unknown, { onFailed }: FollowerContext): boolean {
  const failure = reportable(error, 'role labels could not be kept');
  if (failure.code === 'not-found' || failure.code === 'conflict') return true;
  onFailed('role labels', failure);
  return false;
}

/** Returns the role of the pod's member, or null if the pod can't be matched to a member. */
function roleOf({ name }: LivePod, view: ClusterView): Role | null {
  const member = view.members.find(({ pods }) => pods[0] === name);
  if (member === undefined) return null;
  if (leads(view, member.id)) return 'leader';
  return member.learner ? 'learner' : 'follower';
}
