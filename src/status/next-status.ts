import { isDeepStrictEqual } from 'node:util';
import { recordOf, type Json } from '../text/json.ts';
import type { KubernetesObject } from '../cluster/api/api.ts';
import { activeReservations, type LedgerReading } from '../cluster/guards/resource-ledger.ts';
import {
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
  /** What tells which reservations have ended; null: not known, and all stay. */
  readonly reading: Pick<LedgerReading, 'guard' | 'pods' | 'readAtMs'> | null;
  readonly status: ClusterStatus;
  /** Written along with the status. They never cause a write, since the raft index changes all the time. */
  readonly volumes: VolumeRecords;
  /** Other words alone, for what is the same otherwise, are no reason to write now. */
  readonly holdWords: boolean;
  /** How old the time of the last look may get while nothing else changes. */
  readonly renewAfterMs: number;
}

interface StatusWrite {
  readonly object: KubernetesObject;
  /** Whether it says more than the time of the check. */
  readonly news: boolean;
}

/** A lag that is shown stays until it is ten times as much or as little, and then from here on. */
const NOTABLE_LAG = 1_000;

/**
 * The object to be written, or null if it would say nothing new. Lag and ages differ every time and are
 * no reason to write; they are shown as they were at the last write. The time of the look is one only
 * when the last that was written is old.
 */
export function withStatus(seen: StatusUpdate): StatusWrite | null {
  const { object, recorded: before } = seen;
  const shown = likeBefore(shownStatus(seen), before);
  const entries = recordOf(recordOf(object['status'])['disruptedPods']);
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

/** What is a reason to write if it differs. */
function newsIn({ conditions = [], ...rest }: GuardStatus, { holdWords }: StatusUpdate): unknown {
  const said = conditions.map((one) => (holdWords ? { ...one, message: '' } : one));
  // The first quorum brings news enough.
  return { ...rest, conditions: said, lastCheckTime: null, quorumSeenTime: null };
}

/** What only a newer version writes there; its replicas beside this one may rest on it. */
function unknownIn({ status }: KubernetesObject): Json {
  return Object.fromEntries(Object.entries(recordOf(status)).filter(([field]) => !isShown(field)));
}

const LONGEST_MESSAGE = 1_024;

/** Gives the status as it is stored, without what is not known. */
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

/** Takes over what differs without meaning anything. */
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

/** `is 1200 entries behind`, `its deletion was allowed 7 s ago`, `no answer within 2000 ms` */
function ageless({ message }: Condition): string {
  return message.replaceAll(/\d+(?= (s|ms|entries)\b)/g, '#');
}

/** The entries as they stand in the object, with what another version has added to them. */
function keptEntries(entries: Json, { reading }: StatusUpdate): Json {
  if (reading === null) return entries;
  const active = activeReservations(reading.guard.ledger, reading.pods, reading.readAtMs);
  return Object.fromEntries(Object.entries(entries).filter(([uid]) => Object.hasOwn(active, uid)));
}
