import { flattenDenial } from '../../text/denial.ts';
import type { Json } from '../../text/json.ts';
import type { Verdict } from '../../decision/verdict.ts';
import { getGuardLabels } from '../../telemetry/metrics.ts';
import type { GuardedRequest } from './request.ts';
import { type ObjectReference, type GuardedCluster, toGuardReference } from './guard-source.ts';
import { type RecordEvent, type NewEvent, formatUserName, OUTCOMES } from './events.ts';
import { type ReviewId, type ReviewResponse, allowed, denied } from './response.ts';

/** A request for a PersistentVolumeClaim or a StatefulSet, with what logs, metrics and Events need to describe it. */
export interface ObjectRequest extends Pick<GuardedRequest, 'uid' | 'namespace' | 'name' | 'user' | 'dryRun'> {
  /** The action as Event messages name it, for example `Delete`. */
  readonly verb: string;
  readonly object: Omit<ObjectReference, 'namespace' | 'name'>;
  /** Additional fields for the log line. */
  readonly logFields: Json;
  /** Additional labels for the counter. */
  readonly metricLabels?: Readonly<Record<string, string>>;
}

/** The log, Event recorder and counter for reviews of one kind of object. */
export interface ObjectReporter {
  readonly logVerdict: (fields: Json) => void;
  readonly logFailure: (fields: Json) => void;
  readonly recordEvent: RecordEvent;
  readonly counter: { inc(labels: Readonly<Record<string, string>>): void };
}

/** The verdict on a claim or a StatefulSet. */
export interface ObjectVerdict extends Pick<Verdict, 'kind' | 'message' | 'warnings'> {
  readonly reason: string;
  /** The etcd clusters that the object belongs to. Logs and metrics name only the first cluster's EtcdGuard. */
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
  /** The type of the verdict's Event. If it is absent, a denial gets a Warning and an allowed request gets no Event. */
  readonly eventType?: NewEvent['type'] | undefined;
}

/** Logs and counts a verdict, records its Event on the object and its EtcdGuards, and returns the response. */
export function reportVerdict(
  reviewId: ReviewId,
  request: ObjectRequest,
  verdict: ObjectVerdict,
  { logVerdict, recordEvent, counter }: ObjectReporter,
): ReviewResponse {
  const { kind: decision, reason, message, warnings, clusters, eventType } = verdict;
  const { namespace, name, verb, object, user, dryRun } = request;
  const [{ guard }] = clusters;
  const audit = { decision, reason, guard: `${guard.namespace}/${guard.name}` };
  logVerdict({ ...buildLogFields(request), ...audit, message: flattenDenial(message) });
  if (!dryRun) counter.inc({ ...request.metricLabels, decision, reason, ...getGuardLabels(guard) });
  if (!dryRun && (decision === 'deny' || eventType !== undefined)) {
    const { action, word } = OUTCOMES[decision];
    recordEvent({
      involvedObjects: [{ ...object, namespace, name }, ...clusters.map(toGuardReference)],
      type: eventType ?? 'Warning',
      reason,
      action,
      message: `${verb} of ${object.kind} ${name} by ${formatUserName(user.name)} ${word}: ${message}`,
    });
  }
  // Every verb is denied as a 'delete', so that the client gets a final 403 and not the 429 that asks for a retry.
  return decision === 'allow'
    ? allowed(reviewId, { warnings, audit })
    : denied(reviewId, { operation: 'delete', message, warnings, audit });
}

/** Logs and counts a request whose review failed. */
export function reportFailure(request: ObjectRequest, error: unknown, reporter: ObjectReporter): void {
  reporter.logFailure({ ...buildLogFields(request), err: error });
  const failure = { decision: 'error', reason: 'InternalError', ...getGuardLabels(null) };
  if (!request.dryRun) reporter.counter.inc({ ...request.metricLabels, ...failure });
}

function buildLogFields({ uid, namespace, logFields, user, dryRun }: ObjectRequest): Json {
  return { requestId: uid, namespace, ...logFields, user: user.name, ...(dryRun && { dryRun }) };
}
