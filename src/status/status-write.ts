import { isDeepStrictEqual } from 'node:util';
import type { Json } from '../text/json.ts';
import type { KubernetesObject } from '../kubernetes/api/api.ts';
import { METRICS_CONDITION } from '../kubernetes/guards/etcd-access.ts';
import { getActiveEntries, type LedgerSnapshot } from '../kubernetes/guards/resource-ledger.ts';
import {
  getRawLedger,
  getRawStatus,
  isKnownStatusField,
  parseGuardStatus,
  type Condition,
  type GuardStatus,
  type MemberStatus,
} from '../kubernetes/guards/guard-resource.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { parseStoredRecords, type StoredRecords } from '../kubernetes/guards/volume-records.ts';
import { parseTrialRecord, type TrialRecord } from '../kubernetes/guards/trial-record.ts';
import type { ClusterStatus } from './cluster-status.ts';
import { toSingleLine, truncateLine } from '../text/sanitize.ts';
import { needsStatusRefresh } from './intervals.ts';

interface StatusUpdate extends Pick<ResolvedGuard, 'object' | 'storedStatus'> {
  /** The guard and its pods, which are used to find the reservations that have ended. If null, all are kept. */
  readonly snapshot: Pick<LedgerSnapshot, 'guard' | 'pods' | 'readAtMs'> | null;
  readonly status: ClusterStatus;
  /**
   * The value to store in `status.volumes`. A change of a claim's record causes a write by itself, except for its raft
   * index, which changes all the time.
   */
  readonly volumes: StoredRecords;
  /** The value to store in `status.trial`. Without one, the stored value is kept. */
  readonly trial?: TrialRecord | null;
  /** If true, a change in condition messages alone does not cause a write. */
  readonly ignoreMessages: boolean;
  /** The maximum age of `lastCheckTime` while nothing else changes. */
  readonly maxStatusAgeMs: number;
}

interface StatusWrite {
  readonly object: KubernetesObject;
  /** True if more than `lastCheckTime` has changed. */
  readonly hasChanges: boolean;
}

/**
 * A member's stored lag is updated only if the larger of the old and new lag is at least this minimum, and at least ten
 * times the smaller one.
 */
const MIN_SIGNIFICANT_LAG = 1_000;

/**
 * Returns the EtcdGuard with its new status, or null if nothing significant has changed. Members' lags fluctuate
 * between reconciles, so insignificant changes in them are ignored. A new `lastCheckTime` causes a write only when the
 * stored time needs renewing.
 */
export function buildStatusWrite(update: StatusUpdate): StatusWrite | null {
  const { object, storedStatus: previous } = update;
  const next = keepStableValues(toStoredStatus(update), previous);
  const entries = getRawLedger(object);
  const activeEntries = filterActiveEntries(entries, update);
  const unchanged =
    isDeepStrictEqual(toComparable(previous, update), toComparable(next, update)) &&
    Object.keys(activeEntries).length === Object.keys(entries).length &&
    isDeepStrictEqual(toComparableClaims(parseStoredRecords(object)), toComparableClaims(update.volumes));
  const nowMs = Date.parse(update.status.lastCheckTime);
  const isDue = needsStatusRefresh(previous.lastCheckTime, nowMs, update.maxStatusAgeMs) || isTrialDue(update);
  if (unchanged && !isDue) return null;
  const ledger = Object.keys(activeEntries).length === 0 ? {} : { disruptedPods: activeEntries };
  const volumes = Object.keys(update.volumes).length === 0 ? {} : { volumes: update.volumes };
  const trial = update.trial ?? getRawStatus(object)['trial'];
  const status = { ...getUnknownFields(object), ...next, ...ledger, ...volumes, ...(trial !== undefined && { trial }) };
  return { object: { ...object, status }, hasChanges: !unchanged };
}

/** True if the record of the trial starts, resumes or ends. */
function isTrialDue({ object, trial = null }: StatusUpdate): boolean {
  if (trial === null) return false;
  return !isDeepStrictEqual({ ...parseTrialRecord(object), renewTime: null }, { ...trial, renewTime: null });
}

function toComparableClaims(records: StoredRecords): unknown {
  const claims = Object.entries(records).filter(([, { claim }]) => claim !== undefined);
  return new Map(claims.map(([uid, record]) => [uid, { ...record, raftIndex: null }]));
}

/** Returns the part of a status whose changes cause a write. */
function toComparable({ conditions = [], ...rest }: GuardStatus, { ignoreMessages }: StatusUpdate): unknown {
  const comparedConditions = conditions.map((condition) =>
    ignoreMessages ? { ...condition, message: '' } : condition,
  );
  // `quorumSeenTime` can be ignored: when a quorum is first seen, other fields change too.
  return { ...rest, conditions: comparedConditions, lastCheckTime: null, quorumSeenTime: null };
}

/** Returns the status fields that this version does not know. Replicas of a newer version may rely on them. */
function getUnknownFields(object: KubernetesObject): Json {
  return Object.fromEntries(Object.entries(getRawStatus(object)).filter(([field]) => !isKnownStatusField(field)));
}

const MAX_MESSAGE_LENGTH = 1_024;

/** Converts a status to its stored form, which omits null values. */
function toStoredStatus({ object, status }: StatusUpdate): GuardStatus {
  const { generation: observedGeneration = 0 } = object.metadata;
  const conditions = status.conditions.map((condition) => ({
    ...condition,
    message: truncateLine(condition.message, MAX_MESSAGE_LENGTH),
    observedGeneration,
  }));
  const text = JSON.stringify(
    { ...status, ...getStoredVoters(status), observedGeneration, conditions },
    (_field, value) => {
      if (value === null) return undefined;
      return typeof value === 'string' ? toSingleLine(value) : value;
    },
  );
  return parseGuardStatus({ status: JSON.parse(text) });
}

/** A stored `voters` counts as a quorum seen for good, so a count that only the metrics have shown takes another field. */
function getStoredVoters({ voters, expectedVoters, quorumSeenTime, conditions }: ClusterStatus) {
  const isOnlyByMetrics = quorumSeenTime === null && conditions.some(({ type }) => type === METRICS_CONDITION);
  return isOnlyByMetrics ? { voters: null, expectedVoters: expectedVoters ?? voters } : { voters, expectedVoters };
}

/** Keeps the previous transition times, and the previous lags where the change is insignificant. */
function keepStableValues(next: GuardStatus, previous: GuardStatus): GuardStatus {
  return {
    ...next,
    members: (next.members ?? []).map((member) => keepStableLag(member, previous.members ?? [])),
    conditions: (next.conditions ?? []).map((condition) => keepStableCondition(condition, previous.conditions ?? [])),
  };
}

function keepStableLag(next: MemberStatus, previousMembers: readonly MemberStatus[]): MemberStatus {
  const previousLag = previousMembers.find(({ id }) => id === next.id)?.lag;
  if (previousLag === undefined || next.lag === undefined) return next;
  return hasLagChanged(previousLag, next.lag) ? next : { ...next, lag: previousLag };
}

function hasLagChanged(previous: number, current: number): boolean {
  const larger = Math.max(previous, current);
  return larger >= MIN_SIGNIFICANT_LAG && larger >= 10 * Math.min(previous, current);
}

function keepStableCondition(next: Condition, previousConditions: readonly Condition[]): Condition {
  const previous = previousConditions.find(({ type }) => type === next.type);
  if (previous === undefined || previous.status !== next.status) return next;
  return { ...next, lastTransitionTime: previous.lastTransitionTime };
}

/** Returns the active ledger entries unparsed, which preserves fields added by other versions. */
function filterActiveEntries(entries: Json, { snapshot }: StatusUpdate): Json {
  if (snapshot === null) return entries;
  const active = getActiveEntries(snapshot.guard.ledger, snapshot.pods, snapshot.readAtMs);
  return Object.fromEntries(Object.entries(entries).filter(([uid]) => Object.hasOwn(active, uid)));
}
