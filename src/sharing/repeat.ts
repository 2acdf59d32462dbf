export interface Repeating {
  stop(): void;
}

/**
 * Calls `poll` until stopped, sleeping before each call. The timer does not keep the process alive.
 * `poll` must not reject.
 */
export function repeatedly(look: () => Promise<void>, pauseMs: number): Repeating {
  let timer: NodeJS.Timeout | undefined;
  let stopped = false;
  function schedule(): void {
    if (stopped) return;
    timer = setTimeout(() => void look().then(schedule), pauseMs);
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
