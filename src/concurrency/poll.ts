export interface Poller {
  stop(): void;
}

/**
 * Calls `poll` until stopped, sleeping before each call. The timer does not keep the process alive.
 * `poll` must not reject.
 */
export function startPolling(poll: () => Promise<void>, intervalMs: number): Poller {
  let timer: NodeJS.Timeout | undefined;
  let stopped = false;
  function schedule(): void {
    if (stopped) return;
    timer = setTimeout(() => void poll().then(schedule), intervalMs);
    timer.unref();
  }
  schedule();
  return {
    stop() {
      stopped = true;
      clearTimeout(timer);
    },
  };
}
