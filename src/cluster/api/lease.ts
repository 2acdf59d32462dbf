import type { Lease as LeaseObject } from '../../objects/kinds.ts';
import { WorkQueue } from '../../sharing/work-queue.ts';
import {
  reportable,
  type ApiError,
  type KubernetesApi,
  type Resource,
  type Stored,
} from './api.ts';
import { leasesIn } from './resources.ts';

// client-go's leader election times, which Kubernetes' own components use.
/** How long a lease that is not renewed keeps others out. */
const DURATION_MS = 15_000;
/** How long its holder goes on without having renewed it; shorter, so that two never hold it. */
const RENEW_DEADLINE_MS = 10_000;
/** Between two attempts to get or renew it. */
const RETRY_MS = 2_000;

export interface LeaseClaim {
  readonly namespace: string;
  readonly name: string;
  /** Another for every process, or two would take the Lease for their own. */
  readonly identity: string;
}

/** What becomes of a claim; starting and stopping take turns. */
interface LeaseEvents {
  readonly onStartedLeading: () => void;
  readonly onStoppedLeading: () => void;
  /** An attempt failed; it is made again. */
  readonly onFailed: (error: ApiError) => void;
}

type StoredLease = Stored<LeaseObject>;
type LeaseSpec = NonNullable<LeaseObject['spec']>;

/**
 * Leader election on a Lease of coordination.k8s.io as client-go does it: who holds it has renewed
 * it lately by this process' own monotonic clock, since clocks of replicas differ.
 */
export class Lease {
  readonly #api: KubernetesApi;
  readonly #claim: LeaseClaim;
  readonly #events: LeaseEvents;
  readonly #place: Resource<StoredLease>;
  readonly #queue = new WorkQueue(() => (this.#attempt = this.#try()));
  #expiry: NodeJS.Timeout | undefined;
  /** The attempt under way; it never rejects. */
  #attempt = Promise.resolve(0);
  #stopped = false;
  /** `onStartedLeading` was called, and `onStoppedLeading` has not been since. */
  #isLeading = false;
  /** Before the request that last renewed it; null: it is another's. */
  #renewedAt: number | null = null;
  /** As it was written last by this process. */
  #written: StoredLease | null = null;
  /** The version of the Lease that was last seen, and when it was first seen. */
  #seen: { readonly version: string; readonly at: number } | null = null;

  constructor(api: KubernetesApi, claim: LeaseClaim, events: LeaseEvents) {
    this.#api = api;
    this.#claim = claim;
    this.#events = events;
    this.#place = leasesIn(claim.namespace);
  }

  /**
   * Whether this replica holds it, by the clock and not by a timer: a process that was suspended must not write
   * before it looks.
   */
  get held(): boolean {
    return this.#renewedAt !== null && performance.now() - this.#renewedAt < RENEW_DEADLINE_MS;
  }

  start(): void {
    this.#queue.changed(this.#claim.name);
  }

  /** Gives the Lease back, so that another replica need not wait until it runs out; never rejects. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#queue.clear();
    await this.#attempt;
    const held = this.held;
    this.#lose();
    if (held) await this.#release();
  }

  /** Gives the milliseconds until the next attempt. */
  async #try(): Promise<number> {
    await this.#getOrRenew().catch((error: unknown) => this.#failed(error));
    // Who waits is jittered as client-go does it, so that replicas don't ask in step.
    return this.#renewedAt === null ? RETRY_MS * (1 + 0.2 * Math.random()) : RETRY_MS;
  }

  #failed(error: unknown): void {
    const failure = reportable(error, 'the Lease could not be used');
    // Another replica was quicker.
    const lost = failure.code === 'conflict' || failure.code === 'exists';
    if (!lost && !this.#stopped) this.#events.onFailed(failure);
  }

  async #getOrRenew(): Promise<void> {
    const { namespace, name, identity } = this.#claim;
    const startedAt = performance.now();
    const object = await this.#api.get(this.#place, name, this.#withinMs());
    const before = object?.spec ?? {};
    const isOwn = before.holderIdentity === identity;
    if (object !== null && !isOwn && !this.#isFree(object, before)) {
      this.#lose();
      return;
    }
    const spec = renewed(before, identity);
    const withinMs = this.#withinMs();
    if (object === null) {
      const type = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' };
      const made = {
        ...type,
        metadata: { namespace, name },
        spec: { ...spec, leaseTransitions: 0 },
      };
      this.#written = await this.#api.create(this.#place, made, withinMs);
    } else {
      this.#written = await this.#api.replace(this.#place, withSpec(object, spec), { withinMs });
    }
    this.#renewed(startedAt);
  }

  /** Tells whether it has no holder, or one that has not renewed it in time. */
  #isFree({ metadata }: StoredLease, spec: LeaseSpec): boolean {
    if (!spec.holderIdentity) return true;
    const now = performance.now();
    if (this.#seen?.version !== metadata.resourceVersion) {
      this.#seen = { version: metadata.resourceVersion, at: now };
    }
    const seconds = spec.leaseDurationSeconds ?? 0;
    const durationMs = seconds > 0 ? seconds * 1_000 : DURATION_MS;
    return now - this.#seen.at >= durationMs;
  }

  /** An attempt must not outlast what is left of the Lease. */
  #withinMs(): number {
    if (this.#renewedAt === null) return RENEW_DEADLINE_MS / 2;
    const left = this.#renewedAt + RENEW_DEADLINE_MS - performance.now();
    return Math.max(0, Math.min(RENEW_DEADLINE_MS / 2, left));
  }

  #renewed(startedAt: number): void {
    this.#renewedAt = startedAt;
    clearTimeout(this.#expiry);
    const leftMs = startedAt + RENEW_DEADLINE_MS - performance.now();
    this.#expiry = setTimeout(() => this.#lose(), Math.max(0, leftMs));
    this.#expiry.unref();
    if (this.#isLeading || this.#stopped) return;
    this.#isLeading = true;
    this.#events.onStartedLeading();
  }

  #lose(): void {
    clearTimeout(this.#expiry);
    this.#renewedAt = null;
    if (!this.#isLeading) return;
    this.#isLeading = false;
    this.#events.onStoppedLeading();
  }

  async #release(): Promise<void> {
    if (this.#written === null) return;
    const nobody = { holderIdentity: '', leaseDurationSeconds: 1, renewTime: microTime() };
    const released = withSpec(this.#written, nobody);
    // If it can't be given back it runs out by itself.
    await this.#api.replace(this.#place, released, { withinMs: RETRY_MS }).catch(() => undefined);
  }
}

/** Gives the spec as this holder has it from now on. */
function renewed({ holderIdentity, acquireTime, leaseTransitions }: LeaseSpec, identity: string) {
  const now = microTime();
  const isOwn = holderIdentity === identity;
  return {
    holderIdentity: identity,
    leaseDurationSeconds: DURATION_MS / 1_000,
    acquireTime: isOwn && acquireTime ? acquireTime : now,
    renewTime: now,
    leaseTransitions: (leaseTransitions ?? 0) + (isOwn ? 0 : 1),
  };
}

function withSpec(object: StoredLease, spec: LeaseSpec): StoredLease {
  return { ...object, spec: { ...object.spec, ...spec } };
}

/** metav1.MicroTime wants six digits. */
function microTime(): string {
  return new Date().toISOString().replace('Z', '000Z');
}
