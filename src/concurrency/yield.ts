/** Returns true while more urgent work needs the CPU. */
export type IsBusy = () => boolean;

/** The longest delay of background work. It is well below the age at which a status counts as outdated. */
export const MAX_YIELD_MS = 30_000;
const POLL_INTERVAL_MS = 250;

/** Waits while the process is busy, but only until the work is overdue by `MAX_YIELD_MS`. */
export async function yieldWhileBusy(isBusy: IsBusy, dueAtMs = performance.now()): Promise<void> {
  while (isBusy() && performance.now() < dueAtMs + MAX_YIELD_MS) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS).unref());
  }
}
