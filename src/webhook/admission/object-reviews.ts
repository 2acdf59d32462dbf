import { flattenDenial } from '../../text/denial.ts';
import type { Json } from '../../text/json.ts';
import type { Verdict } from '../../decision/verdict.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { getGuardLabels, type AuditedKind } from '../../telemetry/metrics.ts';
import {
  AUDITED_LOG_FIELDS,
  isAudited,
  reportAuditedDenial,
  type AuditedDenial,
  type AuditSinks,
} from './audit-mode.ts';
import type { Mode } from './mode.ts';
import type { GuardedRequest } from './request.ts';
import { type ObjectReference, type GuardedCluster, toGuardReference } from './guard-source.ts';
import { type NewEvent, formatUserName, OUTCOMES } from './events.ts';
import { type ReviewId, type ReviewResponse, allowed, denied } from './response.ts';
import type { TrialOperation } from './trial-incident.ts';

/** A request for a PersistentVolumeClaim or a StatefulSet, with what logs, metrics and Events need to describe it. */
export interface ObjectRequest extends Pick<GuardedRequest, 'uid' | 'namespace' | 'name' | 'user' | 'dryRun'> {
  /** The action as Event messages name it, for example `Delete`. */
  readonly verb: string;
  readonly operation: TrialOperation;
  readonly object: Omit<ObjectReference, 'namespace' | 'name'> & { readonly kind: AuditedKind };
  /** Additional fields for the log line. */
  readonly logFields: Json;
  /** Additional labels for the counter. */
  readonly metricLabels?: Readonly<Record<string, string>>;
}

/** The log, Event recorder and counter for reviews of one kind of object. */
export interface ObjectReporter extends AuditSinks {
  readonly mode: Mode;
  readonly logVerdict: (fields: Json) => void;
  readonly logFailure: (fields: Json) => void;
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
  reporter: ObjectReporter,
): ReviewResponse {
  const { kind: decision, reason, message, warnings, clusters } = verdict;
  const [{ guard }] = clusters;
  const audit = { decision, reason, guard: `${guard.namespace}/${guard.name}` };
  const audited = isAudited(decision, reporter.mode);
  const outcome = audited ? AUDITED_LOG_FIELDS : { decision };
  reporter.logVerdict({ ...buildLogFields(request), ...audit, ...outcome, message: flattenDenial(message) });
  const labels = { ...request.metricLabels, decision: outcome.decision, reason, ...getGuardLabels(guard) };
  if (!request.dryRun) reporter.counter.inc(labels);
  if (audited) reportAuditedDenial(toAuditedDenial(request, verdict), reporter);
  else recordVerdictEvent(request, verdict, reporter);
  // Every verb is denied as a 'delete', so that the client gets a final 403 and not the 429 that asks for a retry.
  return decision === 'allow'
    ? allowed(reviewId, { warnings, audit })
    : denied(reviewId, { operation: 'delete', message, reason, warnings, audit });
}

function recordVerdictEvent(request: ObjectRequest, verdict: ObjectVerdict, { recordEvent }: ObjectReporter): void {
  const { kind: decision, reason, message, clusters, eventType } = verdict;
  if (request.dryRun || (decision === 'allow' && eventType === undefined)) return;
  const { action, word } = OUTCOMES[decision];
  recordEvent({
    involvedObjects: listInvolvedObjects(request, clusters),
    type: eventType ?? 'Warning',
    reason,
    action,
    message: `${describeRequest(request)} ${word}: ${message}`,
  });
}

/** Logs and counts a request whose review failed. `denial` is the message to the caller, if the request is denied. */
export function reportFailure(request: ObjectRequest, error: unknown, reporter: ObjectReporter, denial?: string): void {
  const audited = denial !== undefined && reporter.mode === 'audit';
  reporter.logFailure({ ...buildLogFields(request), ...(audited && AUDITED_LOG_FIELDS), err: error });
  const failure = { decision: 'error', reason: 'InternalError', ...getGuardLabels(null) };
  if (!request.dryRun) reporter.counter.inc({ ...request.metricLabels, ...failure });
  if (audited) reportAuditedDenial(toAuditedDenial(request, { ...failure, message: denial, clusters: [] }), reporter);
}

/** Logs and counts a deletion that there was no time for. It gets no Event, whose write would add to the load. */
export function reportBusy(request: ObjectRequest, { counter }: ObjectReporter, log: Logger): void {
  log.warn(buildLogFields(request), 'too busy to review a deletion');
  const labels = { ...request.metricLabels, decision: 'error', reason: 'Busy', ...getGuardLabels(null) };
  if (!request.dryRun) counter.inc(labels);
}

function toAuditedDenial(
  request: ObjectRequest,
  { reason, message, clusters }: Pick<ObjectVerdict, 'reason' | 'message'> & { clusters: readonly GuardedCluster[] },
): AuditedDenial {
  return {
    kind: request.object.kind,
    namespace: request.namespace,
    guard: clusters[0]?.guard.name ?? null,
    reason,
    message,
    description: describeRequest(request),
    operation: request.operation,
    caller: request.user.name,
    involvedObjects: listInvolvedObjects(request, clusters),
    dryRun: request.dryRun,
  };
}

function listInvolvedObjects(
  { object, namespace, name }: ObjectRequest,
  clusters: readonly GuardedCluster[],
): readonly ObjectReference[] {
  return [{ ...object, namespace, name }, ...clusters.map(toGuardReference)];
}

function describeRequest({ verb, object, name, user }: ObjectRequest): string {
  return `${verb} of ${object.kind} ${name} by ${formatUserName(user.name)}`;
}

function buildLogFields({ uid, namespace, logFields, user, dryRun }: ObjectRequest): Json {
  return { requestId: uid, namespace, ...logFields, user: user.name, ...(dryRun && { dryRun }) };
}
