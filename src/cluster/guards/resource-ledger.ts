import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { OwnReservation, NewReservation } from '../../webhook/admission/guard-source.ts';
import { recordOf, type Json } from '../../text/json.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { REASONS, type Reason, type Reservation } from '../../decision/situation.ts';
import { ApiError, isTransient, type KubernetesApi, type KubernetesObject } from '../api/api.ts';
import {
  decodeGuard,
  guardsIn,
  type EtcdGuard,
  type Ledger,
  type LedgerEntry,
} from './guard-resource.ts';

/** How often taking an entry back is tried; among many replicas and reviews most tries may lose. */
const RELEASE_ATTEMPTS = 20;
/** Between tries that did not reach the API server, times the number of the try. */
const RELEASE_PAUSE_MS = 50;
/** Longer user names are cut: every entry is part of one object. */
const LONGEST_NAME = 256;

/** A guard as the API server has it, and what it says. */
export interface ReadGuard {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard;
  /** By the wall clock, before any pod was read: what the ages of its ledger's entries are judged by. */
  readonly readAtMs: number;
}

/** What an entry rests on: the guard, and its pods, read after it. */
export interface LedgerReading extends ReadGuard {
  readonly pods: readonly LedgerPod[];
}

/** The pod that would be taken away, or a claim that it keeps data on: then the uid is that of the claim. */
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

/** Reservations in `status.disruptedPods`, by compare-and-swap on the guard's resourceVersion. */
export class ResourceLedger {
  readonly #api: LedgerApi;
  readonly #nowMs: () => number;
  readonly #withinMs: number;
  /** The swaps under way, by the guard's uid and the version that they rest on. */
  readonly #swaps = new Map<string, Promise<unknown>>();

  constructor(api: LedgerApi, nowMs: () => number, withinMs: number) {
    this.#api = api;
    this.#nowMs = nowMs;
    this.#withinMs = withinMs;
  }

  /** Enters the target, and drops entries that have ended. A guard that is gone is a conflict too; rejects with an ApiError. */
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
      // It may stand all the same, and would keep its candidate for a hand-off that is never made.
      // Any other entry may have been relied on at once; it ends by itself.
      if (handOffTo !== null && isUnclear(error)) void release();
      throw error;
    }
  }

  /**
   * Makes sure that the entry still stands as it was read. One of a hand-off, which its writer takes back if the move
   * fails, is written anew, so that its writer no longer finds it.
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

  /** Writes down that a quorum of its etcd has been seen. */
  async recordQuorum({ object, guard }: LedgerReading): Promise<'recorded' | 'conflict'> {
    const quorumSeenTime = new Date(this.#nowMs()).toISOString();
    const written = await this.#swap(object, guard.ledger, { quorumSeenTime });
    return written === 'kept' ? 'recorded' : written;
  }

  /** Takes an entry back, with several tries; one that stays ends by itself after two minutes. */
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
   * Writes the ledger if the guard is still as it was read. Of swaps that rest on one version only the first can win:
   * the others wait for it, and then read anew.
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

  /** Replaces the whole status, which only the resourceVersion that it was read with allows. */
  async #put(object: KubernetesObject, changed: Json): Promise<'kept' | 'conflict'> {
    const status = { ...recordOf(object['status']), ...changed };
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

/** Whether the request may have been carried out all the same. */
function isUnclear(error: unknown): boolean {
  return error instanceof ApiError && isTransient(error);
}

export type LedgerPod = Pick<PodSnapshot, 'uid' | 'terminating'>;

/**
 * An API request may live 60 s and other webhooks take up to 30 s: an allowed pod has gone or
 * been refused by then.
 */
const ENTRY_MS = 120_000;

/**
 * Entries that still count: not yet 120 s old when the ledger was read, and of a pod that is there and not
 * terminating; then the pod itself counts as not healthy. Ages of a later moment would end an entry whose
 * pod was read before it went. Clocks of replicas differ: a time to come is now.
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

/** The entries as a decision sees them. */
export function reservationsOf(
  ledger: Ledger,
  targetUid: string,
  readAtMs: number,
): readonly Reservation[] {
  // A claim that may go takes no pod away: `losingPods` knows of it.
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

/** Whether these are one entry, as one write left it; `entryTime` makes no time twice. */
export function isSameEntry(a: LedgerEntry | undefined, b: LedgerEntry | undefined): boolean {
  return a?.time === b?.time && a?.by === b?.by && a?.handOffTo === b?.handOffTo;
}

/**
 * Gives an entry's time in RFC 3339, random below the milliseconds: two entries of one user for one pod,
 * written in the same millisecond by two replicas, must not be taken for each other.
 */
export function entryTime(atMs: number): string {
  const digits = String(randomInt(1_000_000)).padStart(6, '0');
  return new Date(atMs).toISOString().replace('Z', `${digits}Z`);
}

/** The same entry, at the same time, which its writer no longer takes for its own. */
export function rewritten(entry: LedgerEntry): LedgerEntry {
  return { ...entry, time: entryTime(Date.parse(entry.time)) };
}

/** Gives an entry's age. A time that can't be read must not end it: the pod goes, or the entry is mended. */
function ageMs({ time }: LedgerEntry, atMs: number): number {
  const writtenMs = Date.parse(time);
  return Number.isNaN(writtenMs) ? 0 : Math.max(0, atMs - writtenMs);
}

/** A reason that only another version knows is told as the plainest of ours. */
function knownReason(text: string): Reason {
  return REASONS.find((reason) => reason === text) ?? 'Spared';
}
