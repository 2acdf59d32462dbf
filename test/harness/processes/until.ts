import { setTimeout as delay } from 'node:timers/promises';

/** How long a wait lasts by default. It only catches a hang: an overloaded machine must not reach it. */
export const HANG_TIMEOUT_MS = 60_000;

export interface UntilOptions {
  readonly timeoutMs?: number;
  /** Otherwise 50 ms, and more in a long wait with a probe that is costly. */
  readonly intervalMs?: number;
  /** Ends the wait early, with the signal's reason. */
  readonly signal?: AbortSignal;
}

type Probe<T> = () => Promise<T | undefined | false> | T | undefined | false;

/**
 * Polls until the probe gives something other than undefined or false, and returns that.
 * A probe that throws counts as "not yet", and its last error is the cause of the
 * timeout's; one that hangs does not outlast the deadline. So what must hold at every poll
 * has to be collected, and asserted after the wait.
 */
export async function until<T>(
  what: string,
  probe: Probe<T>,
  { timeoutMs = HANG_TIMEOUT_MS, intervalMs, signal }: UntilOptions = {},
): Promise<T> {
  const done = new AbortController();
  const giveUp = AbortSignal.any([done.signal, ...(signal === undefined ? [] : [signal])]);
  let cause: unknown;
  const attempt = async (): Promise<T | undefined | false> => {
    try {
      const result = await probe();
      cause = undefined;
      return result;
    } catch (error) {
      cause = error;
      return undefined;
    }
  };
  const poll = async (): Promise<T> => {
    const begunMs = performance.now();
    for (;;) {
      giveUp.throwIfAborted();
      const askedMs = performance.now();
      const result = await attempt();
      if (result !== undefined && result !== false) return result;
      // A probe that starts a process would otherwise take CPU from what is being waited for.
      const restMs = Math.min(4 * (performance.now() - askedMs), (askedMs - begunMs) / 4, timeoutMs / 30, 1_000);
      await delay(intervalMs ?? Math.max(50, restMs), undefined, { signal: giveUp });
    }
  };
  const rejectAtDeadline = async (): Promise<never> => {
    await delay(timeoutMs, undefined, { signal: giveUp });
    throw new Error(`${what}: not within ${timeoutMs} ms`, { cause });
  };
  try {
    return await Promise.race([poll(), rejectAtDeadline()]);
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    done.abort();
  }
}
