import { until } from '../harness/processes/until.ts';
import { log } from './log.ts';

/** Several times what the slowest step takes, replacing a lost replica. It only ends a wait that would be endless. */
const PATIENCE = { timeoutMs: 300_000, intervalMs: 500 };

/** Like `until`, and logs the wait. */
export async function waitUntil<T>(
  what: string,
  probe: Parameters<typeof until<T>>[1],
  signal?: AbortSignal,
): Promise<T> {
  log(`waiting until ${what}`);
  const result = await until(what, probe, { ...PATIENCE, ...(signal && { signal }) });
  log(what);
  return result;
}
