import { buildClusterView, type ClusterView, type MemberView } from '../../../decision/cluster-view.ts';
import type { Answer } from '../../../decision/situation.ts';
import { describeMissingMemberList } from '../../../decision/messages/format.ts';
import { ApiError, onApiError, orApiError, API_TIMEOUT_MS } from '../../../kubernetes/api/api.ts';
import {
  buildFalseCondition,
  buildTrueCondition,
  buildUnknownCondition,
  type ConditionState,
} from '../../../kubernetes/api/metav1.ts';
import type { ResolvedGuard } from '../../../kubernetes/guards/cluster-reader.ts';
import { findCondition, type LivePod } from '../../../kubernetes/members/live-pod.ts';
import type { WriteContext, ReconcileHook } from '../../../status/reconcile-hook.ts';
import { toSingleLine } from '../../../text/sanitize.ts';
import { capitalize } from '../../../text/sentence.ts';
import { IN_SYNC_CONDITION } from '../inject.ts';
import { podsIn } from '../../../kubernetes/api/resources.ts';
import { describeCause, describeHealthProblem } from '../../../decision/messages/causes.ts';

/**
 * How long a member must be unhealthy before its ready pod is marked unready, and so removed from Services. The delay
 * is needed because a healthy member can briefly appear to lag: a burst of writes may arrive after the member has
 * answered and before the leader answers.
 */
export const UNHEALTHY_GRACE_MS = 10_000;

/**
 * Sets the pod condition for the readiness gate that etcd-guard injects into etcd pods. The condition says whether the
 * pod's member is a healthy voter that has caught up.
 */
export class ReadinessGates implements ReconcileHook {
  readonly #context: WriteContext;
  /** When the member of a ready pod was first seen unhealthy, by guard and then by pod uid. */
  readonly #unhealthySince = new Map<string, ReadonlyMap<LivePod['uid'], number>>();

  constructor(context: WriteContext) {
    this.#context = context;
  }

  /** Forgets all earlier observations. */
  clear(): void {
    this.#unhealthySince.clear();
  }

  forget(guardKey: string): void {
    this.#unhealthySince.delete(guardKey);
  }

  /**
   * Updates the conditions that changed. Returns true if a pod's condition may change soon, so the
   * caller should poll again.
   */
  async onReconciled(
    guardKey: string,
    { cluster, snapshot }: ResolvedGuard,
    answers: ReadonlyMap<string, Answer>,
  ): Promise<boolean> {
    const previous = this.#unhealthySince.get(guardKey);
    this.forget(guardKey);
    const gatedPods = (snapshot?.livePods ?? []).filter(needsGateUpdates);
    if (gatedPods.length === 0) return false;
    // Ignore reservations: they are etcd-guard's bookkeeping and do not affect a member's health.
    const view = buildClusterView({ ...cluster, reservations: [] }, answers);
    const observations = gatedPods.map((pod) => ({
      pod,
      state: getSyncState(answers.get(pod.name), view),
    }));
    const now = performance.now();
    const unhealthy = observations.filter(({ pod, state }) => isGateTrue(pod) && state.status === 'False');
    const unhealthySince = new Map(unhealthy.map(({ pod: { uid } }) => [uid, previous?.get(uid) ?? now]));
    this.#unhealthySince.set(guardKey, unhealthySince);
    for (const { pod, state } of observations) {
      const unhealthyMs = now - (unhealthySince.get(pod.uid) ?? now);
      if (needsUpdate(pod, state, unhealthyMs)) await this.#write(pod, state);
    }
    // A member's health can change without a watch event. So poll again while a ready pod has an unhealthy member, or
    // while a pod still waits for its gate.
    return unhealthy.length > 0 || observations.some(({ pod, state }) => !isGateTrue(pod) && state.status !== 'True');
  }

  async #write(pod: LivePod, state: ConditionState): Promise<void> {
    const { namespace, name, uid } = pod;
    const { api, mayWrite, onFailed } = this.#context;
    if (!mayWrite()) return;
    const status = toPodConditionStatus(state);
    const condition = {
      type: IN_SYNC_CONDITION,
      status,
      reason: state.reason,
      message: toSingleLine(state.message),
      // If the status is unchanged, omit the time so that the patch keeps the stored one.
      ...(findCondition(pod, IN_SYNC_CONDITION)?.status !== status && {
        lastTransitionTime: new Date().toISOString(),
      }),
    };
    // The uid makes the patch fail if the pod was replaced by another with the same name.
    const patch = { metadata: { uid }, status: { conditions: [condition] } };
    const options = { subresource: 'status', timeoutMs: API_TIMEOUT_MS } as const;
    const pendingWrite = api.patch(podsIn(namespace), name, patch, options);
    const result = await orApiError(pendingWrite.catch(onApiError(null, 'not-found', 'conflict')));
    if (result instanceof ApiError) onFailed('readiness gates', result);
  }
}

/** True if the pod's condition must be rewritten. */
function needsUpdate(pod: LivePod, state: ConditionState, unhealthyMs: number): boolean {
  // A True condition is withdrawn only after the grace period. If etcd can't be reached, the state is Unknown and
  // `unhealthyMs` stays 0, so the pod stays in service.
  if (isGateTrue(pod) && state.status !== 'True') return unhealthyMs >= UNHEALTHY_GRACE_MS;
  const stored = findCondition(pod, IN_SYNC_CONDITION);
  return stored?.status !== toPodConditionStatus(state) || stored.reason !== state.reason;
}

function needsGateUpdates({ readinessGates = [], terminating }: LivePod): boolean {
  return readinessGates.includes(IN_SYNC_CONDITION) && !terminating;
}

function toPodConditionStatus({ status }: ConditionState): 'True' | 'False' {
  return status === 'True' ? 'True' : 'False';
}

/** True if the pod's readiness gate condition is True. */
function isGateTrue(pod: LivePod): boolean {
  return findCondition(pod, IN_SYNC_CONDITION)?.status === 'True';
}

/**
 * Returns whether a pod's member is a healthy, caught-up voter, based on the pod's own answer. The
 * result is Unknown if the member did not answer or the leader is unknown. The view must not
 * include reservations.
 */
function getSyncState(answer: Answer | undefined, view: ClusterView): ConditionState {
  if (answer?.kind !== 'status') {
    const cause = answer === undefined ? 'it has no address yet' : describeCause(answer.cause);
    return buildUnknownCondition('NoAnswer', `Its member does not answer: ${cause}.`);
  }
  const missingListReason = describeMissingMemberList(view.memberListState);
  if (missingListReason !== null) return buildUnknownCondition('NoMemberList', `${capitalize(missingListReason)}.`);
  const member = view.members.find(({ id }) => id === answer.id);
  if (member === undefined || answer.clusterId !== view.clusterId) {
    const message = `It answers as member ${answer.id}, which the cluster does not list.`;
    return buildFalseCondition('NotAMember', message);
  }
  return getMemberSyncState(member, view);
}

function getMemberSyncState(member: MemberView, { leader }: ClusterView): ConditionState {
  if (member.learner) return buildFalseCondition('Learner', 'Its member is a learner, without a vote.');
  if (leader.kind !== 'confirmed') {
    return buildUnknownCondition('NoLeader', 'No quorum of voters agrees on a leader.');
  }
  if (member.health === 'Healthy') {
    return buildTrueCondition('HealthyVoter', 'Its member is a healthy voter that has caught up.');
  }
  const reason = member.isOnlyLagging ? 'Behind' : 'Unhealthy';
  return buildFalseCondition(reason, `Its member ${describeHealthProblem(member)}.`);
}
