// Whatever a scenario starts belongs to its scope: programs, waits, watches and the lines of its log.
import { AsyncLocalStorage } from 'node:async_hooks';
import { setMaxListeners } from 'node:events';
import { appendFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';

type CleanUp = () => unknown;

interface Place {
  /** Holds the files that the scenario makes. */
  readonly directory: string;
  readonly logFile: string;
}

export interface Scope extends Place {
  /** Aborts when the scenario has ended or is interrupted. Programs, waits and requests then throw. */
  readonly signal: AbortSignal;
  readonly cleanUps: CleanUp[];
}

const storage = new AsyncLocalStorage<Scope>();

export function getScope(): Scope {
  const scope = storage.getStore();
  if (scope === undefined) throw new Error('this has to be called within runInScope');
  return scope;
}

/** Appends a line to the log. Its time is in UTC, like that of Kubernetes' own logs. */
export function log(line: string): void {
  appendFileSync(getScope().logFile, `${new Date().toISOString().slice(11, 23)} ${line}\n`);
}

/** Runs this when the scope ends, also after a failure or a signal. What is deferred last runs first. */
export function defer(cleanUp: CleanUp): void {
  getScope().cleanUps.push(cleanUp);
}

/**
 * Runs the work, ends what it has left running, and cleans up. It does not wait for work that is interrupted.
 * Throws the first error, which may be that of a cleanup.
 */
export function runInScope<T>(directory: string, work: () => Promise<T>, interrupt?: AbortSignal): Promise<T> {
  return runAt({ directory, logFile: join(directory, 'log') }, work, interrupt);
}

async function runAt<T>(place: Place, work: () => Promise<T>, interrupt?: AbortSignal): Promise<T> {
  mkdirSync(place.directory, { recursive: true });
  const ended = new AbortController();
  setMaxListeners(0, ended.signal);
  const scope: Scope = { ...place, signal: ended.signal, cleanUps: [] };
  const [result] = await Promise.allSettled([raceInterrupt(() => storage.run(scope, work), interrupt)]);
  ended.abort(new Error('the scenario has ended'));

  const errors: unknown[] = [];
  for (const cleanUp of scope.cleanUps.toReversed()) {
    // In a scope of its own, since this one has ended.
    await runAt(place, async () => cleanUp()).catch((error: unknown) => errors.push(error));
  }
  if (result.status === 'rejected') throw result.reason;
  if (errors.length > 0) throw errors[0];
  return result.value;
}

/** For a part of a scenario that is cleaned up by itself. It is interrupted with the scenario. */
export function runInNestedScope<T>(name: string, work: () => Promise<T>): Promise<T> {
  const { directory, logFile, signal } = getScope();
  const result = runAt({ directory: join(directory, name), logFile }, work, signal);
  defer(() => Promise.allSettled([result]));
  return result;
}

/** Rejects as soon as the signal aborts, without waiting for the work. */
export async function raceInterrupt<T>(work: () => Promise<T>, interrupt: AbortSignal | undefined): Promise<T> {
  interrupt?.throwIfAborted();
  const { promise: interrupted, reject } = Promise.withResolvers<never>();
  const onAbort = (): void => reject(interrupt?.reason);
  interrupt?.addEventListener('abort', onAbort);
  try {
    return await Promise.race([work(), interrupted]);
  } finally {
    interrupt?.removeEventListener('abort', onAbort);
  }
}
