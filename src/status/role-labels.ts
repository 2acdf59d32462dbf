import { isLeader, type ClusterView } from '../decision/cluster-view.ts';
import { toApiError, API_TIMEOUT_MS } from '../kubernetes/api/api.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { toLivePod, type LivePod } from '../kubernetes/members/live-pod.ts';
import { maySelect } from '../kubernetes/guards/watched-guard.ts';
import type { WatchedGuards } from './watched-guards.ts';
import type { WriteContext } from './reconcile-hook.ts';
import { podsIn } from '../kubernetes/api/resources.ts';

/** The label that shows a member's role on its pod, for admission policies that can't ask etcd. */
export const ROLE_LABEL = 'etcd-guard.io/role';

type Role = 'leader' | 'follower' | 'learner';

/**
 * Updates `etcd-guard.io/role` on the members' pods. While no leader is confirmed, the last known
 * labels stay, because admission policies rely on them when etcd can't be asked. The new leader is labelled
 * before the old one is relabelled, so that the change leaves no moment without a pod labelled as leader.
 */
export async function syncRoleLabels(
  { cluster, snapshot }: ResolvedGuard,
  observedView: ClusterView,
  context: WriteContext,
): Promise<void> {
  // Remove all labels if the guard is suspended. Otherwise the admission policy that reads them
  // (docs/operate/guard-down.md#fallback-policy) would still protect the leader.
  const view = cluster.guard.suspended === true ? null : observedView;
  if (view !== null && (view.memberListState !== 'agreed' || view.leader.kind !== 'confirmed')) return;
  const changes = (snapshot?.livePods ?? [])
    .map((pod) => ({ pod, role: view && getRole(pod, view) }))
    .filter(({ pod, role }) => (pod.labels[ROLE_LABEL] ?? null) !== role)
    .toSorted((a, b) => Number(b.role === 'leader') - Number(a.role === 'leader'));
  for (const { pod, role } of changes) {
    // Stop at a failure, so that the old leader keeps its label until the new one has it.
    if (!(await patchRoleLabel(pod, role, context))) break;
  }
}

/** Removes the label from pods that no guard selects any more. */
export async function removeStaleRoleLabels(guards: WatchedGuards, context: WriteContext): Promise<void> {
  try {
    const labelledPods = await context.api.list(podsIn(null), { labelSelector: ROLE_LABEL }, API_TIMEOUT_MS);
    const unguardedPods = labelledPods
      .flatMap((object) => toLivePod(object) ?? [])
      .filter((pod) => !guards.listInNamespace(pod.namespace).some((guard) => maySelect(guard, pod.labels)));
    for (const pod of unguardedPods) await patchRoleLabel(pod, null, context);
  } catch (error) {
    reportUnlessDeleted(error, context);
  }
}

/** Sets the label, or removes it if `role` is null. Returns false on failure. */
async function patchRoleLabel(
  { namespace, name, uid }: LivePod,
  role: Role | null,
  context: WriteContext,
): Promise<boolean> {
  if (!context.mayWrite()) return false;
  // With the uid, the patch fails if the pod has been replaced by one of the same name.
  const patch = { metadata: { uid, labels: { [ROLE_LABEL]: role } } };
  try {
    await context.api.patch(podsIn(namespace), name, patch, { timeoutMs: API_TIMEOUT_MS });
    return true;
  } catch (error) {
    return reportUnlessDeleted(error, context);
  }
}

/** Returns true if the error means that the pod was deleted or replaced. Reports any other error and returns false. */
function reportUnlessDeleted(error: unknown, { onFailed }: WriteContext): boolean {
  const failure = toApiError(error, 'role labels could not be updated');
  if (failure.code === 'not-found' || failure.code === 'conflict') return true;
  onFailed('role labels', failure);
  return false;
}

/** Returns the role of the pod's member, or null if the pod can't be matched to a member. */
function getRole({ name }: LivePod, view: ClusterView): Role | null {
  const member = view.members.find(({ pods }) => pods[0] === name);
  if (member === undefined) return null;
  if (isLeader(view, member.id)) return 'leader';
  return member.learner ? 'learner' : 'follower';
}
