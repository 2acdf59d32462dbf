import { TRIAL_LIMITS, type TrialRecord, type TrialTally } from '../../kubernetes/guards/trial-record.ts';
import type { TrialIncident } from '../../webhook/admission/trial-incident.ts';

/** An incident as it is counted. Its texts fit into the record. */
export interface TrialEntry extends Pick<TrialIncident, 'outcome' | 'caller'> {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly atMs: number;
}

/**
 * A request is a retry if its object had the same outcome within this time. Controllers back off for up to 1,000 s.
 * The UID alone won't do: a StatefulSet keeps its UID from one mistake to the next.
 */
const RETRY_WINDOW_MS = 3_600_000;
/** A blocked drain retries every 5 s, for hours. Its retries update the record only this often. */
const RETRY_RESOLUTION_MS = 60_000;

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

function addToTally(tally: TrialTally | undefined, { uid, name, caller, atMs }: TrialEntry): TrialTally {
  const time = new Date(atMs).toISOString();
  const last = { lastTime: time, lastObject: name, lastCaller: caller };
  if (tally === undefined) return { count: 1, ...last, recentObjects: [{ uid, time }] };
  const previous = tally.recentObjects.find((object) => object.uid === uid);
  const sincePreviousMs = previous === undefined ? Infinity : atMs - Date.parse(previous.time);
  if (sincePreviousMs <= 0 || (sincePreviousMs < RETRY_RESOLUTION_MS && caller === tally.lastCaller)) return tally;
  const others = tally.recentObjects.filter((object) => object !== previous);
  return {
    ...tally,
    count: tally.count + (sincePreviousMs < RETRY_WINDOW_MS ? 0 : 1),
    // Another replica may have written a later request first.
    ...(atMs >= Date.parse(tally.lastTime) && last),
    recentObjects: [...others, { uid, time }].slice(-TRIAL_LIMITS.recentObjects),
  };
}
