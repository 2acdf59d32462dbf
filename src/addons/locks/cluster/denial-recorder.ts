import { ApiError, onApiError, type KubernetesApi, type KubernetesObject } from '../../../kubernetes/api/api.ts';
import { WorkQueue } from '../../../concurrency/work-queue.ts';
import { truncateLine } from '../../../text/sanitize.ts';
import type { Lock } from '../evaluate.ts';
import { parseLock, getRawStatus, getLockResource, type LockStatus } from './resource.ts';

type LastDenied = NonNullable<LockStatus['lastDenied']>;

/** The denials by one ExclusiveLock that are not yet written to its status. */
interface PendingDenials {
  readonly lock: Pick<Lock, 'namespace' | 'name' | 'uid'>;
  /** The number of denials not yet written. */
  count: number;
  /** The most recent denial. */
  last: LastDenied;
  /** The number of consecutive failed writes. */
  failures: number;
}

/** The minimum interval between this replica's writes to one lock. */
const WRITE_INTERVAL_MS = 3_000;
const RETRY_MS = 300;
const MAX_ATTEMPTS = 8;
/** How many locks' statuses are written concurrently. */
const CONCURRENCY = 4;
const API_TIMEOUT_MS = 3_000;
const MAX_USER_LENGTH = 512;

/**
 * Records denials in the status of their locks, in the background. Each replica batches its own
 * denials and writes them with compare-and-swap.
 */
export class DenialRecorder {
  readonly #api: Pick<KubernetesApi, 'get' | 'replace'>;
  readonly #onDropped: (error: unknown, denials: number) => void;
  // The queue defers the write, so that the admission response is sent first.
  readonly #queue = new WorkQueue((key) => this.#write(key), { concurrency: CONCURRENCY });
  readonly #pendingByLock = new Map<string, PendingDenials>();

  /**
   * `onDropped` is called for denials that could not be written. They are still in the metrics and
   * the log.
   */
  constructor(api: Pick<KubernetesApi, 'get' | 'replace'>, onDropped: (error: unknown, denials: number) => void) {
    this.#api = api;
    this.#onDropped = onDropped;
  }

  record(lock: PendingDenials['lock'], { user, ...target }: Omit<LastDenied, 'time'>): void {
    const key = `${lock.namespace}/${lock.name}/${lock.uid}`;
    const time = new Date().toISOString();
    const last = { time, user: truncateLine(user, MAX_USER_LENGTH), ...target };
    const pending = this.#pendingByLock.get(key) ?? { lock, count: 0, last, failures: 0 };
    pending.count += 1;
    pending.last = last;
    this.#pendingByLock.set(key, pending);
    this.#queue.add(key);
  }

  /** Flushes pending denials until the timeout. Never rejects. */
  close(timeoutMs: number): Promise<void> {
    return this.#queue.close(timeoutMs);
  }

  /** Writes one lock's pending denials and returns the delay in milliseconds until the next write. */
  async #write(key: string): Promise<number> {
    const pending = this.#pendingByLock.get(key);
    if (pending === undefined || pending.count === 0) {
      this.#pendingByLock.delete(key);
      this.#queue.forget(key);
      return 0;
    }
    const { count } = pending;
    pending.count = 0;
    try {
      await this.#addToStatus(pending, count).catch(onApiError(undefined, 'not-found'));
    } catch (error) {
      const isPermanent = !(error instanceof ApiError) || error.code === 'forbidden';
      pending.failures += 1;
      if (!isPermanent && pending.failures < MAX_ATTEMPTS) {
        pending.count += count;
        return RETRY_MS * 2 ** pending.failures * (0.5 + Math.random());
      }
      this.#onDropped(error, count);
    }
    pending.failures = 0;
    return WRITE_INTERVAL_MS;
  }

  async #addToStatus({ lock, last }: PendingDenials, count: number): Promise<void> {
    const resource = getLockResource(lock.namespace);
    const object = await this.#api.get(resource, lock.name, API_TIMEOUT_MS);
    // The lock was deleted, or replaced by another with the same name.
    if (object === null || object.metadata.uid !== lock.uid) return;
    await this.#api.replace(resource, addDenials(object, count, last), {
      subresource: 'status',
      timeoutMs: API_TIMEOUT_MS,
    });
  }
}

/** Returns the object with the denials added. Keeps status fields that other versions of etcd-guard wrote. */
function addDenials(object: KubernetesObject, count: number, last: LastDenied): KubernetesObject {
  const { denials = 0, lastDenied: stored } = parseLock(object).status;
  const isStoredNewer = stored !== undefined && Date.parse(stored.time) > Date.parse(last.time);
  const status = { denials: denials + count, lastDenied: isStoredNewer ? stored : last };
  return { ...object, status: { ...getRawStatus(object), ...status } };
}
