import type { Metrics, AuditedKind } from '../../telemetry/metrics.ts';
import { getDenialCause, removeReason } from '../../text/denial.ts';
import { truncateLine } from '../../text/sanitize.ts';
import type { RecordEvent } from './events.ts';
import type { ObjectReference } from './guard-source.ts';
import type { Mode } from './mode.ts';
import { allowed, isReviewResponse, MAX_WARNING_UNITS, type Reply, type ReviewResponse } from './response.ts';
import type { ReviewHandler } from './review-handler.ts';
import type { RecordIncident, TrialOperation } from './trial-incident.ts';

// In audit mode each webhook reaches the same verdict as when enforcing. `allowEverything` then converts a denial into
// a warning, and the webhook reports it with `reportAuditedDenial` instead of as a denial.

/** A request that enforcing would deny. */
export interface AuditedDenial {
  readonly kind: AuditedKind;
  readonly namespace: string;
  /** The name of the EtcdGuard or ExclusiveLock, or null if the review failed before it found one. */
  readonly guard: string | null;
  readonly reason: string;
  /** The message that the caller would get. */
  readonly message: string;
  /** For example `Delete of etcd-0 by alice`. */
  readonly description: string;
  /** Absent for a lock's denial, which the record of the trial omits. */
  readonly operation?: TrialOperation;
  /** The user name of the caller. */
  readonly caller: string;
  readonly involvedObjects: readonly ObjectReference[];
  readonly dryRun: boolean;
}

/** Where an audited denial is reported. */
export interface AuditSinks {
  readonly metrics: Pick<Metrics, 'recordAuditedDenial'>;
  readonly recordEvent: RecordEvent;
  /** Absent if there is no EtcdGuard object to keep the record of the trial. */
  readonly recordIncident?: RecordIncident | undefined;
}

/** The fields that replace `decision` in the log line of an audited denial. */
export const AUDITED_LOG_FIELDS = { decision: 'allow', wouldDeny: true } as const;

/** True if the decision is a denial that audit mode only reports. */
export function isAudited(decision: 'allow' | 'deny', mode: Mode | undefined): boolean {
  return decision === 'deny' && mode === 'audit';
}

/** Counts the request, adds it to the trial's record and records its Event, unless it is a dry run. */
export function reportAuditedDenial(denial: AuditedDenial, { metrics, recordEvent, recordIncident }: AuditSinks): void {
  const { kind, namespace, guard, reason, message, description, operation, caller, involvedObjects, dryRun } = denial;
  if (dryRun) return;
  metrics.recordAuditedDenial({ kind, reason, namespace, guard: guard ?? '' });
  if (operation !== undefined) {
    recordIncident?.({ outcome: { kind: 'denial', reason }, operation, involvedObjects, caller, dryRun });
  }
  recordEvent({
    involvedObjects,
    type: 'Warning',
    reason: 'WouldDeny',
    variant: reason,
    action: 'Allowed',
    // A PodDisruptionBudget or another webhook may still reject the request, so its outcome is unknown.
    message: `${description} would be denied when enforcing (${reason}): ${getDenialCause(message)}`,
  });
}

/** Wraps a handler so that it denies nothing, not even a malformed or failed review. */
export function allowEverything(handle: ReviewHandler): ReviewHandler {
  // Not async, because a suspended async function would keep the review's body in memory.
  return (review, timing) => Promise.resolve(handle(review, timing)).then(convertReply);
}

function convertReply(reply: Reply): Reply {
  return isReviewResponse(reply.body) ? { ...reply, body: convertDenial(reply.body) } : reply;
}

function convertDenial(review: ReviewResponse): ReviewResponse {
  const { uid, status, warnings = [], auditAnnotations = {} } = review.response;
  if (status === undefined) return review;
  const reason = auditAnnotations['reason'] ?? (status.code === 400 ? 'BadRequest' : 'InternalError');
  return allowed(
    { uid },
    {
      warnings: [formatAuditWarning(reason, removeReason(status.message, reason)), ...warnings],
      audit: { ...auditAnnotations, decision: 'allow', reason, 'would-deny': reason },
    },
  );
}

/** The warning omits the denial's advice: the request has been carried out, so its commands would do harm. */
export function formatAuditWarning(reason: string, denial: string): string {
  const warning = `etcd-guard (audit mode) would deny this request (${reason}): ${getDenialCause(denial)}`;
  return truncateLine(warning, MAX_WARNING_UNITS);
}

const AUDIT_WARNING = /^etcd-guard \(audit mode\) would deny this request \((?<reason>[A-Za-z]+)\): ?(?<cause>.*)$/;

/** Extracts the reason and the cause from the warning of an audited denial. Returns null for any other warning. */
export function parseAuditWarning(warning: string): { readonly reason: string; readonly cause: string } | null {
  const { reason, cause = '' } = AUDIT_WARNING.exec(warning)?.groups ?? {};
  return reason === undefined ? null : { reason, cause };
}
