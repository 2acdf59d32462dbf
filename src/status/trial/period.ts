import { isOwnTrial, TRIAL_LIMITS, type TrialRecord } from '../../kubernetes/guards/trial-record.ts';
import type { Mode } from '../../webhook/admission/mode.ts';

// The Lease holder starts, renews and ends the record, and notes the times that it can't vouch for.

/** What shows whether a record has been kept until now. */
export interface Continuity {
  readonly nowMs: number;
  /** `status.lastCheckTime`, as it is stored with the record. */
  readonly lastCheckTime: string | undefined;
  /** The longest time that a running etcd-guard leaves between two writes of the status. */
  readonly maxSilenceMs: number;
}

/** What the Lease holder knows besides the EtcdGuard. */
export interface TrialContext extends Pick<Continuity, 'maxSilenceMs'> {
  readonly mode: Mode;
  readonly replicaStartedAtMs: number;
  /** False if the API server does not call the webhook for the EtcdGuard's namespace. */
  readonly receivesReviews: boolean;
}

/**
 * True if requests may have gone unrecorded since `renewTime`. A Lease holder that records writes the same time to
 * `renewTime` and `lastCheckTime`. If they differ, the status was written without recording.
 */
export function isInterrupted({ renewTime }: TrialRecord, { nowMs, lastCheckTime, maxSilenceMs }: Continuity): boolean {
  return renewTime !== lastCheckTime || nowMs - Date.parse(renewTime) > maxSilenceMs;
}

/** Returns the record to store with a status whose new `lastCheckTime` is `now`. */
export function advanceTrial(
  stored: TrialRecord | null,
  now: string,
  context: TrialContext & Pick<Continuity, 'lastCheckTime'>,
): TrialRecord | null {
  const continuity = { ...context, nowMs: Date.parse(now) };
  if (context.mode === 'enforce') {
    if (stored === null || stored.endTime !== undefined) return stored;
    return { ...renew(stored, now, continuity), endTime: now };
  }
  if (!context.receivesReviews) return stored;
  if (stored === null || !isOwnTrial(stored, context.replicaStartedAtMs)) return { startTime: now, renewTime: now };
  // The Lease can return to an auditing replica during a switch to enforcing. A new record would then erase the whole trial.
  return renew(stored, now, continuity);
}

function renew({ endTime, ...record }: TrialRecord, now: string, continuity: Continuity): TrialRecord {
  if (endTime === undefined && !isInterrupted(record, continuity)) return { ...record, renewTime: now };
  const gaps = [...(record.gaps ?? []), { startTime: record.renewTime, endTime: now }];
  return { ...record, renewTime: now, gaps: limitGaps(gaps) };
}

type Gaps = NonNullable<TrialRecord['gaps']>;

/** Joins the oldest gaps. Dropping a gap would claim that its time was recorded. */
function limitGaps(gaps: Gaps): Gaps {
  const [first, second, ...rest] = gaps;
  if (gaps.length <= TRIAL_LIMITS.gaps || first === undefined || second === undefined) return gaps;
  return limitGaps([{ startTime: first.startTime, endTime: second.endTime }, ...rest]);
}
