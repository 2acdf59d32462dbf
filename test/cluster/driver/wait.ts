import { setTimeout as delay } from 'node:timers/promises';
import { until, type UntilOptions } from '../../harness/processes/until.ts';
import { getScope, log } from './scope.ts';

/** Longer than the kubelet's longest back-off. It only ends a wait that would be endless. */
const PATIENCE = { timeoutMs: 420_000, intervalMs: 500 };

/** Like `until`, but it logs the wait, and ends with the scenario. */
export async function waitUntil<T>(
  what: string,
  probe: Parameters<typeof until<T>>[1],
  options: UntilOptions = {},
): Promise<T> {
  log(`waiting until ${what}`);
  const signal = AbortSignal.any([getScope().signal, ...(options.signal ? [options.signal] : [])]);
  const result = await until(what, probe, { ...PATIENCE, ...options, signal });
  log(what);
  return result;
}

/** For a time that is part of the scenario. To wait for a condition, use `waitUntil`. */
export async function pause(milliseconds: number): Promise<void> {
  await delay(milliseconds, undefined, { signal: getScope().signal });
}
