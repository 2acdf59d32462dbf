const INITIAL_DELAY_MS = 1_000;
const MAX_DELAY_MS = 60_000;

/**
 * Limits how often a namespace's label is put back, since a tool might remove it again at once. The delay counts from
 * the last write, so a label that is removed now and then comes back without any.
 */
export class LabelBackoff {
  readonly #writes = new Map<string, { readonly atMs: number; readonly delayMs: number }>();

  /** Returns the time until the label may be written again. */
  getRemainingMs(namespace: string): number {
    const { atMs = -Infinity, delayMs = 0 } = this.#writes.get(namespace) ?? {};
    return Math.max(0, atMs + delayMs - performance.now());
  }

  recordWrite(namespace: string): void {
    const nowMs = performance.now();
    for (const [name, { atMs }] of this.#writes) {
      if (nowMs - atMs > 2 * MAX_DELAY_MS) this.#writes.delete(name);
    }
    const last = this.#writes.get(namespace);
    const delayMs = last === undefined ? INITIAL_DELAY_MS : 2 * last.delayMs;
    this.#writes.set(namespace, { atMs: nowMs, delayMs: Math.min(delayMs, MAX_DELAY_MS) });
  }
}
