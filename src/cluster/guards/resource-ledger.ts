import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { OwnReservation, NewReservation } from '../../webhook/admission/guard-source.ts';
import type { Json } from '../../text/json.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { REASONS, type Reason, type Reservation } from '../../decision/situation.ts';
import { ApiError, isTransient, type KubernetesApi, type KubernetesObject } from '../api/api.ts';
import {
  decodeGuard,
  getRawStatus,
  guardsIn,
  type EtcdGuard,
  type Ledger,
  type LedgerEntry,
} from './guard-resource.ts';

/** The maximum attempts to release an entry. With many concurrent reviews, most may conflict. */
const RELEASE_ATTEMPTS = 20;
/** The backoff after a transient failure, multiplied by the attempt number. */
const RELEASE_PAUSE_MS = 50;
/** Longer user names are truncated, because all entries share one object's size limit. */
const LONGEST_NAME = 256;

/** An EtcdGuard object together with its parsed form. */
export interface ReadGuard {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard;
  /**
   * Wall-clock time before any pod was read. The ages of ledger entries are measured against it.
   */
  readonly readAtMs: number;
}

/** What a reservation is based on: the guard, and its pods as read after it. */
export interface LedgerReading extends ReadGuard {
  readonly pods: readonly LedgerPod[];
}

/** The pod to be deleted. If one of its data claims is to be deleted, `uid` is the claim's. */
export interface ReadTarget {
  readonly uid: string;
  readonly name: string;
  readonly claim?: string;
}

type LedgerApi = Pick<KubernetesApi, 'get' | 'replace'>;

interface Written {
  readonly entry: LedgerEntry;
  readonly replaced: LedgerEntry | undefined;
}

/**
 * Stores reservations in `status.disruptedPods`, by compare-and-swap on the guard's
 * resourceVersion.
 */
export class ResourceLedger {
  readonly #api: LedgerApi;
  readonly #nowMs: () => number;
  readonly #withinMs: number;
  /** The writes in flight, by the guard's uid and the resourceVersion that they are based on. */
  readonly #swaps = new Map<string, Promise<unknown>>();

  constructor(api: LedgerApi, nowMs: () => number, withinMs: number) {
    this.#api = api;
    this.#nowMs = nowMs;
    this.#withinMs = withinMs;
  }

  /**
   * Adds an entry for the target and drops expired entries. Returns 'conflict' if the guard has
   * changed or was deleted. Rejects with an ApiError on other failures.
   */
  async reserve(
    { object, guard, pods, readAtMs }: LedgerReading,
    target: ReadTarget,
    { reason, by, handOffTo }: NewReservation,
  ): Promise<OwnReservation | 'conflict'> {
    const entry: LedgerEntry = {
      pod: target.name,
      time: entryTime(this.#nowMs()),
      by: by.slice(0, LONGEST_NAME),
      reason,
      ...(handOffTo !== null && { handOffTo }),
      ...(target.claim !== undefined && { claim: target.claim }),
    };
    const active = activeReservations(guard.ledger, pods, readAtMs);
    const release = () => this.#release(guard, target.uid, { entry, replaced: active[target.uid] });
    try {
      const swapped = await this.#swap(object, { ...active, [target.uid]: entry });
      return swapped === 'conflict' ? swapped : { release };
    } catch (error) {
      // The write may have succeeded. Release a hand-off entry, or it would hold its successor for
      // a hand-off that never happens. Leave any other entry to expire, because another review may
      // already rely on it.
      if (handOffTo !== null && isUnclear(error)) void release();
      throw error;
    }
  }

  /**
   * Checks that the entry is unchanged since it was read. A hand-off entry is also rewritten, so
   * that its original writer can't release it if the leadership transfer fails.
   */
  async confirm({ guard }: LedgerReading, uid: string): Promise<'kept' | 'conflict'> {
    const object = await this.#get(guard);
    const now = object === null ? undefined : decodeGuard(object).guard?.ledger;
    const entry = now?.[uid];
    if (object === null || entry === undefined || !isSameEntry(entry, guard.ledger[uid])) {
      return 'conflict';
    }
    if (entry.handOffTo === undefined) return 'kept';
    return this.#swap(object, { ...now, [uid]: rewritten(entry) });
  }

  /** Records in the status that a quorum of the cluster has been seen. */
  async recordQuorum({ object, guard }: LedgerReading): Promise<'recorded' | 'conflict'> {
    const quorumSeenTime = new Date(this.#nowMs()).toISOString();
    const written = await this.#swap(object, guard.ledger, { quorumSeenTime });
    return written === 'kept' ? 'recorded' : written;
  }

  /** Removes an entry, with retries. If they all fail, the entry expires after two minutes. */
  async #release(guard: EtcdGuard, uid: string, written: Written): Promise<void> {
    for (let attempt = 1; attempt <= RELEASE_ATTEMPTS; attempt += 1) {
      try {
        if ((await this.#takeBack(guard, uid, written)) === 'kept') return;
      } catch (error) {
        if (!isUnclear(error)) return;
        await delay(attempt * RELEASE_PAUSE_MS, undefined, { ref: false });
      }
    }
  }

  async #takeBack(
    guard: EtcdGuard,
    uid: string,
    { entry, replaced }: Written,
  ): Promise<'kept' | 'conflict'> {
    const object = await this.#get(guard);
    const ledger = object === null ? undefined : decodeGuard(object).guard?.ledger;
    if (object === null || !ledger || !isSameEntry(ledger[uid], entry)) return 'kept';
    const { [uid]: _own, ...others } = ledger;
    return this.#swap(object, replaced === undefined ? others : { ...others, [uid]: replaced });
  }

  #get({ namespace, name }: EtcdGuard): Promise<KubernetesObject | null> {
    return this.#api.get(guardsIn(namespace), name, this.#withinMs);
  }

  /**
   * Writes the ledger if the guard is unchanged since it was read. Only one write per
   * resourceVersion can succeed, so concurrent ones wait for the first and then return 'conflict'.
   */
  #swap(object: KubernetesObject, ledger: Ledger, more: Json = {}): Promise<'kept' | 'conflict'> {
    const base = `${object.metadata.uid} ${object.metadata.resourceVersion}`;
    const rival = this.#swaps.get(base);
    if (rival !== undefined) return Promise.allSettled([rival]).then(() => 'conflict');
    const swap = this.#put(object, { ...more, disruptedPods: ledger }).finally(() =>
      this.#swaps.delete(base),
    );
    this.#swaps.set(base, swap);
    return swap;
  }

  /** Replaces the whole status, with the object's resourceVersion as the precondition. */
  async #put(object: KubernetesObject, changed: Json): Promise<'kept' | 'conflict'> {
    const status = { ...getRawStatus(object), ...changed };
    const resource = guardsIn(object.metadata.namespace ?? null);
    try {
      const options = { subresource: 'status', withinMs: this.#withinMs } as const;
      await this.#api.replace(resource, { ...object, status }, options);
      return 'kept';
    } catch (error) {
      const lost = error instanceof ApiError && ['conflict', 'not-found'].includes(error.code);
      if (lost) return 'conflict';
      throw error;
    }
  }
}

/** True if the request may have been applied despite the error. */
function isUnclear(error: unknown): boolean {
  return error instanceof ApiError && isTransient(error);
}

export type LedgerPod = Pick<PodSnapshot, 'uid' | 'terminating'>;

/**
 * How long an entry lasts. An API request may take 60 s and other webhooks up to 30 s, so by then
 * an allowed deletion has either happened or been denied.
 */
const ENTRY_MS = 120_000;

/**
 * Returns the entries that still count: those less than 120 s old when the ledger was read, for a
 * claim or for a pod that exists and is not terminating. A terminating pod counts as unhealthy
 * anyway. Ages are taken at `readAtMs`, because a later time could expire an entry whose pod was
 * read just before its deletion. Replicas' clocks differ, so a time in the future counts as now.
 */
export function activeReservations(
  ledger: Ledger,
  pods: readonly LedgerPod[],
  readAtMs: number,
): Ledger {
  const waiting = new Set(pods.filter(({ terminating }) => !terminating).map(({ uid }) => uid));
  return Object.fromEntries(
    Object.entries(ledger).filter(([uid, entry]) => {
      const isThere = waiting.has(uid) || entry.claim !== undefined;
      return isThere && ageMs(entry, readAtMs) < ENTRY_MS;
    }),
  );
}

/** Converts ledger entries into the reservations that a decision takes. */
export function reservationsOf(
  ledger: Ledger,
  targetUid: string,
  readAtMs: number,
): readonly Reservation[] {
  // Deleting a claim removes no pod. `losingPods` handles those entries.
  const ofPods = Object.entries(ledger).filter(([, { claim }]) => claim === undefined);
  return ofPods.map(([uid, entry]) => ({
    pod: entry.pod,
    own: uid === targetUid,
    ageMs: ageMs(entry, readAtMs),
    endsInMs: Math.max(0, ENTRY_MS - ageMs(entry, readAtMs)),
    reason: knownReason(entry.reason),
    handOffTo: entry.handOffTo ?? null,
  }));
}

/** True if both entries come from the same write. `entryTime` makes timestamps unique. */
export function isSameEntry(a: LedgerEntry | undefined, b: LedgerEntry | undefined): boolean {
  return a?.time === b?.time && a?.by === b?.by && a?.handOffTo === b?.handOffTo;
}

/**
 * Returns an RFC 3339 timestamp with random digits below the millisecond. They distinguish entries
 * that two replicas write for the same user and pod in the same millisecond.
 */
export function entryTime(atMs: number): string {
  const digits = String(randomInt(1_000_000)).padStart(6, '0');
  return new Date(atMs).toISOString().replace('Z', `${digits}Z`);
}

/** Returns a copy with new random timestamp digits, which the original writer won't recognise. */
export function rewritten(entry: LedgerEntry): LedgerEntry {
  return { ...entry, time: entryTime(Date.parse(entry.time)) };
}

/**
 * Returns an entry's age. An invalid time counts as age 0, so the entry stays until its pod is
 * deleted or the time is fixed.
 */
function ageMs({ time }: LedgerEntry, atMs: number): number {
  const writtenMs = Date.parse(time);
  return Number.isNaN(writtenMs) ? 0 : Math.max(0, atMs - writtenMs);
}

/** Parses a stored reason. One that only another version knows becomes 'Spared'. */
function knownReason(text: string): Reason {
  return REASONS.find((reason) => reason === text) ?? 'Spared';
}
