import type { Lease as LeaseObject } from '../../objects/kinds.ts';
import { WorkQueue } from '../../concurrency/work-queue.ts';
import { toApiError, type ApiError, type KubernetesApi, type Resource, type Stored } from './api.ts';
import { leasesIn } from './resources.ts';

// client-go's leader election times, which Kubernetes' own components use.
/** How long a Lease stays valid for other replicas after its last renewal. */
const DURATION_MS = 15_000;
/**
 * How long the holder keeps leading without a renewal. Shorter than `DURATION_MS`, so that the holder stops before
 * another replica can take over.
 */
const RENEW_DEADLINE_MS = 10_000;
/** The interval between attempts to acquire or renew the Lease. */
const RETRY_MS = 2_000;

export interface LeaseConfig {
  readonly namespace: string;
  readonly name: string;
  /** Must be unique to the process, or two processes would both consider the Lease theirs. */
  readonly identity: string;
}

/** The callbacks of leader election. `onStartedLeading` and `onStoppedLeading` alternate. */
interface LeaseEvents {
  readonly onStartedLeading: () => void;
  readonly onStoppedLeading: () => void;
  /** Called when an attempt fails. It will be retried. */
  readonly onFailed: (error: ApiError) => void;
}

type StoredLease = Stored<LeaseObject>;
type LeaseSpec = NonNullable<LeaseObject['spec']>;

/**
 * Leader election on a coordination.k8s.io Lease, as in client-go. Expiry is measured on this process's monotonic
 * clock, because the clocks of replicas differ.
 */
export class Lease {
  readonly #api: KubernetesApi;
  readonly #config: LeaseConfig;
  readonly #events: LeaseEvents;
  readonly #resource: Resource<StoredLease>;
  /** Serves as the retry loop: the queue has a single key, and runs one attempt at a time. */
  readonly #queue = new WorkQueue(() => (this.#attempt = this.#runAttempt()));
  #expiryTimer: NodeJS.Timeout | undefined;
  /** The attempt in progress. It never rejects. */
  #attempt = Promise.resolve(0);
  #stopped = false;
  /** True between `onStartedLeading` and `onStoppedLeading`. */
  #isLeading = false;
  /** When the last successful renewal started, or null if this process does not hold the Lease. */
  #renewedAt: number | null = null;
  /** The Lease as this process last wrote it. */
  #lastWritten: StoredLease | null = null;
  /** The latest resourceVersion of the Lease, and when this process first saw it. */
  #lastObserved: { readonly version: string; readonly at: number } | null = null;

  constructor(api: KubernetesApi, config: LeaseConfig, events: LeaseEvents) {
    this.#api = api;
    this.#config = config;
    this.#events = events;
    this.#resource = leasesIn(config.namespace);
  }

  /**
   * True if this replica holds the Lease. Checks the clock instead of relying on a timer, so that a process that
   * was suspended does not write after the Lease has expired.
   */
  get isHeld(): boolean {
    return this.#renewedAt !== null && performance.now() - this.#renewedAt < RENEW_DEADLINE_MS;
  }

  start(): void {
    this.#queue.markChanged(this.#config.name);
  }

  /** Releases the Lease, so that another replica need not wait for it to expire. Never rejects. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#queue.clear();
    await this.#attempt;
    const held = this.isHeld;
    this.#stopLeading();
    if (held) await this.#release();
  }

  /** Makes one attempt, and returns the delay before the next in milliseconds. */
  async #runAttempt(): Promise<number> {
    await this.#acquireOrRenew().catch((error: unknown) => this.#reportFailure(error));
    // Candidates add jitter, as in client-go, so that replicas don't retry in step.
    return this.#renewedAt === null ? RETRY_MS * (1 + 0.2 * Math.random()) : RETRY_MS;
  }

  #reportFailure(error: unknown): void {
    const failure = toApiError(error, 'the Lease could not be used');
    // These errors mean that another replica wrote the Lease first.
    const hasLostRace = failure.code === 'conflict' || failure.code === 'exists';
    if (!hasLostRace && !this.#stopped) this.#events.onFailed(failure);
  }

  async #acquireOrRenew(): Promise<void> {
    const { namespace, name, identity } = this.#config;
    const startedAt = performance.now();
    const object = await this.#api.get(this.#resource, name, this.#getTimeoutMs());
    const previousSpec = object?.spec ?? {};
    const isHolder = previousSpec.holderIdentity === identity;
    if (object !== null && !isHolder && !this.#isFree(object, previousSpec)) {
      this.#stopLeading();
      return;
    }
    const spec = buildRenewedSpec(previousSpec, identity);
    const timeoutMs = this.#getTimeoutMs();
    if (object === null) {
      const type = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' };
      const lease = {
        ...type,
        metadata: { namespace, name },
        spec: { ...spec, leaseTransitions: 0 },
      };
      this.#lastWritten = await this.#api.create(this.#resource, lease, timeoutMs);
    } else {
      this.#lastWritten = await this.#api.replace(this.#resource, withSpec(object, spec), {
        timeoutMs,
      });
    }
    this.#recordRenewal(startedAt);
  }

  /** True if the Lease has no holder or has expired. */
  #isFree({ metadata }: StoredLease, spec: LeaseSpec): boolean {
    if (!spec.holderIdentity) return true;
    const now = performance.now();
    if (this.#lastObserved?.version !== metadata.resourceVersion) {
      this.#lastObserved = { version: metadata.resourceVersion, at: now };
    }
    const seconds = spec.leaseDurationSeconds ?? 0;
    const durationMs = seconds > 0 ? seconds * 1_000 : DURATION_MS;
    return now - this.#lastObserved.at >= durationMs;
  }

  /** Returns a request timeout that does not extend past the renew deadline. */
  #getTimeoutMs(): number {
    if (this.#renewedAt === null) return RENEW_DEADLINE_MS / 2;
    const remainingMs = this.#renewedAt + RENEW_DEADLINE_MS - performance.now();
    return Math.max(0, Math.min(RENEW_DEADLINE_MS / 2, remainingMs));
  }

  #recordRenewal(startedAt: number): void {
    this.#renewedAt = startedAt;
    clearTimeout(this.#expiryTimer);
    const remainingMs = startedAt + RENEW_DEADLINE_MS - performance.now();
    this.#expiryTimer = setTimeout(() => this.#stopLeading(), Math.max(0, remainingMs));
    this.#expiryTimer.unref();
    if (this.#isLeading || this.#stopped) return;
    this.#isLeading = true;
    this.#events.onStartedLeading();
  }

  #stopLeading(): void {
    clearTimeout(this.#expiryTimer);
    this.#renewedAt = null;
    if (!this.#isLeading) return;
    this.#isLeading = false;
    this.#events.onStoppedLeading();
  }

  async #release(): Promise<void> {
    if (this.#lastWritten === null) return;
    const releasedSpec = {
      holderIdentity: '',
      leaseDurationSeconds: 1,
      renewTime: formatMicroTime(),
    };
    const released = withSpec(this.#lastWritten, releasedSpec);
    // If the release fails, the Lease expires by itself.
    await this.#api.replace(this.#resource, released, { timeoutMs: RETRY_MS }).catch(() => undefined);
  }
}

/** Returns the spec after this identity has acquired or renewed the Lease. */
function buildRenewedSpec({ holderIdentity, acquireTime, leaseTransitions }: LeaseSpec, identity: string) {
  const now = formatMicroTime();
  const isHolder = holderIdentity === identity;
  return {
    holderIdentity: identity,
    leaseDurationSeconds: DURATION_MS / 1_000,
    acquireTime: isHolder && acquireTime ? acquireTime : now,
    renewTime: now,
    leaseTransitions: (leaseTransitions ?? 0) + (isHolder ? 0 : 1),
  };
}

function withSpec(object: StoredLease, spec: LeaseSpec): StoredLease {
  return { ...object, spec: { ...object.spec, ...spec } };
}

/** Returns the current time as a metav1.MicroTime, which requires six fractional digits. */
function formatMicroTime(): string {
  return new Date().toISOString().replace('Z', '000Z');
}
