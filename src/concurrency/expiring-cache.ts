/** A cache whose entries expire a fixed time after they were created. */
export class ExpiringCache<T> {
  readonly #ttlMs: number;
  /** Ordered by creation time, oldest first. */
  readonly #entries = new Map<string, { readonly createdAtMs: number; readonly value: T }>();

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  /** Returns the cached value. If it is missing or has expired, calls `create` and caches the result. */
  get(key: string, create: () => T): T {
    const now = performance.now();
    for (const [oldKey, { createdAtMs }] of this.#entries) {
      if (now - createdAtMs < this.#ttlMs) break;
      this.#entries.delete(oldKey);
    }
    const entry = this.#entries.get(key) ?? { createdAtMs: now, value: create() };
    this.#entries.set(key, entry);
    return entry.value;
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }
}
