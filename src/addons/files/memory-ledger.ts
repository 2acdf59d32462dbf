import type { NewReservation } from '../../webhook/admission/guard-source.ts';
import type { Reason, Reservation } from '../../decision/situation.ts';
import type { MemberId } from '../../decision/member-id.ts';

/**
 * How long a reservation outlives the pod's grace period. Covers the API server's timeouts, with a
 * margin.
 */
const RESERVATION_TTL_MS = 120_000;

/** Kubernetes' default grace period, used if an eviction specifies none. */
const DEFAULT_GRACE_SECONDS = 30;

interface MemoryReservation {
  readonly pod: string;
  readonly reason: Reason;
  readonly handOffTo: MemberId | null;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  /** The logical time at which the reservation was made. Logical time is a counter that orders a ledger's events. */
  readonly createdAtTick: number;
  /**
   * The logical time at which the member was first seen silent, or null if it has not been. Once a silent member is a
   * healthy voter again, it has restarted and the reservation ends.
   */
  silentAtTick: number | null;
  /**
   * The logical time at which another request was last allowed under this reservation. If it is set, the reservation
   * can't be released.
   */
  reliedOnAtTick: number | null;
}

/** A snapshot of the ledger, without expired reservations. */
interface LedgerSnapshot {
  readonly version: number;
  /** Logical time of the read. It is greater than that of every earlier write. */
  readonly readAt: number;
  readonly reservations: readonly Reservation[];
}

/**
 * Holds the reservations of one guard in memory, by pod name. It uses optimistic concurrency: every
 * write increments the version, and a write based on an older version fails.
 */
export class MemoryLedger {
  readonly #entries = new Map<string, MemoryReservation>();
  #version = 0;
  #logicalTime = 0;

  get size(): number {
    this.#expire();
    return this.#entries.size;
  }

  /** Returns a snapshot of the ledger. The reservation of `targetPod`, if there is one, has `isForTarget` set. */
  read(targetPod: string): LedgerSnapshot {
    this.#expire();
    const now = performance.now();
    const reservations = [...this.#entries.values()].map((entry) => ({
      pod: entry.pod,
      isForTarget: entry.pod === targetPod,
      ageMs: now - entry.createdAtMs,
      expiresInMs: entry.expiresAtMs - now,
      reason: entry.reason,
      handOffTo: entry.handOffTo,
    }));
    return { version: this.#version, readAt: this.#tick(), reservations };
  }

  /**
   * Adds a reservation and returns a function that releases it, or `conflict` if the version is stale. Releasing
   * restores the pod's previous reservation, if any, because that reservation may already have allowed a request.
   */
  reserve(pod: string, version: number, entry: NewReservation): (() => void) | 'conflict' {
    if (version !== this.#version) return 'conflict';
    const previous = this.#entries.get(pod);
    const created = this.#buildEntry(pod, entry);
    this.#entries.set(pod, created);
    this.#version += 1;
    return () => {
      if (created.reliedOnAtTick !== null || this.#entries.get(pod) !== created) return;
      if (previous === undefined) this.#entries.delete(pod);
      else this.#entries.set(pod, previous);
      this.#version += 1;
    };
  }

  /**
   * Marks the pod's reservation as relied on, so that it can't be released. Returns false if the version is
   * stale.
   */
  confirm(pod: string, version: number): boolean {
    const entry = this.#entries.get(pod);
    if (entry === undefined || version !== this.#version) return false;
    entry.reliedOnAtTick = this.#tick();
    entry.silentAtTick = null;
    return true;
  }

  /**
   * Ends the reservations whose members were silent and are healthy voters again, and returns true if it ended any.
   * `getState` gives the result of a round, and `readAt` is the logical time of the ledger read that preceded that
   * round. A reservation is skipped if the round began before the reservation last allowed a deletion, or before its
   * member was seen silent.
   */
  observe(readAt: number, getState: (pod: string) => 'silent' | 'healthy' | 'inconclusive'): boolean {
    const version = this.#version;
    for (const entry of this.#entries.values()) {
      if (readAt < (entry.silentAtTick ?? entry.reliedOnAtTick ?? entry.createdAtTick)) continue;
      const state = getState(entry.pod);
      if (state === 'silent') entry.silentAtTick ??= this.#tick();
      if (state !== 'healthy' || entry.silentAtTick === null) continue;
      this.#entries.delete(entry.pod);
      this.#version += 1;
    }
    return this.#version !== version;
  }

  #buildEntry(pod: string, { reason, handOffTo, gracePeriodSeconds }: NewReservation): MemoryReservation {
    const createdAtMs = performance.now();
    // The grace period can be negative. The API server then waits one second, which RESERVATION_TTL_MS covers.
    const graceMs = Math.max(0, gracePeriodSeconds ?? DEFAULT_GRACE_SECONDS) * 1000;
    return {
      pod,
      reason,
      handOffTo,
      createdAtMs,
      expiresAtMs: createdAtMs + RESERVATION_TTL_MS + graceMs,
      createdAtTick: this.#tick(),
      silentAtTick: null,
      reliedOnAtTick: null,
    };
  }

  #tick(): number {
    this.#logicalTime += 1;
    return this.#logicalTime;
  }

  #expire(): void {
    const now = performance.now();
    for (const entry of this.#entries.values()) {
      if (entry.expiresAtMs > now) continue;
      this.#entries.delete(entry.pod);
      this.#version += 1;
    }
  }
}
