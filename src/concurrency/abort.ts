/**
 * Calls the callback once, with the abort reason, as soon as any of the signals aborts (immediately if a signal is
 * already aborted). Returns a function that removes the listeners. Unlike `AbortSignal.any`, `onAbort` leaks no memory
 * when thousands of requests share a long-lived signal.
 */
export function onAbort(signals: readonly AbortSignal[], callback: (reason: unknown) => void): () => void {
  const listener = (event: Event): void => {
    unsubscribe();
    callback(event.target instanceof AbortSignal ? event.target.reason : undefined);
  };
  const unsubscribe = (): void => {
    for (const signal of signals) signal.removeEventListener('abort', listener);
  };
  const aborted = signals.find((signal) => signal.aborted);
  if (aborted === undefined) {
    for (const signal of signals) signal.addEventListener('abort', listener);
  } else {
    callback(aborted.reason);
  }
  return unsubscribe;
}

/** Settles like the promise, or rejects with the abort reason if the signal aborts first. */
export function raceWithSignal<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const unsubscribe = onAbort([signal], reject);
  return Promise.race([promise, aborted]).finally(unsubscribe);
}
