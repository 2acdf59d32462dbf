import { leads, type ClusterView } from '../decision/cluster-view.ts';
import { reportable, API_MS } from '../cluster/api/api.ts';
import type { ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import { livePod, type LivePod } from '../cluster/members/live-pod.ts';
import { maySelect, type WatchedGuards } from './watched-guards.ts';
import type { FollowerContext } from './look-follower.ts';
import { podsIn } from '../cluster/api/resources.ts';

/** On the pods of members, for policies that can't ask etcd. */
export const ROLE_LABEL = 'etcd-guard.io/role';

type Role = 'leader' | 'follower' | 'learner';

/**
 * Keeps `etcd-guard.io/role` on the pods of members: writes what has changed. As long as no leader is confirmed
 * everything stays as it was last known: the labels are for the time when etcd can't be asked. A new leader gets its
 * label before the former one loses it, so that at no time neither has it.
 */
export async function labelRoles(
  { cluster, reading }: ResolvedGuard,
  seen: ClusterView,
  writing: FollowerContext,
): Promise<void> {
  // The fallback policy would keep the leader of an etcd that is being shut down.
  const view = cluster.guard.suspended === true ? null : seen;
  if (view !== null && (view.list !== 'agreed' || view.leader.kind !== 'confirmed')) return;
  const changes = (reading?.live ?? [])
    .map((pod) => ({ pod, role: view && roleOf(pod, view) }))
    .filter(({ pod, role }) => (pod.labels[ROLE_LABEL] ?? null) !== role)
    .toSorted((one, other) => Number(other.role === 'leader') - Number(one.role === 'leader'));
  for (const { pod, role } of changes) {
    // Without the new leader's label the former one keeps its own.
    if (!(await label(pod, role, writing))) break;
  }
}

/** Takes the label from pods that no guard selects any more. */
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

/** Writes the label, or takes it away (null); false: that failed. */
async function label(
  { namespace, name, uid }: LivePod,
  role: Role | null,
  writing: FollowerContext,
): Promise<boolean> {
  if (!writing.mayWrite()) return false;
  // The uid makes it fail for a pod that has taken the other's name meanwhile.
  const patch = { metadata: { uid, labels: { [ROLE_LABEL]: role } } };
  try {
    await writing.api.patch(podsIn(namespace), name, patch, { withinMs: API_MS });
    return true;
  } catch (error) {
    return isGone(error, writing);
  }
}

/** Whether the pod is gone, and its label with it; any other failure is told. */
function isGone(error: unknown, { onFailed }: FollowerContext): boolean {
  const failure = reportable(error, 'role labels could not be kept');
  if (failure.code === 'not-found' || failure.code === 'conflict') return true;
  onFailed('role labels', failure);
  return false;
}

/** Gives the role of a pod's member; null: it is no member's, or it can't be told whose. */
function roleOf({ name }: LivePod, view: ClusterView): Role | null {
  const member = view.members.find(({ pods }) => pods[0] === name);
  if (member === undefined) return null;
  if (leads(view, member.id)) return 'leader';
  return member.learner ? 'learner' : 'follower';
}
