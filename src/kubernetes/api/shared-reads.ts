import { AsyncLocalStorage } from 'node:async_hooks';
import type { ApiReader, KubernetesObject, ListOptions, Resource } from './api.ts';

/**
 * Lets simultaneous callers share their reads. This is no cache: each result comes from a request that was sent after
 * the call, so it is as live as a read of one's own (docs/dev/adr/0008). A call may first wait for the same read of
 * other callers. Its timeout does not cover that wait, so the caller needs a deadline of its own.
 */
export function shareReads(api: ApiReader): ApiReader {
  const gets = new Batches<Reader, KubernetesObject | null>();
  const lists = new Batches<ListReader, readonly KubernetesObject[]>();
  return {
    async get(resource, name, timeoutMs) {
      const object = await gets.join(JSON.stringify([resource, name]), { timeoutMs }, (readers) =>
        api.get(resource, name, getLongestTimeoutMs(readers)),
      );
      return object && resource.parse(object);
    },
    async list<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions<T>, timeoutMs: number) {
      if (options.transform) return api.list(resource, options, timeoutMs);
      const reader: ListReader = { timeoutMs, wants: options.filter ?? (() => true) };
      // JSON omits the filter, so lists that differ only in it are shared. They keep what any of their readers wants.
      const objects = await lists.join(JSON.stringify([resource, options]), reader, (readers) => {
        const filter = (object: T): boolean => readers.some((one) => one.wants(object));
        return api.list(resource, { ...options, filter }, getLongestTimeoutMs(readers));
      });
      return objects.filter((object) => reader.wants(object)).map(resource.parse);
    },
  };
}

interface Reader {
  readonly timeoutMs: number;
}

interface ListReader extends Reader {
  /** Is called only with objects of the reader's own resource. */
  wants(object: KubernetesObject): boolean;
}

function getLongestTimeoutMs(readers: readonly Reader[]): number {
  return readers.reduce((longest, { timeoutMs }) => Math.max(longest, timeoutMs), 0);
}

type Read<Caller, Result> = (callers: readonly Caller[]) => Promise<Result>;

/** The callers that wait for the same read, which has not begun yet. */
interface Batch<Caller, Result> {
  readonly callers: Caller[];
  readonly read: Read<Caller, Result>;
  readonly result: PromiseWithResolvers<Result>;
}

/** Runs one read per key at a time. Callers that arrive meanwhile never get its result: they share the next read. */
class Batches<Caller, Result> {
  readonly #running = new Set<string>();
  readonly #waiting = new Map<string, Batch<Caller, Result>>();

  join(key: string, caller: Caller, read: Read<Caller, Result>): Promise<Result> {
    const batch = this.#waiting.get(key) ?? {
      callers: [],
      // Otherwise the read would appear in the trace of a caller that has its result already.
      read: AsyncLocalStorage.bind(read),
      result: Promise.withResolvers<Result>(),
    };
    batch.callers.push(caller);
    this.#waiting.set(key, batch);
    if (!this.#running.has(key)) void this.#runWaiting(key);
    return batch.result.promise;
  }

  async #runWaiting(key: string): Promise<void> {
    this.#running.add(key);
    for (let batch = this.#waiting.get(key); batch !== undefined; batch = this.#waiting.get(key)) {
      this.#waiting.delete(key);
      try {
        batch.result.resolve(await batch.read(batch.callers));
      } catch (error) {
        batch.result.reject(error);
      }
    }
    this.#running.delete(key);
  }
}
