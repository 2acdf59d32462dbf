import { unfolded } from '../../text/refusal.ts';
import type { Json } from '../../text/json.ts';
import type { Verdict } from '../../decision/verdict.ts';
import { labelsOf } from '../../telemetry/metrics.ts';
import type { GuardedRequest } from './request.ts';
import { type ObjectReference, type GuardedCluster, referenceTo } from './guard-source.ts';
import { type RecordEvent, type NewEvent, shownUser } from './events.ts';
import { type ReviewId, type ReviewAnswer, allowed, denied } from './response.ts';

/** A request for a claim or a StatefulSet, with what logs, metrics and Events need to describe it. */
export interface ObjectRequest extends Pick<
  GuardedRequest,
  'uid' | 'namespace' | 'name' | 'user' | 'dryRun'
> {
  /** The action as Event messages name it, for example `Delete`. */
  readonly verb: string;
  readonly object: Omit<ObjectReference, 'namespace' | 'name'>;
  /** Additional fields for the log line. */
  readonly logged: Json;
  /** Additional labels for the counter. */
  readonly counted?: Readonly<Record<string, string>>;
}

/** The log, Event recorder and counter for reviews of one kind of object. */
export interface ObjectReporting {
  readonly logVerdict: (fields: Json) => void;
  readonly logFailure: (fields: Json) => void;
  readonly recordEvent: RecordEvent;
  readonly counter: { inc(labels: Readonly<Record<string, string>>): void };
}

/** The verdict on a claim or a StatefulSet. */
export interface ObjectVerdict extends Pick<Verdict, 'kind' | 'message' | 'warnings'> {
  readonly reason: string;
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
  /** The type of its Event. If set, an allowed request gets an Event too. */
  readonly eventType?: NewEvent['type'] | undefined;
}

/** Logs and counts a verdict, records its Event on the object and its EtcdGuards, and returns the response. */
export function reportVerdict(
  asked: ReviewId,
  request: ObjectRequest,
  verdict: ObjectVerdict,
  { logVerdict, recordEvent, counter }: ObjectReporting,
): ReviewAnswer {
  const { kind: decision, reason, message, warnings, clusters, eventType } = verdict;
  const { namespace, name, verb, object, user, dryRun } = request;
  const [{ guard }] = clusters;
  const audit = { decision, reason, guard: `${guard.namespace}/${guard.name}` };
  logVerdict({ ...logFields(request), ...audit, message: unfolded(message) });
  if (!dryRun) counter.inc({ ...request.counted, decision, reason, ...labelsOf(guard) });
  if (!dryRun && (decision === 'deny' || eventType !== undefined)) {
    const action = decision === 'deny' ? 'Refused' : 'Allowed';
    recordEvent({
      about: [{ ...object, namespace, name }, ...clusters.map(referenceTo)],
      type: eventType ?? 'Warning',
      reason,
      action,
      message: `${verb} of ${object.kind} ${name} by ${shownUser(user.name)} ${action.toLowerCase()}: ${message}`,
    });
  }
  // Use 403 as for a DELETE, because retrying is useless until something is changed.
  return decision === 'allow'
    ? allowed(asked, { warnings, audit })
    : denied(asked, { operation: 'delete', message, warnings, audit });
}

/** Logs and counts a request whose review failed. */
export function reportFailure(request: ObjectRequest, error: unknown, to: ObjectReporting): void {
  to.logFailure({ ...logFields(request), err: error });
  const failure = { decision: 'error', reason: 'InternalError', ...labelsOf(null) };
  if (!request.dryRun) to.counter.inc({ ...request.counted, ...failure });
}

function logFields({ uid, namespace, logged, user, dryRun }: ObjectRequest): Json {
  return { requestId: uid, namespace, ...logged, user: user.name, ...(dryRun && { dryRun }) };
}
