import { randomInt } from 'node:crypto';
import { sleep } from '../../webhook/admission/deadline.ts';
import type { OwnReservation, NewReservation } from '../../webhook/admission/guard-source.ts';
import type { Json } from '../../text/json.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { REASONS, type Reason, type Reservation } from '../../decision/situation.ts';
import { ApiError, isTransient, type KubernetesApi, type KubernetesObject } from '../api/api.ts';
import { parseGuard, getRawStatus, guardsIn, type EtcdGuard, type Ledger, type LedgerEntry } from './guard-resource.ts';

/** The maximum number of attempts to release an entry. With many concurrent reviews, most of them may conflict. */
const MAX_RELEASE_ATTEMPTS = 20;
/** The backoff after a transient failure, multiplied by the attempt number. */
const RELEASE_BACKOFF_MS = 50;
/** Longer user names are truncated, because all entries share one object's size limit. */
const MAX_USER_NAME_LENGTH = 256;

/** An EtcdGuard object together with its parsed form. */
export interface LoadedGuard {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard;
  /**
   * Wall-clock time before any pod was read. The ages of ledger entries are measured against it.
   */
  readonly readAtMs: number;
}

/** What a reservation is based on: the EtcdGuard, and its pods, which were read after it. */
export interface LedgerSnapshot extends LoadedGuard {
  readonly pods: readonly LedgerPod[];
}

/**
 * The pod or PersistentVolumeClaim to be deleted. For a claim, `uid` and `claim` identify the claim, and `name` is the
 * name of its pod.
 */
export interface ReservationTarget {
  readonly uid: string;
  readonly name: string;
  readonly claim?: string;
}

type LedgerApi = Pick<KubernetesApi, 'get' | 'replace'>;

interface WrittenEntry {
  readonly entry: LedgerEntry;
  /** The earlier entry for the same uid, which a release restores. */
  readonly replaced: LedgerEntry | undefined;
}

/**
 * Stores reservations in `status.disruptedPods`, by compare-and-swap on the guard's
 * resourceVersion.
 */
export class ResourceLedger {
  readonly #api: LedgerApi;
  readonly #nowMs: () => number;
  readonly #timeoutMs: number;
  /** The writes in flight, by the guard's uid and the resourceVersion that they are based on. */
  readonly #pendingWrites = new Map<string, Promise<unknown>>();

  constructor(api: LedgerApi, nowMs: () => number, timeoutMs: number) {
    this.#api = api;
    this.#nowMs = nowMs;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Adds an entry for the target and drops expired entries. Returns 'conflict' if the guard has
   * changed or was deleted. Rejects with an ApiError on other failures.
   */
  async reserve(
    { object, guard, pods, readAtMs }: LedgerSnapshot,
    target: ReservationTarget,
    { reason, by, handOffTo }: NewReservation,
  ): Promise<OwnReservation | 'conflict'> {
    const entry: LedgerEntry = {
      pod: target.name,
      time: formatEntryTime(this.#nowMs()),
      by: by.slice(0, MAX_USER_NAME_LENGTH),
      reason,
      ...(handOffTo !== null && { handOffTo }),
      ...(target.claim !== undefined && { claim: target.claim }),
    };
    const active = getActiveEntries(guard.ledger, pods, readAtMs);
    const release = () => this.#release(guard, target.uid, { entry, replaced: active[target.uid] });
    try {
      const result = await this.#compareAndSwap(object, { ...active, [target.uid]: entry });
      return result === 'conflict' ? result : { release };
    } catch (error) {
      // The write may have succeeded. Release a hand-off entry, or it would block the successor's deletion for a
      // hand-off that never happens. Leave any other entry to expire, because another review may already rely on it.
      if (handOffTo !== null && mayHaveSucceeded(error)) void release();
      throw error;
    }
  }

  /**
   * Returns 'persisted' if the guard is unchanged since it was read, so that this review can rely on the entry. Comparing
   * the entries would miss one that was written and dropped again. A hand-off entry is also rewritten. Otherwise the
   * review that wrote it would release it if the leadership transfer failed.
   */
  async confirm({ object, guard }: LedgerSnapshot, uid: string): Promise<'persisted' | 'conflict'> {
    const entry = guard.ledger[uid];
    if (entry === undefined) return 'conflict';
    if (entry.handOffTo !== undefined) {
      return this.#compareAndSwap(object, { ...guard.ledger, [uid]: withNewTimestamp(entry) });
    }
    const current = await this.#readGuard(guard);
    return current !== null && getVersionKey(current) === getVersionKey(object) ? 'persisted' : 'conflict';
  }

  /** Records in the status that a quorum of the cluster has been seen. */
  async recordQuorum({ object, guard }: LedgerSnapshot): Promise<'recorded' | 'conflict'> {
    const quorumSeenTime = new Date(this.#nowMs()).toISOString();
    const result = await this.#compareAndSwap(object, guard.ledger, { quorumSeenTime });
    return result === 'persisted' ? 'recorded' : result;
  }

  /** Removes an entry, with retries. If they all fail, the entry expires after two minutes. */
  async #release(guard: EtcdGuard, uid: string, written: WrittenEntry): Promise<void> {
    for (let attempt = 1; attempt <= MAX_RELEASE_ATTEMPTS; attempt += 1) {
      try {
        if ((await this.#tryRelease(guard, uid, written)) === 'persisted') return;
      } catch (error) {
        if (!mayHaveSucceeded(error)) return;
        await sleep(attempt * RELEASE_BACKOFF_MS);
      }
    }
  }

  /** Makes one attempt to remove the entry. Also returns 'persisted' if the entry is already gone or was replaced. */
  async #tryRelease(
    guard: EtcdGuard,
    uid: string,
    { entry, replaced }: WrittenEntry,
  ): Promise<'persisted' | 'conflict'> {
    const object = await this.#readGuard(guard);
    const ledger = object === null ? undefined : parseGuard(object).guard?.ledger;
    if (object === null || !ledger || !isSameEntry(ledger[uid], entry)) return 'persisted';
    const { [uid]: _released, ...others } = ledger;
    return this.#compareAndSwap(object, replaced === undefined ? others : { ...others, [uid]: replaced });
  }

  #readGuard({ namespace, name }: EtcdGuard): Promise<KubernetesObject | null> {
    return this.#api.get(guardsIn(namespace), name, this.#timeoutMs);
  }

  /**
   * Writes the ledger and returns 'persisted' if the guard is unchanged since it was read. Only one write per
   * resourceVersion can succeed, so concurrent ones wait for the first and then return 'conflict'.
   */
  #compareAndSwap(object: KubernetesObject, ledger: Ledger, extraFields: Json = {}): Promise<'persisted' | 'conflict'> {
    const versionKey = getVersionKey(object);
    const pendingWrite = this.#pendingWrites.get(versionKey);
    if (pendingWrite !== undefined) return Promise.allSettled([pendingWrite]).then(() => 'conflict');
    const write = this.#replaceStatus(object, { ...extraFields, disruptedPods: ledger }).finally(() =>
      this.#pendingWrites.delete(versionKey),
    );
    this.#pendingWrites.set(versionKey, write);
    return write;
  }

  /** Replaces the whole status, with the object's resourceVersion as the precondition. */
  async #replaceStatus(object: KubernetesObject, changedFields: Json): Promise<'persisted' | 'conflict'> {
    const status = { ...getRawStatus(object), ...changedFields };
    const resource = guardsIn(object.metadata.namespace ?? null);
    try {
      const options = { subresource: 'status', timeoutMs: this.#timeoutMs } as const;
      await this.#api.replace(resource, { ...object, status }, options);
      return 'persisted';
    } catch (error) {
      const isConflict = error instanceof ApiError && ['conflict', 'not-found'].includes(error.code);
      if (isConflict) return 'conflict';
      throw error;
    }
  }
}

function getVersionKey({ metadata }: KubernetesObject): string {
  return `${metadata.uid} ${metadata.resourceVersion}`;
}

/** True if the request may have been applied despite the error. */
function mayHaveSucceeded(error: unknown): boolean {
  return error instanceof ApiError && isTransient(error);
}

export type LedgerPod = Pick<PodSnapshot, 'uid' | 'terminating'>;

/**
 * How long an entry lasts. An API request may take 60 s and other webhooks up to 30 s, so by then
 * an allowed deletion has either happened or been denied.
 */
const ENTRY_TTL_MS = 120_000;

/**
 * Returns the entries that still count. An entry expires after 120 s. A pod's entry also stops counting once the pod is
 * gone or terminating. (A terminating pod counts as unhealthy anyway.)
 * Ages are measured at `readAtMs`, before the pods were read. A pod may be deleted just after it was read. If ages
 * were measured later, its entry could have expired, and neither `pods` nor the ledger would show that deletion.
 * The clocks of replicas differ, so a timestamp in the future counts as age 0.
 */
export function getActiveEntries(ledger: Ledger, pods: readonly LedgerPod[], readAtMs: number): Ledger {
  const remainingUids = new Set(pods.filter(({ terminating }) => !terminating).map(({ uid }) => uid));
  return Object.fromEntries(
    Object.entries(ledger).filter(([uid, entry]) => {
      const hasTarget = remainingUids.has(uid) || entry.claim !== undefined;
      return hasTarget && getAgeMs(entry, readAtMs) < ENTRY_TTL_MS;
    }),
  );
}

/** Converts ledger entries into the reservations that a decision takes. */
export function toReservations(ledger: Ledger, targetUid: string, readAtMs: number): readonly Reservation[] {
  // Skip the entries for claims, because deleting a claim removes no pod. `readDataAtRisk` handles them.
  const podEntries = Object.entries(ledger).filter(([, { claim }]) => claim === undefined);
  return podEntries.map(([uid, entry]) => ({
    pod: entry.pod,
    isForTarget: uid === targetUid,
    ageMs: getAgeMs(entry, readAtMs),
    expiresInMs: Math.max(0, ENTRY_TTL_MS - getAgeMs(entry, readAtMs)),
    reason: parseReason(entry.reason),
    handOffTo: entry.handOffTo ?? null,
  }));
}

/** True if both entries come from the same write. `formatEntryTime` makes timestamps unique. */
export function isSameEntry(a: LedgerEntry | undefined, b: LedgerEntry | undefined): boolean {
  return a?.time === b?.time && a?.by === b?.by && a?.handOffTo === b?.handOffTo;
}

/**
 * Returns an RFC 3339 timestamp with random digits below the millisecond. They distinguish entries
 * that two replicas write for the same user and pod in the same millisecond.
 */
export function formatEntryTime(atMs: number): string {
  const digits = String(randomInt(1_000_000)).padStart(6, '0');
  return new Date(atMs).toISOString().replace('Z', `${digits}Z`);
}

/** Returns a copy with new random timestamp digits, so that the review that wrote the entry can't release it. */
export function withNewTimestamp(entry: LedgerEntry): LedgerEntry {
  return { ...entry, time: formatEntryTime(Date.parse(entry.time)) };
}

/**
 * Returns an entry's age. An invalid time counts as age 0, so the entry stays until its pod is
 * deleted or the time is fixed.
 */
function getAgeMs({ time }: LedgerEntry, atMs: number): number {
  const writtenMs = Date.parse(time);
  return Number.isNaN(writtenMs) ? 0 : Math.max(0, atMs - writtenMs);
}

/** Parses a stored reason. A reason that this version does not know becomes 'Spared' (an ordinary deletion). */
function parseReason(text: string): Reason {
  return REASONS.find((reason) => reason === text) ?? 'Spared';
}
