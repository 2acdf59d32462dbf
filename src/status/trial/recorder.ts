import { isDeepStrictEqual } from 'node:util';
import { WorkQueue } from '../../concurrency/work-queue.ts';
import { isNamedAfter } from '../../decision/ordinals.ts';
import { API_TIMEOUT_MS, toApiError, type ApiError, type KubernetesApi } from '../../kubernetes/api/api.ts';
import { getRawStatus, guardsIn } from '../../kubernetes/guards/guard-resource.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { isOwnTrial, parseTrialRecord, TRIAL_LIMITS } from '../../kubernetes/guards/trial-record.ts';
import { truncateLine } from '../../text/sanitize.ts';
import { sleep } from '../../webhook/admission/deadline.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import type { TrialIncident } from '../../webhook/admission/trial-incident.ts';
import type { CachedGuard } from '../watched-guards.ts';
import { addEntry, type TrialEntry } from './tally.ts';

interface RecorderContext {
  readonly api: Pick<KubernetesApi, 'get' | 'replace'>;
  /** Returns the cached EtcdGuards of a namespace, without a request. */
  readonly listGuards: (namespace: string) => readonly CachedGuard[];
  readonly onFailed: (guard: string, error: ApiError) => void;
}

type GuardIdentity = Omit<ObjectReference, 'kind'>;

/** The entries that have yet to be written to one EtcdGuard. */
interface Backlog {
  readonly guard: GuardIdentity;
  /** The latest entry for each object, outcome, operation and caller. */
  readonly entries: Map<string, TrialEntry>;
  failedAttempts: number;
}

/** The delay lets the response go first, and collects the requests of one command. */
const QUEUE_TIMING = { debounceMs: 200, concurrency: 4 };
/** Each write makes concurrent reservations and reconciles start again, so writes are kept apart. */
const WRITE_INTERVAL_MS = 2_000;
const RETRY_MS = 100;
const MAX_RETRY_MS = 30_000;
/** Bounds the memory for an EtcdGuard whose record can't be written. Further entries are not counted. */
const MAX_BACKLOG = 256;

/**
 * Adds this replica's incidents to `status.trial`, in the background and by compare-and-swap. It never starts a record:
 * entries wait until the Lease holder has.
 */
export class TrialRecorder {
  readonly #context: RecorderContext;
  readonly #queue = new WorkQueue((key) => this.#work(key), QUEUE_TIMING);
  readonly #backlogs = new Map<string, Backlog>();
  readonly #startedAtMs = Date.now();
  #isClosing = false;

  constructor(context: RecorderContext) {
    this.#context = context;
  }

  record(incident: TrialIncident): void {
    const [object, ...reviewedGuards] = incident.involvedObjects;
    if (incident.dryRun || object === undefined) return;
    const entry = toEntry(object, incident);
    // A failed review names no EtcdGuard, and no review names one that is waiting to take over from another.
    const listingGuards = this.#context.listGuards(object.namespace).filter((guard) => listsObject(guard, object));
    for (const guard of [...reviewedGuards, ...listingGuards]) this.#enqueue(guard, entry);
  }

  /** Writes the backlog at once, and gives up after the timeout. Never rejects. */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosing = true;
    await this.#queue.close(timeoutMs);
    this.#queue.clear();
  }

  #enqueue(guard: GuardIdentity, entry: TrialEntry): void {
    const key = `${toObjectKey(guard)}/${guard.uid}`;
    const backlog: Backlog = this.#backlogs.get(key) ?? { guard, entries: new Map(), failedAttempts: 0 };
    const id = JSON.stringify([entry.kind, entry.uid, entry.outcome, entry.operation, entry.caller]);
    if (backlog.entries.size < MAX_BACKLOG || backlog.entries.has(id)) backlog.entries.set(id, entry);
    this.#backlogs.set(key, backlog);
    this.#queue.add(key);
  }

  /** Makes one attempt to write a backlog, and returns the delay until the next. */
  async #work(key: string): Promise<number> {
    const backlog = this.#backlogs.get(key);
    if (backlog === undefined || backlog.entries.size === 0) return this.#forget(key);
    // The record remembers each object of a batch, so a write whose response was lost can be repeated.
    const batch = [...backlog.entries].slice(0, TRIAL_LIMITS.recentObjects);
    const entries = batch.map(([, entry]) => entry);
    const result = await this.#write(backlog.guard, entries);
    if (result === 'deleted' || (result === 'no-record' && this.#isClosing)) return this.#forget(key);
    if (result !== 'written') return this.#backOff(backlog);
    for (const [id, entry] of batch) {
      if (backlog.entries.get(id) === entry) backlog.entries.delete(id);
    }
    backlog.failedAttempts = 0;
    return WRITE_INTERVAL_MS;
  }

  #forget(key: string): number {
    this.#backlogs.delete(key);
    this.#queue.forget(key);
    return 0;
  }

  async #backOff(backlog: Backlog): Promise<number> {
    // A closing queue ignores the delay.
    if (this.#isClosing) await sleep(RETRY_MS);
    backlog.failedAttempts += 1;
    return Math.min(MAX_RETRY_MS, RETRY_MS * 2 ** backlog.failedAttempts * (0.5 + Math.random()));
  }

  async #write(
    guard: GuardIdentity,
    entries: readonly TrialEntry[],
  ): Promise<'written' | 'deleted' | 'no-record' | 'failed'> {
    const { api, onFailed } = this.#context;
    const resource = guardsIn(guard.namespace);
    try {
      const object = await api.get(resource, guard.name, API_TIMEOUT_MS);
      if (object === null || object.metadata.uid !== guard.uid) return 'deleted';
      const stored = parseTrialRecord(object);
      if (stored === null || !isOwnTrial(stored, this.#startedAtMs)) return 'no-record';
      const trial = entries.reduce(addEntry, stored);
      if (isDeepStrictEqual(trial, stored)) return 'written';
      const status = { ...getRawStatus(object), trial };
      await api.replace(resource, { ...object, status }, { subresource: 'status', timeoutMs: API_TIMEOUT_MS });
      return 'written';
    } catch (error) {
      const failure = toApiError(error, 'its status could not be updated');
      if (failure.code !== 'conflict') onFailed(toObjectKey(guard), failure);
      return 'failed';
    }
  }
}

const fit = (text: string): string => truncateLine(text, TRIAL_LIMITS.textLength);

function toEntry({ kind, name, uid }: ObjectReference, { outcome, operation, caller }: TrialIncident): TrialEntry {
  // An eviction whose review failed has no UID.
  return { outcome, operation, kind, name: fit(name), uid: fit(uid || name), caller: fit(caller), atMs: Date.now() };
}

/** True if the EtcdGuard's status lists the pod, the claim, or a pod of the StatefulSet. */
function listsObject({ podNames, volumeUids }: CachedGuard, { kind, name, uid }: ObjectReference): boolean {
  if (kind === 'Pod') return podNames.includes(name);
  return kind === 'StatefulSet' ? podNames.some((pod) => isNamedAfter(pod, name)) : volumeUids.includes(uid ?? '');
}
