import { leads } from '../../decision/cluster-view.ts';
import type { Guard, Operation, Reason } from '../../decision/situation.ts';
import type { HandOffOutcome } from '../../telemetry/metrics.ts';
import { shortLine } from '../../text/plain.ts';
import type { ObjectReference } from './guard-source.ts';
import type { ReviewResult } from './review.ts';
import type { GuardedRequest } from './request.ts';

/** Something that people should find beside the objects that it is about. */
export interface NewEvent {
  readonly about: readonly ObjectReference[];
  readonly type: 'Normal' | 'Warning';
  /** CamelCase, of a closed set: together with the object and the type it tells what is the same. */
  readonly reason: string;
  /** What was done about the request. */
  readonly action: 'Refused' | 'Allowed' | 'MovedLeadership' | 'Discovered';
  /** Of any length; an Event has it in one line. */
  readonly message: string;
}

/** The port to Events; returns at once, never throws, and may drop what is too much. */
export type RecordEvent = (newEvent: NewEvent) => void;

/** One answered review of a guarded pod, or one that could not be judged, for people. */
export interface Decided {
  readonly operation: Operation;
  readonly namespace: string;
  readonly pod: string;
  /** null: it could not be judged, not even whether a guard selects the pod. */
  readonly guard: Pick<Guard, 'namespace' | 'name'> | null;
  readonly decision: 'allow' | 'deny' | 'error';
  readonly reason: Reason | 'InternalError';
  readonly message: string;
  readonly dryRun: boolean;
}

/** Every reason that an Event can have; docs/observability.md says when. */
export const EVENT_TYPES: Readonly<Record<string, NewEvent['type']>> = {
  LeaderProtected: 'Warning',
  QuorumAtRisk: 'Warning',
  QuorumLost: 'Warning',
  Unverifiable: 'Warning',
  AmbiguousGuard: 'Warning',
  DataInUse: 'Warning',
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
  Locked: 'Warning',
  LockedAllowed: 'Warning',
};

/** Of what may go, only this: no member vouched for it, or people should know. */
const LET_THROUGH: Partial<Readonly<Record<ReviewResult['verdict']['reason'], string>>> = {
  BreakGlass: 'BreakGlass',
  ExemptCaller: 'ExemptCaller',
  Suspended: 'Suspended',
  KnownDown: 'KnownDown',
  // Not the names of the refusals: what was let go must not vanish in a count of what was refused.
  Unverifiable: 'UnverifiableAllowed',
  QuorumAtRisk: 'QuorumAtRiskAllowed',
};

/** Longer user names are cut. */
const LONGEST_USER = 100;

/** What there is to tell of a result: nothing of dry runs, of unguarded pods, of plain allows. */
export function eventsFor(
  request: GuardedRequest,
  result: ReviewResult,
  handOff: HandOffOutcome | null,
): readonly NewEvent[] {
  if (request.dryRun || result.guard === null) return [];
  const { about, verdict } = result;
  const events: NewEvent[] = [];
  if (handOff === 'moved') events.push(moved(request, result, result.guard));
  const reason = verdict.kind === 'deny' ? refusal(verdict, handOff) : LET_THROUGH[verdict.reason];
  if (reason !== undefined) {
    const action = verdict.kind === 'deny' ? 'Refused' : 'Allowed';
    const message = `${asked(request)} ${action.toLowerCase()}: ${verdict.message}`;
    events.push({ about, type: EVENT_TYPES[reason] ?? 'Warning', reason, action, message });
  }
  return events;
}

/** What there is to tell of a request that was refused without a result, for the reason given. */
export function eventsForFailure(request: GuardedRequest, message: string): readonly NewEvent[] {
  if (request.dryRun) return [];
  const { namespace, name, pod } = request;
  return [
    {
      about: [{ kind: 'Pod', namespace, name, uid: pod?.uid ?? null }],
      type: 'Warning',
      reason: 'InternalError',
      action: 'Refused',
      message: `${asked(request)} refused: ${message}`,
    },
  ];
}

/** A hand-off that did not come about has a name of its own: it has causes of its own. */
function refusal({ reason }: ReviewResult['verdict'], handOff: HandOffOutcome | null): string {
  if (handOff === 'failed') return 'HandOffFailed';
  return handOff === 'refused' ? 'HandOffRefused' : reason;
}

function moved(request: GuardedRequest, { about, view }: ReviewResult, guard: Guard): NewEvent {
  const next = view?.members.find(({ id }) => leads(view, id));
  const to = next === undefined ? '' : ` to ${next.pods[0] ?? `member ${next.id}`}`;
  return {
    about,
    type: 'Normal',
    reason: 'LeadershipMoved',
    action: 'MovedLeadership',
    message: `${asked(request)}: leadership of etcd cluster ${guard.namespace}/${guard.name} was moved from ${request.name}${to} first.`,
  };
}

/** `Eviction of etcd-0 by alice` */
function asked({ operation, name, user, restart, endsAtMs }: GuardedRequest): string {
  const leaves = operation === 'delete' ? 'Delete' : 'Eviction';
  const ends = endsAtMs === undefined ? leaves : 'Deadline';
  const what = restart === true ? 'Restart' : ends;
  const shown = shownUser(user.name);
  return `${what} of ${name}${shown === '' ? '' : ` by ${shown}`}`;
}

/** A user's name as one line of bearable length. */
export function shownUser(name: string): string {
  return shortLine(name, LONGEST_USER);
}
