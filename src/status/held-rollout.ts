import { isDenialReason, type DenialReason } from '../decision/denial-reasons.ts';
import { formatRetryCommand } from '../decision/messages/guard-command.ts';
import type { Caller, Reason } from '../decision/situation.ts';
import { API_TIMEOUT_MS, nullIfUnreadable } from '../kubernetes/api/api.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import { isStatefulSet, statefulSetsIn } from '../kubernetes/api/resources.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import type { ProtectionGap } from '../kubernetes/guards/protection.ts';
import type { LivePod } from '../kubernetes/members/live-pod.ts';
import { shortenDenial } from '../text/denial.ts';
import type { RecordEvent } from '../webhook/admission/events.ts';
import type { GuardSource, ObjectReference } from '../webhook/admission/guard-source.ts';
import { isUnprotected, reviewLocally, type DryRunResult } from './dry-run.ts';
import { findNextDeletion, withDefaultMaxUnavailable } from './next-deletion.ts';

/** How long the StatefulSet controller must be waiting to delete the same pod before the rollout counts as held up. */
const HELD_AFTER_MS = 30_000;
/** The size limit for the message of an Event or a condition. */
const MAX_MESSAGE_BYTES = 1_024;

const STATEFUL_SET_CONTROLLER: Caller = {
  name: 'system:serviceaccount:kube-system:statefulset-controller',
  groups: ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'],
};

interface RolloutContext {
  readonly readMinorVersion: () => Promise<number>;
  readonly source: GuardSource;
  readonly recordEvent: RecordEvent;
}

/** A pod that its StatefulSet's controller is trying to delete. */
interface PendingDeletion {
  readonly statefulSet: ObjectReference;
  readonly pod: LivePod;
  /** When the deletion starts to count as held up, as a `performance.now()` value. */
  readonly dueAt: number;
}

/**
 * Detects when etcd-guard holds up a rollout of one guard's StatefulSets. Counting denials would not work: another
 * replica of etcd-guard may have denied the StatefulSet controller, and the controller's retries can be minutes apart.
 * Instead, the monitor works out which pod the controller wants to delete, and evaluates that request as a dry run.
 */
export class RolloutMonitor {
  readonly #context: RolloutContext;
  /** The pending deletions that the last check found. Null before the first check. */
  #pending: readonly PendingDeletion[] | null = null;

  constructor(context: RolloutContext) {
    this.#context = context;
  }

  /** The milliseconds until a pending deletion would count as held up, or Infinity if none will. */
  get nextCheckInMs(): number {
    const delays = (this.#pending ?? []).map(({ dueAt }) => dueAt - performance.now());
    return Math.min(...delays.filter((delay) => delay > 0));
  }

  /**
   * Returns the Progressing=False condition if a rollout is held up, and records an Event on its
   * StatefulSet. Returns null otherwise, and rejects with an ApiError if a read fails. `wasHeld` is true
   * if the stored status has the condition.
   */
  async check(
    snapshot: ClusterSnapshot,
    protectionGap: ProtectionGap | null,
    wasHeld: boolean,
  ): Promise<ConditionState | null> {
    this.#pending = await this.#readPending(snapshot, wasHeld);
    const overdue = this.#pending.filter(({ dueAt }) => dueAt <= performance.now());
    const conditions = await Promise.all(
      overdue.map(async (deletion) => {
        const { pod, statefulSet } = deletion;
        const options = { source: this.#context.source, user: STATEFUL_SET_CONTROLLER };
        const result = isUnprotected(pod.name, protectionGap) ? null : await reviewLocally(pod, 'delete', options);
        const condition = buildProgressingCondition(deletion, result, wasHeld);
        if (condition !== null) this.#recordEvent(statefulSet, condition);
        return condition;
      }),
    );
    return conditions.find((condition) => condition !== null) ?? null;
  }

  async #readPending(
    { guard: { namespace }, livePods, api }: ClusterSnapshot,
    wasHeld: boolean,
  ): Promise<readonly PendingDeletion[]> {
    const { readMinorVersion } = this.#context;
    const names = new Set(livePods.flatMap(({ owner }) => (owner && isStatefulSet(owner) ? owner.name : [])));
    const sets = await Promise.all(
      Array.from(names, async (name) => {
        const set = await nullIfUnreadable(api.get(statefulSetsIn(namespace), name, API_TIMEOUT_MS));
        return set && withDefaultMaxUnavailable(set, livePods, readMinorVersion);
      }),
    );
    // If the status already has Progressing=False at the first check, the previous Lease holder waited HELD_AFTER_MS.
    const isAlreadyOverdue = this.#pending === null && wasHeld;
    return sets.flatMap((set) => {
      const pod = set && findNextDeletion(set, livePods);
      if (set === null || pod === null) return [];
      const { name, uid } = set.metadata;
      const statefulSet = { apiVersion: 'apps/v1', kind: 'StatefulSet', namespace, name, uid };
      const waitMs = isAlreadyOverdue ? 0 : HELD_AFTER_MS + (set.spec?.minReadySeconds ?? 0) * 1_000;
      const previous = this.#pending?.find((deletion) => deletion.pod.uid === pod.uid);
      return { statefulSet, pod, dueAt: previous?.dueAt ?? performance.now() + waitMs };
    });
  }

  #recordEvent(statefulSet: ObjectReference, { message }: ConditionState): void {
    this.#context.recordEvent({
      involvedObjects: [statefulSet],
      type: 'Warning',
      reason: 'RolloutHeld',
      action: 'Refused',
      message,
    });
  }
}

/** The Progressing condition's reason for each denial reason. */
const HELD_REASONS: Readonly<Record<DenialReason, Pick<ConditionState, 'reason'>>> = {
  AmbiguousGuard: { reason: 'RolloutHeldAmbiguousGuard' },
  LeaderProtected: { reason: 'RolloutHeldLeaderProtected' },
  QuorumAtRisk: { reason: 'RolloutHeldQuorumAtRisk' },
  QuorumLost: { reason: 'RolloutHeldQuorumLost' },
  Unverifiable: { reason: 'RolloutHeldUnverifiable' },
};

/**
 * Builds the Progressing=False condition. Returns null if etcd-guard allows the deletion and has not held it up before,
 * since something else must then be delaying the rollout. `result` is null if the API server does not call the webhook
 * for the pod.
 */
function buildProgressingCondition(
  { statefulSet, pod }: PendingDeletion,
  result: (DryRunResult & { readonly reason: Reason }) | null,
  wasHeld: boolean,
): ConditionState | null {
  const subject = `the rollout of StatefulSet ${statefulSet.name} is held up at ${pod.name}`;
  const command = formatRetryCommand(pod);
  const retry = `make the controller retry at once: \`${command}\``;
  if (result?.decision === 'deny') {
    const [head, tail] = [`${subject}: `, ` Once the cause is gone, ${retry}`];
    const maxBytes = MAX_MESSAGE_BYTES - Buffer.byteLength(head + tail);
    const message = `${head}${shortenDenial(result.message, maxBytes, command)}${tail}`;
    const { reason } = HELD_REASONS[isDenialReason(result.reason) ? result.reason : 'Unverifiable'];
    return buildFalseCondition(reason, message);
  }
  // The pod leads, and may go after a hand-off. A dry run does not move leadership, so it can't tell whether the
  // hand-off would succeed.
  if (result?.successor !== undefined) {
    const message = `${subject}, which still leads. If a leadership transfer has failed, \`kubectl describe pod ${pod.name} -n ${pod.namespace}\` has the cause. Then ${retry}`;
    return buildFalseCondition('RolloutHeldLeaderProtected', message);
  }
  if (!wasHeld) return null;
  const message = `${subject}, which may be deleted now. After denials its controller waits for up to 17 minutes, so ${retry}`;
  return buildFalseCondition('RolloutNotRetried', message);
}
