/** A cache whose entries expire a fixed time after they were created. */
export class ExpiringCache<T> {
  readonly #forMs: number;
  /** Ordered by creation time, oldest first. */
  readonly #entries = new Map<string, { readonly at: number; readonly value: T }>();

  constructor(forMs: number) {
    this.#forMs = forMs;
  }

  get(key: string, make: () => T): T {
    const now = performance.now();
    for (const [old, { at }] of this.#entries) {
      if (now - at < this.#forMs) break;
      this.#entries.delete(old);
    }
    const entry = this.#entries.get(key) ?? { at: now, value: make() };
    this.#entries.set(key, entry);
    return entry.value;
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }
}
