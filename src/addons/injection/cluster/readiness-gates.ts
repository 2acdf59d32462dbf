import { viewOf, type ClusterView, type MemberView } from '../../../decision/cluster-view.ts';
import type { Answer } from '../../../decision/situation.ts';
import { whyNoList } from '../../../decision/words/wording.ts';
import { ApiError, onApiError, orApiError, API_MS } from '../../../cluster/api/api.ts';
import { isFalse, isTrue, isUnknown, type ConditionState } from '../../../cluster/api/metav1.ts';
import type { ResolvedGuard } from '../../../cluster/guards/cluster-reader.ts';
import { conditionOf, type LivePod } from '../../../cluster/members/live-pod.ts';
import type { FollowerContext, LookFollower } from '../../../status/look-follower.ts';
import { oneLine } from '../../../text/plain.ts';
import { upperFirst } from '../../../text/sentence.ts';
import { IN_SYNC } from '../inject.ts';
import { podsIn } from '../../../cluster/api/resources.ts';

/**
 * How long a member must be unhealthy before its ready pod is marked unready. An unready pod is
 * removed from Services, and a burst of writes between two answers can make a healthy member appear
 * to lag.
 */
export const UNFIT_MS = 10_000;

/** Sets the pod condition that the injected readiness gate waits for. */
export class ReadinessGates implements LookFollower {
  readonly #context: FollowerContext;
  /** When the member of a ready pod was first seen unhealthy, by guard and then by pod uid. */
  readonly #unfitSince = new Map<string, ReadonlyMap<LivePod['uid'], number>>();

  constructor(context: FollowerContext) {
    this.#context = context;
  }

  /** Forgets all earlier observations. */
  clear(): void {
    this.#unfitSince.clear();
  }

  forget(guard: string): void {
    this.#unfitSince.delete(guard);
  }

  /**
   * Updates the conditions that changed. Returns true if a pod's condition may change soon, so the
   * caller should poll again.
   */
  async follow(
    guard: string,
    { cluster, reading }: ResolvedGuard,
    answers: ReadonlyMap<string, Answer>,
  ): Promise<boolean> {
    const before = this.#unfitSince.get(guard);
    this.forget(guard);
    const gated = (reading?.live ?? []).filter(isGated);
    if (gated.length === 0) return false;
    // Ignore reservations: they are the guard's bookkeeping and do not affect a member's health.
    const view = viewOf({ ...cluster, reservations: [] }, answers);
    const seen = gated.map((pod) => ({ pod, state: stateOf(answers.get(pod.name), view) }));
    const now = performance.now();
    const unfit = seen.filter(({ pod, state }) => isReady(pod) && state.status === 'False');
    const unfitSince = new Map(unfit.map(({ pod: { uid } }) => [uid, before?.get(uid) ?? now]));
    this.#unfitSince.set(guard, unfitSince);
    for (const { pod, state } of seen) {
      const unfitMs = now - (unfitSince.get(pod.uid) ?? now);
      if (isDue(pod, state, unfitMs)) await this.#write(pod, state);
    }
    // These pods may become ready or unready without any watch event.
    return (
      unfit.length > 0 || seen.some(({ pod, state }) => !isReady(pod) && state.status !== 'True')
    );
  }

  async #write(pod: LivePod, state: ConditionState): Promise<void> {
    const { namespace, name, uid } = pod;
    const { api, mayWrite, onFailed } = this.#context;
    if (!mayWrite()) return;
    const status = statusOf(state);
    const condition = {
      type: IN_SYNC,
      status,
      reason: state.reason,
      message: oneLine(state.message),
      // If the status is unchanged, omit the time so that the patch keeps the stored one.
      ...(conditionOf(pod, IN_SYNC)?.status !== status && {
        lastTransitionTime: new Date().toISOString(),
      }),
    };
    // The uid makes the patch fail if the pod was replaced by another with the same name.
    const patch = { metadata: { uid }, status: { conditions: [condition] } };
    const options = { subresource: 'status', withinMs: API_MS } as const;
    const writing = api.patch(podsIn(namespace), name, patch, options);
    const written = await orApiError(writing.catch(onApiError(null, 'not-found', 'conflict')));
    if (written instanceof ApiError) onFailed('readiness gates', written);
  }
}

/** True if the pod's condition must be rewritten. */
function isDue(pod: LivePod, state: ConditionState, unfitMs: number): boolean {
  // A failure to reach etcd is no reason to take a pod out of service.
  if (isReady(pod) && state.status !== 'True') return unfitMs >= UNFIT_MS;
  const written = conditionOf(pod, IN_SYNC);
  return written?.status !== statusOf(state) || written.reason !== state.reason;
}

function isGated({ readinessGates = [], terminating }: LivePod): boolean {
  return readinessGates.includes(IN_SYNC) && !terminating;
}

function statusOf({ status }: ConditionState): 'True' | 'False' {
  return status === 'True' ? 'True' : 'False';
}

/** True if the pod's readiness gate condition is True. */
function isReady(pod: LivePod): boolean {
  return conditionOf(pod, IN_SYNC)?.status === 'True';
}

/**
 * Returns whether a pod's member is a healthy, caught-up voter, based on the pod's own answer. The
 * result is Unknown if the member did not answer or the leader is unknown. The view must not
 * include reservations.
 */
function stateOf(answer: Answer | undefined, view: ClusterView): ConditionState {
  if (answer?.kind !== 'status') {
    const why = answer === undefined ? 'it has no address yet' : answer.cause;
    return isUnknown('NoAnswer', `Its member does not answer: ${why}.`);
  }
  const noList = whyNoList(view.list);
  if (noList !== null) return isUnknown('NoMemberList', `${upperFirst(noList)}.`);
  const member = view.members.find(({ id }) => id === answer.id);
  if (member === undefined || answer.clusterId !== view.clusterId) {
    const message = `It answers as member ${answer.id}, which the cluster does not list.`;
    return isFalse('NotAMember', message);
  }
  return stateOfMember(member, view);
}

function stateOfMember(member: MemberView, { leader }: ClusterView): ConditionState {
  if (member.learner) return isFalse('Learner', 'Its member is a learner, without a vote.');
  if (leader.kind !== 'confirmed') {
    return isUnknown('NoLeader', 'No leader is named by a quorum of the voters.');
  }
  if (member.health === 'Healthy') {
    return isTrue('HealthyVoter', 'Its member is a healthy voter that has caught up.');
  }
  const reason = member.onlyLags ? 'Behind' : 'Unhealthy';
  return isFalse(reason, `Its member ${member.why || 'is not healthy'}.`);
}
