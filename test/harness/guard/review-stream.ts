import { setTimeout as delay } from 'node:timers/promises';
import { REFUSED } from './admission-webhook.ts';
import type { EtcdMember } from '../etcd/etcd-cluster.ts';
import type { GuardedEtcd } from '../installations/guarded-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../kubernetes/kube-client.ts';
import { until } from '../processes/until.ts';

/** Counts of the requests that a ReviewStream has made. */
export interface StreamCounts {
  /** Dry runs that were allowed or denied. */
  readonly asked: number;
  /** How many pods were really deleted, and how many evicted. */
  readonly deleted: number;
  readonly evicted: number;
  /** Requests that etcd-guard refused. */
  readonly refused: number;
  /** Values written to etcd meanwhile. */
  readonly written: number;
}

/** The result of a request. `moot` means that the pod was gone, or that the request was recorded as a fault. */
type Outcome = 'allowed' | 'refused' | 'moot';

/** Errors of the API server itself: the pod is gone, or another has its name. */
const POD_GONE_CODES: ReadonlySet<number> = new Set([404, 409]);
/** How long a write is retried. A leadership transfer makes writes fail briefly, a lost quorum for longer. */
const WRITE_MS = 8_000;
/** More than the 25 idle connections that the API server keeps to one address. */
const MORE_THAN_IDLE = 40;

/**
 * Keeps deleting and evicting members through the API server, in dry runs and for real. Meanwhile it recreates the
 * deleted pods and writes to etcd.
 */
export class ReviewStream {
  /** What went wrong: undecided requests, two voters down at the same time, and lost writes. */
  readonly faults: string[] = [];
  readonly #api: KubeApiserver;
  readonly #etcd: GuardedEtcd;
  readonly #stopped = new AbortController();
  readonly #turns = { ask: 0, take: 0 };
  readonly #counts = { asked: 0, deleted: 0, evicted: 0, refused: 0, written: 0 };
  readonly #pods = new Map<string, KubeObject>();
  readonly #running: readonly Promise<void>[];

  private constructor(api: KubeApiserver, etcd: GuardedEtcd) {
    this.#api = api;
    this.#etcd = etcd;
    this.#running = [
      this.#watch(),
      this.#loop(() => this.#ask(0)),
      this.#loop(() => this.#ask(1)),
      this.#loop(() => this.#take('deleted')),
      this.#loop(() => this.#take('evicted')),
      this.#loop(() => this.#write()),
    ];
  }

  static start(api: KubeApiserver, etcd: GuardedEtcd): ReviewStream {
    return new ReviewStream(api, etcd);
  }

  get counts(): StreamCounts {
    return { ...this.#counts };
  }

  /** Waits until the counts have grown by this much. */
  async waitForProgress(more: Partial<StreamCounts>): Promise<void> {
    const before = this.counts;
    const listLagging = (): readonly string[] =>
      Object.entries({ asked: 0, deleted: 0, evicted: 0, ...more })
        .filter(([key, count]) => this.#count(key) - increment(before, key) < count)
        .map(([key]) => key);
    const what = `the stream goes on by ${JSON.stringify(more)}`;
    await until(what, () => listLagging().length === 0, { timeoutMs: 90_000 });
  }

  /**
   * Sends so many dry runs at once that the API server must open new connections. While it reuses idle connections, a
   * new replica gets no reviews.
   */
  async openConnections(): Promise<void> {
    const shifts = Array.from({ length: MORE_THAN_IDLE }, (_, shift) => shift);
    await Promise.all(shifts.map((shift) => this.#ask(shift)));
  }

  /** Resolves when every request that was begun is answered, and every member is back. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#running);
    await this.#etcd.bringBack(...this.#etcd.etcd.members);
  }

  #count(key: string): number {
    return increment(this.#counts, key);
  }

  async #loop(step: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      try {
        await step();
      } catch (error) {
        this.faults.push(String(error));
      }
      await delay(100, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Picks the members in turn, so that the requests don't all go to a member that is down. */
  #pickNext(what: 'ask' | 'take', shift = 0): EtcdMember {
    const { members } = this.#etcd.etcd;
    const member = members[(this.#turns[what] + shift) % members.length];
    if (member === undefined) throw new Error('no members');
    this.#turns[what] += 1;
    return member;
  }

  async #ask(shift: number): Promise<void> {
    const { name } = this.#pickNext('ask', shift);
    const outcome = await this.#request(() => this.#api.admin.delete(this.#etcd.podPath(name), { dryRun: ['All'] }));
    if (outcome !== 'moot') this.#counts.asked += 1;
  }

  /** Deletes or evicts the next member, even the leader, and recreates its pod. */
  async #take(how: 'deleted' | 'evicted'): Promise<void> {
    const member = this.#pickNext('take');
    const outcome = await this.#request(() =>
      how === 'deleted' ? this.#api.admin.delete(this.#etcd.podPath(member.name)) : this.#etcd.evict(member.name),
    );
    if (outcome === 'refused') this.#counts.refused += 1;
    if (outcome !== 'allowed') return;
    this.#counts[how] += 1;
    // Retry, because another loop may delete or recreate the same pod at the same time.
    await until(`${member.name} is brought back`, () => this.#waitUntilReplaced(member));
  }

  async #waitUntilReplaced(member: EtcdMember): Promise<true> {
    await this.#etcd.replace(member);
    return true;
  }

  /** Sends a request. Records a fault if it fails, unless etcd-guard denied it or the pod was gone. */
  async #request(send: () => Promise<void>): Promise<Outcome> {
    try {
      await send();
      return 'allowed';
    } catch (error) {
      if (isRefusal(error)) return 'refused';
      if (!isPodGone(error)) this.faults.push(`not decided: ${String(error)}`);
      return 'moot';
    }
  }

  async #write(): Promise<void> {
    const value = String(this.#counts.written);
    const write = async (): Promise<true> => {
      await this.#etcd.etcd.put('stream', value);
      return true;
    };
    await until(`write ${value}`, write, { timeoutMs: WRITE_MS });
    this.#counts.written += 1;
  }

  /** Checks for each terminating voter that no other voter is away. */
  async #watch(): Promise<void> {
    const handlers = {
      synced: (pods: readonly KubeObject[]) => pods.forEach((pod) => this.#onChanged(pod)),
      changed: (pod: KubeObject) => this.#onChanged(pod),
      deleted: ({ metadata }: KubeObject) => void this.#pods.delete(metadata.name),
    };
    const path = `/api/v1/namespaces/${this.#etcd.namespace}/pods`;
    const { signal } = this.#stopped;
    await this.#api.admin.watch(path, handlers, signal).catch((error: unknown) => {
      if (!signal.aborted) this.faults.push(`the watch ended: ${String(error)}`);
    });
  }

  #onChanged(pod: KubeObject): void {
    const { name, uid } = pod.metadata;
    const before = this.#pods.get(name);
    this.#pods.set(name, pod);
    const isNews = before?.metadata.uid !== uid || !isGoing(before);
    if (!isGoing(pod) || !isNews) return;
    const others = this.#etcd.etcd.members.filter((member) => member.name !== name);
    for (const other of others.filter((member) => this.#isAway(member))) {
      this.faults.push(`${name} goes while ${other.name} is away`);
    }
  }

  #isAway({ name, process }: EtcdMember): boolean {
    const pod = this.#pods.get(name);
    return pod === undefined || isGoing(pod) || !process.running;
  }
}

function increment(counts: StreamCounts, key: string): number {
  return Number(new Map(Object.entries(counts)).get(key) ?? 0);
}

function isGoing(pod: KubeObject | undefined): boolean {
  return pod?.metadata.deletionTimestamp !== undefined;
}

function isPodGone(error: unknown): boolean {
  return error instanceof KubeError && POD_GONE_CODES.has(error.code);
}

function isRefusal(error: unknown): boolean {
  if (!(error instanceof KubeError)) return false;
  return (error.code === 403 || error.code === 429) && error.message.startsWith(REFUSED);
}
