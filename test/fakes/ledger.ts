import type { GuardedCluster, NewReservation } from '../../src/webhook/admission/guard-source.ts';

type LedgerPort = Pick<GuardedCluster, 'reservations' | 'reserve' | 'confirmReservation' | 'reportRound'>;

interface Entry extends NewReservation {
  readonly pod: string;
  readonly madeAtMs: number;
  readonly endsAtMs: number;
  isConfirmed: boolean;
}

/** Stores reservations with compare-and-swap. They end only by expiry, measured with `performance.now()`. */
export class FakeLedger {
  /** Each write replaces this array. If a pod has several entries, the last one applies. */
  #entries: readonly Entry[] = [];

  get size(): number {
    return this.#listActive().size;
  }

  clear(): void {
    this.#entries = [];
  }

  read(target: string): LedgerPort {
    const version = this.#entries;
    const active = this.#listActive();
    return {
      reservations: [...active.values()].map(({ pod, reason, handOffTo, madeAtMs, endsAtMs }) => ({
        pod,
        reason,
        handOffTo,
        isForTarget: pod === target,
        ageMs: performance.now() - madeAtMs,
        expiresInMs: endsAtMs - performance.now(),
      })),
      reserve: async (entry) => (this.#entries === version ? this.#add(target, entry) : 'conflict'),
      confirmReservation: async () => {
        const own = active.get(target);
        if (own === undefined || this.#entries !== version || own !== this.#listActive().get(target)) return 'conflict';
        own.isConfirmed = true;
        return 'persisted';
      },
      reportRound: () => false,
    };
  }

  #add(pod: string, given: NewReservation) {
    const madeAtMs = performance.now();
    const endsAtMs = madeAtMs + (120 + (given.gracePeriodSeconds ?? 30)) * 1_000;
    const entry: Entry = { ...given, pod, madeAtMs, endsAtMs, isConfirmed: false };
    this.#entries = [...this.#entries, entry];
    return {
      release: async () => {
        if (!entry.isConfirmed) this.#entries = this.#entries.filter((one) => one !== entry);
      },
    };
  }

  #listActive(): ReadonlyMap<string, Entry> {
    const active = this.#entries.filter(({ endsAtMs }) => endsAtMs > performance.now());
    return new Map(active.map((entry) => [entry.pod, entry]));
  }
}
