import type { Clock } from '../../src/concurrency/clock.ts';

interface Timer {
  readonly atMs: number;
  readonly run: () => void;
}

/** A clock that stands still until it is advanced; promises get their turn after every timer. */
export class FakeClock implements Clock {
  #nowMs = 1000;
  readonly #timers = new Set<Timer>();

  get timers(): number {
    return this.#timers.size;
  }

  now(): number {
    return this.#nowMs;
  }

  after(ms: number, run: () => void): () => void {
    const timer = { atMs: this.#nowMs + ms, run };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  afterUnref(ms: number, run: () => void): () => void {
    return this.after(ms, run);
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    await flushPromises();
    for (let timer = this.#findNext(untilMs); timer !== undefined; timer = this.#findNext(untilMs)) {
      this.#nowMs = timer.atMs;
      this.#timers.delete(timer);
      timer.run();
      await flushPromises();
    }
    this.#nowMs = untilMs;
  }

  #findNext(untilMs: number): Timer | undefined {
    return [...this.#timers].filter(({ atMs }) => atMs <= untilMs).sort((one, other) => one.atMs - other.atMs)[0];
  }
}

/** Lets every promise that can settle do so, also those that wait for two turns of the event loop, as a round does. */
export async function flushPromises(): Promise<void> {
  for (let turn = 0; turn < 3; turn += 1) {
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
  }
}
