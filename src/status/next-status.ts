import { isDeepStrictEqual } from 'node:util';
import type { Json } from '../text/json.ts';
import type { KubernetesObject } from '../cluster/api/api.ts';
import { activeReservations, type LedgerReading } from '../cluster/guards/resource-ledger.ts';
import {
  getRawLedger,
  getRawStatus,
  isShown,
  shownIn,
  type Condition,
  type GuardStatus,
  type MemberStatus,
} from '../cluster/guards/guard-resource.ts';
import type { ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import type { VolumeRecords } from '../cluster/guards/volume-records.ts';
import type { ClusterStatus } from './cluster-status.ts';
import { oneLine, shortLine } from '../text/plain.ts';
import { isOld } from './intervals.ts';

interface StatusUpdate extends Pick<ResolvedGuard, 'object' | 'recorded'> {
  /** The guard and pods that show which reservations have ended. If null, all are kept. */
  readonly reading: Pick<LedgerReading, 'guard' | 'pods' | 'readAtMs'> | null;
  readonly status: ClusterStatus;
  /** Written along with the status. They never cause a write, since the raft index changes all the time. */
  readonly volumes: VolumeRecords;
  /** If true, a change in condition messages alone does not cause a write. */
  readonly holdWords: boolean;
  /** The maximum age of `lastCheckTime` while nothing else changes. */
  readonly renewAfterMs: number;
}

interface StatusWrite {
  readonly object: KubernetesObject;
  /** True if more than `lastCheckTime` has changed. */
  readonly news: boolean;
}

/** A stored lag is updated only if it changes tenfold and the larger value is at least this. */
const NOTABLE_LAG = 1_000;

/**
 * Returns the object to write, or null if nothing significant has changed. Lags and ages differ on
 * every reconcile, so they keep their stored values. `lastCheckTime` causes a write only when the
 * stored one needs renewing.
 */
export function withStatus(seen: StatusUpdate): StatusWrite | null {
  const { object, recorded: before } = seen;
  const shown = likeBefore(shownStatus(seen), before);
  const entries = getRawLedger(object);
  const kept = keptEntries(entries, seen);
  const unchanged =
    isDeepStrictEqual(newsIn(before, seen), newsIn(shown, seen)) &&
    Object.keys(kept).length === Object.keys(entries).length;
  const nowMs = Date.parse(seen.status.lastCheckTime);
  if (unchanged && !isOld(before.lastCheckTime, nowMs, seen.renewAfterMs)) return null;
  const ledger = Object.keys(kept).length === 0 ? {} : { disruptedPods: kept };
  const volumes = Object.keys(seen.volumes).length === 0 ? {} : { volumes: seen.volumes };
  const status = { ...unknownIn(object), ...shown, ...ledger, ...volumes };
  return { object: { ...object, status }, news: !unchanged };
}

/** Returns the part of a status whose changes cause a write. */
function newsIn({ conditions = [], ...rest }: GuardStatus, { holdWords }: StatusUpdate): unknown {
  const said = conditions.map((one) => (holdWords ? { ...one, message: '' } : one));
  // `quorumSeenTime` can be ignored: the first quorum changes other fields too.
  return { ...rest, conditions: said, lastCheckTime: null, quorumSeenTime: null };
}

/** Returns the status fields that only a newer version knows. Its replicas may rely on them. */
function unknownIn(object: KubernetesObject): Json {
  return Object.fromEntries(
    Object.entries(getRawStatus(object)).filter(([field]) => !isShown(field)),
  );
}

const LONGEST_MESSAGE = 1_024;

/** Converts a status to its stored form, which omits unknown values. */
function shownStatus({ object, status }: StatusUpdate): GuardStatus {
  const { generation: observedGeneration = 0 } = object.metadata;
  const conditions = status.conditions.map((condition) => ({
    ...condition,
    message: shortLine(condition.message, LONGEST_MESSAGE),
    observedGeneration,
  }));
  const text = JSON.stringify({ ...status, observedGeneration, conditions }, (_field, value) => {
    if (value === null) return undefined;
    return typeof value === 'string' ? oneLine(value) : value;
  });
  return shownIn({ status: JSON.parse(text) });
}

/** Keeps the previous lags, transition times and messages where the change is insignificant. */
function likeBefore(next: GuardStatus, before: GuardStatus): GuardStatus {
  return {
    ...next,
    members: (next.members ?? []).map((member) => likeMember(member, before.members ?? [])),
    conditions: (next.conditions ?? []).map((one) => likeCondition(one, before.conditions ?? [])),
  };
}

function likeMember(next: MemberStatus, all: readonly MemberStatus[]): MemberStatus {
  const before = all.find(({ id }) => id === next.id)?.lag;
  if (before === undefined || next.lag === undefined) return next;
  return hasMoved(before, next.lag) ? next : { ...next, lag: before };
}

function hasMoved(before: number, now: number): boolean {
  const more = Math.max(before, now);
  return more >= NOTABLE_LAG && more >= 10 * Math.min(before, now);
}

function likeCondition(next: Condition, all: readonly Condition[]): Condition {
  const before = all.find(({ type }) => type === next.type);
  if (before === undefined || before.status !== next.status) return next;
  const same = before.reason === next.reason && ageless(before) === ageless(next);
  const { lastTransitionTime, message } = before;
  return { ...next, lastTransitionTime, ...(same && { message }) };
}

/** Masks the numbers in messages such as "is 1200 entries behind" or "no answer within 2000 ms". */
function ageless({ message }: Condition): string {
  return message.replaceAll(/\d+(?= (s|ms|entries)\b)/g, '#');
}

/** Returns the active ledger entries unparsed, which preserves fields added by other versions. */
function keptEntries(entries: Json, { reading }: StatusUpdate): Json {
  if (reading === null) return entries;
  const active = activeReservations(reading.guard.ledger, reading.pods, reading.readAtMs);
  return Object.fromEntries(Object.entries(entries).filter(([uid]) => Object.hasOwn(active, uid)));
}
