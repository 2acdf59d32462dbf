import { z } from 'zod';
import { toRecord } from '../../text/json.ts';
import { count, dateTime } from '../api/metav1.ts';

/** The bounds on the size of `status.trial`. `denials` exceeds the number of kinds times their reasons. */
export const TRIAL_LIMITS = {
  denials: 32,
  operations: 4,
  callers: 8,
  recentObjects: 16,
  gaps: 8,
  textLength: 253,
} as const;

// Only the CRD checks the bounds, and the objects are loose, so that a newer version's record stays readable and whole.

const text = z.string().meta({ maxLength: TRIAL_LIMITS.textLength });

const operationTally = z.looseObject({
  operation: text,
  count,
  lastTime: dateTime.optional(),
  lastObject: text.optional(),
  callers: z.array(text).meta({ maxItems: TRIAL_LIMITS.callers }),
  hasMoreCallers: z.boolean().optional(),
});

const tally = z.looseObject({
  count,
  lastTime: dateTime,
  lastObject: text,
  lastCaller: text,
  recentObjects: z.array(z.looseObject({ uid: text, time: dateTime })).meta({ maxItems: TRIAL_LIMITS.recentObjects }),
  operations: z.array(operationTally).meta({ maxItems: TRIAL_LIMITS.operations }).optional(),
});

/** `status.trial`: what enforcing would have done while etcd-guard was in audit mode. The CRD describes the fields. */
export const trialSchema = z.looseObject({
  startTime: dateTime,
  renewTime: dateTime,
  endTime: dateTime.optional(),
  gaps: z
    .array(z.looseObject({ startTime: dateTime, endTime: dateTime }))
    .meta({ maxItems: TRIAL_LIMITS.gaps })
    .optional(),
  wouldDeny: z
    .array(z.looseObject({ kind: text, reason: text, ...tally.shape }))
    .meta({ maxItems: TRIAL_LIMITS.denials })
    .optional(),
  wouldTransfer: tally.optional(),
});

export type TrialRecord = z.output<typeof trialSchema>;

/** How often one thing would have happened, and the last request for which it would have. */
export type TrialTally = z.output<typeof tally>;

/** The part of a tally that has one operation, such as `Eviction`. */
export type OperationTally = z.output<typeof operationTally>;

/** Returns an EtcdGuard's `status.trial`, or null if it is absent or invalid. */
export function parseTrialRecord(guard: unknown): TrialRecord | null {
  const { trial } = toRecord(toRecord(guard)['status']);
  return trial === undefined ? null : (trialSchema.safeParse(trial).data ?? null);
}

/**
 * True if the record is of the trial that an auditing replica takes part in. During a switch to enforcing, such a
 * replica outlives the end of its record. A replica that started after the end belongs to the next trial.
 */
export function isOwnTrial({ endTime }: TrialRecord, replicaStartedAtMs: number): boolean {
  return endTime === undefined || replicaStartedAtMs < Date.parse(endTime);
}
