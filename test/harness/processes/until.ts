import { setTimeout as delay } from 'node:timers/promises';

/** How long a wait lasts by default. It only catches a hang: an overloaded machine must not reach it. */
export const HANG_TIMEOUT_MS = 60_000;

export interface UntilOptions {
  readonly timeoutMs?: number;
  /** The default is 50 ms, which grows during a long wait if the probe is slow. */
  readonly intervalMs?: number;
  /** Ends the wait early, with the signal's reason. */
  readonly signal?: AbortSignal;
}

type Probe<T> = () => Promise<T | undefined | false> | T | undefined | false;

/**
 * Polls until the probe returns something other than undefined or false, and returns that value. The deadline also
 * applies to a probe that hangs. An exception counts as "not yet", and the last one becomes the timeout's cause. So
 * don't assert inside a probe: collect the values, and assert after the wait.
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
