/** A cache of texts that drops its oldest entries when its keys and values exceed a total length. */
export class BoundedCache {
  readonly #entries = new Map<string, string | null>();
  #freeCharacters: number;

  constructor(maxCharacters: number) {
    this.#freeCharacters = maxCharacters;
  }

  /** Returns the cached value. If it is missing, calls `create` and caches the result. */
  get(key: string, create: () => string | null): string | null {
    const cached = this.#entries.get(key);
    if (cached !== undefined) return cached;
    // Without the copy, a substring would keep the whole text that it was cut from in memory.
    const value = structuredClone(create());
    this.#entries.set(key, value);
    this.#freeCharacters -= measure(key, value);
    for (const [oldKey, oldValue] of this.#entries) {
      if (this.#freeCharacters >= 0) break;
      this.#entries.delete(oldKey);
      this.#freeCharacters += measure(oldKey, oldValue);
    }
    return value;
  }
}

function measure(key: string, value: string | null): number {
  return key.length + (value?.length ?? 0);
}
