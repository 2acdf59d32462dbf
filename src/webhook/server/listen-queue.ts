/** How long after its accept a connection may still be in the TLS handshake. */
const HANDSHAKE_MS = 1_000;

/**
 * Infers the state of the kernel's listen queue, which Node doesn't expose. Node accepts one connection in each turn of
 * the event loop, so connections may be waiting until a turn accepts none.
 */
export class ListenQueue {
  /** When the current run of turns with an accept began, or null if the last turn had none. */
  #backlogSinceMs: number | null = null;
  #hasAcceptedInTurn = false;
  #longestWait = { ms: 0, acceptedAtMs: -Infinity };

  get hasBacklog(): boolean {
    return this.#backlogSinceMs !== null;
  }

  /**
   * How long a request that arrives now may have waited for a connection. That also applies on an older connection,
   * because the API server takes whichever becomes available first.
   */
  get waitMs(): number {
    const { ms, acceptedAtMs } = this.#longestWait;
    return performance.now() - acceptedAtMs < HANDSHAKE_MS ? ms : 0;
  }

  onAccepted(): void {
    const nowMs = performance.now();
    if (this.#backlogSinceMs === null) setImmediate(() => this.#endTurn());
    this.#backlogSinceMs ??= nowMs;
    this.#hasAcceptedInTurn = true;
    const ms = nowMs - this.#backlogSinceMs;
    if (ms >= this.waitMs) this.#longestWait = { ms, acceptedAtMs: nowMs };
  }

  #endTurn(): void {
    if (this.#hasAcceptedInTurn) setImmediate(() => this.#endTurn());
    else this.#backlogSinceMs = null;
    this.#hasAcceptedInTurn = false;
  }
}
