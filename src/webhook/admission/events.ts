import { isLeader } from '../../decision/cluster-view.ts';
import { isDenialReason, type DenialReason } from '../../decision/denial-reasons.ts';
import type { Guard, Operation, Reason } from '../../decision/situation.ts';
import type { HandOffOutcome } from '../../telemetry/metrics.ts';
import { truncateLine } from '../../text/sanitize.ts';
import type { ObjectReference } from './guard-source.ts';
import type { ReviewResult } from './review.ts';
import type { GuardedRequest } from './request.ts';

/** A Kubernetes Event to record on each object in `involvedObjects`. */
export interface NewEvent {
  readonly involvedObjects: readonly ObjectReference[];
  readonly type: 'Normal' | 'Warning';
  /** A CamelCase word from a fixed set. Events with the same object, type and reason count as repeats. */
  readonly reason: string;
  /** Events whose variants differ don't count as repeats. */
  readonly variant?: string;
  /** What was done about the request. */
  readonly action: 'Refused' | 'Allowed' | 'MovedLeadership' | 'Discovered';
  /** May have any length; it is reduced to one line when the Event is written. */
  readonly message: string;
}

/** Records an Event. Returns immediately, never throws, and may drop Events when there are too many. */
export type RecordEvent = (newEvent: NewEvent) => void;

/** The summary of a review of a guarded pod, or of a failed review, for the list of recent decisions. */
export interface DecisionRecord {
  readonly operation: Operation;
  readonly namespace: string;
  readonly pod: string;
  /** The EtcdGuard that selects the pod. Null if the review failed, because the EtcdGuard is then unknown. */
  readonly guard: Pick<Guard, 'namespace' | 'name'> | null;
  readonly decision: 'allow' | 'deny' | 'error';
  readonly reason: Reason | 'InternalError';
  readonly message: string;
  readonly dryRun: boolean;
}

/** The Event type for each reason, or null if it gets no Event. docs/reference/observability.md describes when each is recorded. */
export const EVENT_TYPES = {
  NotGuarded: null,
  AlreadyGoing: null,
  NotRunningHere: null,
  PreconditionStale: null,
  NotAMember: null,
  Learner: null,
  NothingToLose: null,
  Spared: null,
  LeaderProtected: 'Warning',
  QuorumAtRisk: 'Warning',
  QuorumLost: 'Warning',
  Unverifiable: 'Warning',
  AmbiguousGuard: 'Warning',
  DataInUse: 'Warning',
  DeletionProtected: 'Warning',
  HandOffRefused: 'Warning',
  HandOffFailed: 'Warning',
  LeadershipMoved: 'Normal',
  BreakGlass: 'Warning',
  ExemptCaller: 'Normal',
  Suspended: 'Normal',
  UnverifiableAllowed: 'Warning',
  QuorumAtRiskAllowed: 'Warning',
  KnownDown: 'Normal',
  InternalError: 'Warning',
  RolloutHeld: 'Warning',
  MetricsLost: 'Warning',
  LeftoverClaims: 'Warning',
  PortUnreachable: 'Warning',
  Locked: 'Warning',
  LockedAllowed: 'Warning',
  WouldDeny: 'Warning',
} as const satisfies Record<string, NewEvent['type'] | null> &
  Record<Reason, unknown> &
  Record<DenialReason, 'Warning'>;

type EventReason = keyof typeof EVENT_TYPES;

/**
 * The Event reason if a policy allows what would be refused. It differs from that of the denial, so that the two are not
 * aggregated into one Event.
 */
const ALLOW_EVENT_REASONS: Readonly<Record<DenialReason, EventReason | null>> = {
  AmbiguousGuard: null,
  LeaderProtected: null,
  QuorumLost: null,
  Unverifiable: 'UnverifiableAllowed',
  QuorumAtRisk: 'QuorumAtRiskAllowed',
};

/** An Event's `action` for each decision, which is a public value, and the word in its message. */
export const OUTCOMES = {
  allow: { action: 'Allowed', word: 'allowed' },
  deny: { action: 'Refused', word: 'denied' },
} as const;

/** Longer user names are truncated. */
const MAX_USER_LENGTH = 100;

/** Builds the Events for a result. There are none for dry runs, unguarded pods and ordinary allows. */
export function buildPodEvents(
  request: GuardedRequest,
  result: ReviewResult,
  handOff: HandOffOutcome | null,
): readonly NewEvent[] {
  if (request.dryRun || result.guard === null) return [];
  const { involvedObjects, verdict } = result;
  const events: NewEvent[] = [];
  if (handOff === 'moved') events.push(buildLeadershipMovedEvent(request, result, result.guard));
  const reason = verdict.kind === 'deny' ? getDenialEventReason(verdict, handOff) : getAllowEventReason(verdict);
  const type = reason === null ? null : EVENT_TYPES[reason];
  if (reason !== null && type !== null) {
    const { action, word } = OUTCOMES[verdict.kind];
    const message = `${describeRequest(request)} ${word}: ${verdict.message}`;
    events.push({
      involvedObjects,
      type,
      reason,
      action,
      message,
    });
  }
  return events;
}

/** Builds the Event for a request that was denied because its review failed. There is none for a dry run. */
export function buildFailureEvents(request: GuardedRequest, message: string): readonly NewEvent[] {
  if (request.dryRun) return [];
  return [
    {
      involvedObjects: [toPodReference(request)],
      type: 'Warning',
      reason: 'InternalError',
      action: 'Refused',
      message: `${describeRequest(request)} denied: ${message}`,
    },
  ];
}

/** Returns the reference to the request's pod. The request for an eviction does not tell the pod's uid. */
export function toPodReference({ namespace, name, pod }: GuardedRequest): ObjectReference {
  return { kind: 'Pod', namespace, name, uid: pod?.uid ?? null };
}

/** Returns the Event reason for a denial. Failed and refused hand-offs get separate reasons: their causes differ. */
function getDenialEventReason({ reason }: ReviewResult['verdict'], handOff: HandOffOutcome | null): EventReason {
  if (handOff === 'failed') return 'HandOffFailed';
  return handOff === 'refused' ? 'HandOffRefused' : reason;
}

function getAllowEventReason({ reason }: ReviewResult['verdict']): EventReason | null {
  return isDenialReason(reason) ? ALLOW_EVENT_REASONS[reason] : reason;
}

function buildLeadershipMovedEvent(
  request: GuardedRequest,
  { involvedObjects, view }: ReviewResult,
  guard: Guard,
): NewEvent {
  const newLeader = view?.members.find(({ id }) => isLeader(view, id));
  const toSuffix = newLeader === undefined ? '' : ` to ${newLeader.pods[0] ?? `member ${newLeader.id}`}`;
  return {
    involvedObjects,
    type: 'Normal',
    reason: 'LeadershipMoved',
    action: 'MovedLeadership',
    message: `${describeRequest(request)}: leadership of etcd cluster ${guard.namespace}/${guard.name} was moved from ${request.name}${toSuffix} first.`,
  };
}

/**
 * Describes a request, for example `Eviction of etcd-0 by alice`. The noun `Deadline` stands for an update that sets
 * the pod's `activeDeadlineSeconds`.
 */
export function describeRequest({ operation, name, user, restart, activeDeadlineAtMs }: GuardedRequest): string {
  const removalNoun = operation === 'delete' ? 'Delete' : 'Eviction';
  const terminationNoun = activeDeadlineAtMs === undefined ? removalNoun : 'Deadline';
  const noun = restart === true ? 'Restart' : terminationNoun;
  const userName = formatUserName(user.name);
  return `${noun} of ${name}${userName === '' ? '' : ` by ${userName}`}`;
}

/** Formats a user name as one line of limited length. */
export function formatUserName(name: string): string {
  return truncateLine(name, MAX_USER_LENGTH);
}
