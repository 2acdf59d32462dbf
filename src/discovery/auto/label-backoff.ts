const INITIAL_DELAY_MS = 1_000;
const MAX_DELAY_MS = 60_000;

/**
 * Exponential backoff for restoring a namespace's label, which avoids a write loop with a tool that keeps removing the
 * label. The delay starts at our last write, not at the removal, so a label that is rarely removed is restored at once.
 */
export class LabelBackoff {
  readonly #writes = new Map<string, { readonly atMs: number; readonly delayMs: number }>();

  /** Returns the time until the label may be written again. */
  getRemainingMs(namespace: string): number {
    const { atMs = -Infinity, delayMs = 0 } = this.#writes.get(namespace) ?? {};
    return Math.max(0, atMs + delayMs - performance.now());
  }

  /** True if the label was written within the last two minutes. */
  wasWritten(namespace: string): boolean {
    return this.#writes.has(namespace);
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
