import { TRIAL_LIMITS, type TrialRecord, type TrialTally } from '../../kubernetes/guards/trial-record.ts';
import type { TrialIncident } from '../../webhook/admission/trial-incident.ts';
import { listOperations, mergeOperation } from './operations.ts';

/** An incident as it is counted. Its texts fit into the record. */
export interface TrialEntry extends Pick<TrialIncident, 'outcome' | 'operation' | 'caller'> {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly atMs: number;
}

interface RetryTiming {
  /** A request is a retry if its object had the same outcome within this time. */
  readonly windowMs: number;
  /** Retries update the record only this often. It must be well below the window, or they would be counted. */
  readonly resolutionMs: number;
}

/** Controllers back off for up to 1,000 s, and a blocked drain retries every 5 s, for hours. */
const RETRIES: RetryTiming = { windowMs: 3_600_000, resolutionMs: 60_000 };
/** A StatefulSet keeps its UID from one mistake to the next. */
const STATEFUL_SET_RETRIES: RetryTiming = { windowMs: 60_000, resolutionMs: 10_000 };

/** Returns the record with the entry counted. Adding an entry again changes no count. */
export function addEntry(record: TrialRecord, entry: TrialEntry): TrialRecord {
  const { outcome, kind } = entry;
  if (outcome.kind === 'transfer') return { ...record, wouldTransfer: addToTally(record.wouldTransfer, entry) };
  const { wouldDeny = [] } = record;
  const index = wouldDeny.findIndex((denial) => denial.kind === kind && denial.reason === outcome.reason);
  const denial = { kind, reason: outcome.reason, ...addToTally(wouldDeny[index], entry) };
  if (index >= 0) return { ...record, wouldDeny: wouldDeny.with(index, denial) };
  return wouldDeny.length < TRIAL_LIMITS.denials ? { ...record, wouldDeny: [...wouldDeny, denial] } : record;
}

function addToTally(tally: TrialTally | undefined, entry: TrialEntry): TrialTally {
  const total = addToTotal(tally, entry);
  if (total === tally && !lacksCaller(tally, entry)) return tally;
  const operations = mergeOperation(tally === undefined ? [] : listOperations(tally), {
    operation: entry.operation,
    count: total.count - (tally?.count ?? 0),
    lastTime: new Date(entry.atMs).toISOString(),
    lastObject: entry.name,
    callers: [entry.caller],
  });
  return { ...total, operations };
}

function lacksCaller({ operations = [] }: TrialTally, { operation, caller }: TrialEntry): boolean {
  const { callers = [], hasMoreCallers = false } = operations.find((part) => part.operation === operation) ?? {};
  return !hasMoreCallers && !callers.includes(caller);
}

/** A retry is recognized whatever its operation. */
function addToTotal(tally: TrialTally | undefined, { kind, uid, name, caller, atMs }: TrialEntry): TrialTally {
  const { windowMs, resolutionMs } = kind === 'StatefulSet' ? STATEFUL_SET_RETRIES : RETRIES;
  const time = new Date(atMs).toISOString();
  const last = { lastTime: time, lastObject: name, lastCaller: caller };
  if (tally === undefined) return { count: 1, ...last, recentObjects: [{ uid, time }] };
  const previous = tally.recentObjects.find((object) => object.uid === uid);
  const sincePreviousMs = previous === undefined ? Infinity : atMs - Date.parse(previous.time);
  if (sincePreviousMs <= 0 || (sincePreviousMs < resolutionMs && caller === tally.lastCaller)) return tally;
  const others = tally.recentObjects.filter((object) => object !== previous);
  return {
    ...tally,
    count: tally.count + (sincePreviousMs < windowMs ? 0 : 1),
    // Another replica may have written a later request first.
    ...(atMs >= Date.parse(tally.lastTime) && last),
    recentObjects: [...others, { uid, time }].slice(-TRIAL_LIMITS.recentObjects),
  };
}
