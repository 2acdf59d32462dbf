import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import { reviewPodRequest } from '../../../src/webhook/admission/review.ts';
import { getQuorumSize } from '../../../src/decision/cluster-view.ts';
import type { EtcdCluster, MemberEndpoint } from '../../../src/etcd/types.ts';
import type { KubernetesApi } from '../../../src/kubernetes/api/api.ts';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import type { GuardLookup } from '../../../src/webhook/admission/guard-source.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  type PodOptions,
  getIp,
  podObject,
  statusWith,
} from '../../fakes/kubernetes-objects.ts';
import { Interleaving, moves, type Moves } from '../../fakes/interleaving.ts';
import { eviction } from '../../fakes/requests.ts';
import { reviewClaim } from '../../claims/reviewing.ts';
import { buildDeletion } from './reviewing.ts';
import { countCases } from '../../fuzz/random.ts';

const TIMEOUT_MS = 1_000;
const RUNS = countCases(200);
/** How long the API server works on a request that was allowed; the guard reckons with 60 s. */
const REQUEST_MS = 40_000;
const monotonicMs = (): number => performance.now();

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Review {
  readonly kind: 'delete' | 'evict' | 'claim';
  readonly member: number;
  readonly replica: number;
  /** When it begins, and how long the API server takes to carry it out once it is allowed. */
  readonly startMs: number;
  readonly goMs: number;
}

type Action =
  | Review
  | Moves
  /** Ends a replica in the midst of whatever it does; another takes its place. */
  | { readonly kind: 'crash'; readonly replica: number }
  /** Somebody else writes the guard's status. */
  | { readonly kind: 'status' }
  /** One request to the API server is carried out, and its answer is lost. */
  | { readonly kind: 'lose' }
  /** The API server's cache stays as it is now. */
  | { readonly kind: 'stall' }
  | { readonly kind: 'pass'; readonly ms: number };

/** One process of the guard: after a crash nothing that it began goes on. */
class Replica {
  readonly source: KubernetesSource;
  readonly skewMs: number;
  readonly crashed: Promise<'crashed'>;
  readonly crash: () => void;
  readonly #api: KubernetesApi;
  readonly #etcd: EtcdCluster;
  #dead = false;

  constructor(
    api: KubernetesApi,
    etcd: EtcdCluster,
    { skewMs, readBy }: { readonly skewMs: number; readonly readBy: GuardLookup },
  ) {
    const { promise, resolve } = Promise.withResolvers<'crashed'>();
    this.skewMs = skewMs;
    this.crashed = promise;
    this.crash = () => {
      this.#dead = true;
      resolve('crashed');
    };
    this.#api = this.#makeCrashable(api);
    this.#etcd = this.#makeCrashable(etcd);
    // The watch never moves. That of a replica whose clock is ahead makes it list, beside one that reads by name.
    const watched = { selector: null, podNames: ['etcd-0', 'etcd-1'], mayBeSuperseded: skewMs > 0 };
    this.source = new KubernetesSource(this.createReader(), readBy, () => [watched]);
  }

  readonly nowMs = (): number => Date.now() + this.skewMs;

  /** Returns a reader that reaches all members but that of `silentPod`. */
  createReader(silentPod?: string): ClusterReader {
    const hide = (all: readonly MemberEndpoint[]) =>
      all.map((one) => (one.pod === silentPod ? { ...one, address: null } : one));
    const etcd: EtcdCluster = {
      ask: (endpoints, ms) => this.#etcd.ask(hide(endpoints), ms),
      prove: (endpoints, ms) => this.#etcd.prove(hide(endpoints), ms),
      moveLeader: (...args) => this.#etcd.moveLeader(...args),
      close: () => undefined,
    };
    return new ClusterReader({ api: this.#api, connect: () => etcd, nowMs: this.nowMs, onView: () => undefined });
  }

  /** After a crash, requests that were sent still arrive, but no response is handled and nothing more is sent. */
  #makeCrashable<T extends object>(port: T): T {
    return new Proxy(port, {
      get: (target, name) => {
        const method: unknown = Reflect.get(target, name);
        if (typeof method !== 'function') return method;
        return async (...args: unknown[]): Promise<unknown> => {
          if (this.#dead) return waitForever();
          try {
            return await Reflect.apply(method, target, args);
          } finally {
            if (this.#dead) await waitForever();
          }
        };
      },
    });
  }
}

/** A cluster, an API server, its controller and kubelets, and two replicas of the guard. */
class SimulatedCluster {
  readonly etcd: FakeEtcd;
  readonly api: FakeKubernetes;
  readonly #replicas: Replica[];
  readonly #steps: Interleaving;
  readonly #pods: readonly string[];
  /** Uids of pods that were let go and may be deleted at any moment. */
  readonly #going = new Map<string, number>();
  /** Pods whose PVCs were let go, and until when that counts. */
  readonly #losingData = new Map<string, number>();
  readonly #readBy: GuardLookup;
  #incarnation = 0;
  #losing = 0;

  constructor(size: number, scheduler: fc.Scheduler, skewMs: number, named = false) {
    this.#steps = new Interleaving(scheduler);
    this.#pods = Array.from({ length: size }, (_, index) => `etcd-${index}`);
    this.etcd = new FakeEtcd(this.#pods);
    this.etcd.hold = (call, at) => this.#steps.step(`${call} ${at}`);
    this.api = new FakeKubernetes(
      guardObject({ status: { leader: 'etcd-0', ...statusWith(this.#pods) } }),
      ...this.#pods.flatMap((pod) => [buildPod(pod), claimObject(`data-${pod}`, { labels: { app: 'etcd' } })]),
    );
    this.api.hold = ({ verb, plural }, at) => this.#steps.step(`${verb} ${plural} ${at}`);
    this.api.fault = ({ verb }) => {
      if (verb !== 'replace' || this.#losing === 0) return null;
      this.#losing -= 1;
      return 'loses its answer';
    };
    this.#readBy = named ? 'name' : 'list';
    this.#replicas = [0, skewMs].map((skew) => this.#createReplica(skew));
  }

  /** Returns all that went wrong. */
  run(actions: readonly Action[]): Promise<readonly string[]> {
    return this.#steps.run(actions, (action) => this.#act(action));
  }

  async #act(action: Action): Promise<void> {
    switch (action.kind) {
      case 'delete':
      case 'evict':
        return this.#review(action);
      case 'claim':
        return this.#reviewClaim(action);
      case 'stall':
        return this.api.stallCache();
      case 'moves':
        this.etcd.whenMoved = action.whenMoved;
        return;
      case 'crash':
        return this.#crash(action.replica);
      case 'status':
        this.api.change('EtcdGuard', 'etcd', (guard) => ({
          ...guard,
          status: { ...Object(guard['status']), leader: this.etcd.leader ?? '' },
        }));
        return;
      case 'lose':
        this.#losing += 1;
        return;
      case 'pass':
        await vi.advanceTimersByTimeAsync(action.ms);
    }
  }

  #createReplica(skewMs: number): Replica {
    return new Replica(this.api, this.etcd, { skewMs, readBy: this.#readBy });
  }

  #getPodAt(index: number): string {
    return `etcd-${index % this.#pods.length}`;
  }

  #crash(index: number): void {
    const old = this.#replicas[index];
    if (old === undefined) return;
    this.#steps.log(`replica ${index} crashes`);
    old.crash();
    this.#replicas[index] = this.#createReplica(old.skewMs);
  }

  async #review({ kind, member, replica: index, startMs, goMs }: Review): Promise<void> {
    await sleep(startMs);
    const pod = this.#getPodAt(member);
    const object = this.api.find('Pod', pod);
    const replica = this.#replicas[index];
    if (object === null || replica === undefined) return;
    const { uid } = object.metadata;
    const request = kind === 'delete' ? buildDeletion(object) : eviction(pod);
    const deadline = createDeadline(TIMEOUT_MS, monotonicMs(), monotonicMs);
    const context = { guards: replica.source, nowMs: replica.nowMs };
    const judged = Promise.resolve(reviewPodRequest(request, context, deadline)).catch(() => null);
    const result = await Promise.race([judged, replica.crashed]);
    if (result === null || result === 'crashed') return;
    const { verdict } = result;
    this.#steps.log(`${kind} ${pod} at ${index}: ${verdict.kind} ${verdict.reason}`);
    if (verdict.kind === 'allow' && verdict.reason !== 'AlreadyGoing') await this.#removePod(pod, uid, goMs);
  }

  /** The PVC's member is silent for this review alone, so only the ledger tells the others not to count on it. */
  async #reviewClaim({ member, replica: index, startMs, goMs }: Review): Promise<void> {
    await sleep(startMs);
    const pod = this.#getPodAt(member);
    const replica = this.#replicas[index];
    if (replica === undefined) return;
    const oldObject = this.api.at('PersistentVolumeClaim', `data-${pod}`);
    const judged = reviewClaim(replica.createReader(pod), { oldObject }, TIMEOUT_MS);
    const outcome = await Promise.race([judged, replica.crashed]);
    this.#steps.log(`PVC of ${pod} at ${index}: ${outcome}`);
    if (outcome !== 'allowed' || this.#losingData.get(pod) === Infinity) return;
    const untilMs = Date.now() + REQUEST_MS;
    this.#losingData.set(pod, untilMs);
    this.#check();
    await sleep(goMs);
    await this.#steps.step(`delete the PVC of ${pod}`);
    if (Date.now() > untilMs) return;
    this.#losingData.set(pod, Infinity);
    this.api.put(claimObject(`data-${pod}`, { terminating: true }));
  }

  /** The API server deletes the pod that it showed, unless something behind the webhook takes too long. */
  async #removePod(pod: string, uid: string, goMs: number): Promise<void> {
    if (!this.#isThere(pod, uid)) return;
    const untilMs = Date.now() + REQUEST_MS;
    this.#going.set(uid, untilMs);
    this.#check();
    await sleep(goMs);
    await this.#steps.step(`delete ${pod}`);
    if (Date.now() > untilMs || !this.#isThere(pod, uid)) return;
    // A pod is terminating before its process ends, and a new one of its name begins without an IP.
    this.api.put(buildPod(pod, { uid, terminating: true }));
    await this.#steps.step(`stop ${pod}`);
    this.etcd.stop(pod);
    this.#steps.log(`${pod} is down`);
    await this.#steps.step(`recreate ${pod}`);
    this.#incarnation += 1;
    const next = `${pod}-${this.#incarnation}`;
    this.api.put(buildPod(pod, { uid: next, ip: null }));
    await this.#steps.step(`start ${pod}`);
    this.etcd.start(pod);
    this.api.put(buildPod(pod, { uid: next, ip: getIp(pod) }));
    this.#steps.log(`${pod} is back`);
  }

  #isThere(pod: string, uid: string): boolean {
    const { metadata } = this.api.at('Pod', pod);
    return metadata.uid === uid && metadata.deletionTimestamp === undefined;
  }

  /** Whose members are down, are stopping, or may be deleted at any moment. */
  #listGone(): ReadonlySet<string> {
    const gone = this.#pods.filter((pod) => {
      const { metadata } = this.api.at('Pod', pod);
      if (metadata.deletionTimestamp !== undefined || !this.etcd.member(pod).running) return true;
      return (this.#going.get(metadata.uid) ?? 0) >= Date.now();
    });
    return new Set(gone);
  }

  #check(): void {
    const gone = this.#listGone();
    const remaining = this.#pods.filter((pod) => !gone.has(pod) && (this.#losingData.get(pod) ?? 0) < Date.now());
    if (remaining.length < getQuorumSize(this.#pods.length)) this.#steps.recordFault('too many go');
    if (gone.has(this.etcd.leader ?? '')) this.#steps.recordFault('the leader goes');
    const candidates = this.#listCandidates();
    const lost = this.etcd.members.filter(({ id, pod }) => candidates.has(id) && gone.has(pod));
    if (lost.length > 0) this.#steps.recordFault('a candidate goes');
  }

  /** Of hand-offs whose entry lives by any replica's clock. */
  #listCandidates(): ReadonlySet<string> {
    const ledger = parseGuard(this.api.at('EtcdGuard', 'etcd')).guard?.ledger ?? {};
    const living = Object.entries(ledger).filter(
      ([uid, { pod, time }]) => this.#isThere(pod, uid) && Date.now() - Date.parse(time) < 100_000,
    );
    return new Set(living.flatMap(([, { handOffTo }]) => handOffTo ?? []));
  }
}

function buildPod(name: string, options: PodOptions = {}) {
  return podObject(name, { ...options, spec: claimingSpec(name) });
}

function sleep(ms: number): Promise<void> | void {
  return ms === 0 ? undefined : new Promise((resolve) => void setTimeout(resolve, ms));
}

function waitForever(): Promise<never> {
  return new Promise(() => undefined);
}

const replica = fc.nat({ max: 1 });
const anyMember = fc.oneof({ arbitrary: fc.nat({ max: 2 }), weight: 2 }, fc.nat({ max: 4 }));
const buildReview = (member: fc.Arbitrary<number>, ...kinds: Review['kind'][]): fc.Arbitrary<Review> =>
  fc.record({
    kind: fc.constantFrom(...kinds),
    member,
    replica,
    startMs: fc.constantFrom(0, 0, 100, 400, 1_100),
    goMs: fc.constantFrom(0, 0, 500, 2_000),
  });
const reviews: fc.Arbitrary<Action> = buildReview(anyMember, 'delete', 'evict', 'claim');
const disturbances: readonly fc.Arbitrary<Action>[] = [
  moves,
  fc.record({ kind: fc.constant('crash'), replica }),
  fc.record({ kind: fc.constant('status') }),
  fc.record({ kind: fc.constant('lose') }),
  fc.record({ kind: fc.constant('stall') }),
  fc.record({ kind: fc.constant('pass'), ms: fc.constantFrom(50, 700, 15_000, 45_000) }),
];
const script = fc.array(fc.oneof({ arbitrary: reviews, weight: 7 }, ...disturbances), {
  minLength: 2,
  maxLength: 16,
  size: 'max',
});
/** The leader asked for again and again, by both replicas, while its hand-off goes wrong. */
const contested: fc.Arbitrary<Action[]> = fc.array(
  fc.oneof({ arbitrary: buildReview(fc.constant(0), 'delete', 'evict'), weight: 3 }, { arbitrary: reviews, weight: 2 }),
  { minLength: 3, maxLength: 10, size: 'max' },
);
const sizes = fc.constantFrom(3, 3, 5);
const skews = fc.constantFrom(0, -10_000, 10_000);

describe('two replicas, in any order of their steps', { timeout: 120_000 }, () => {
  test.each([
    ['list EtcdGuards and pods', false],
    ['read by name, from a cache that may lag', true],
  ])(
    'never allow deleting the leader, its successor, or more pods and PVCs than the quorum can spare, when they %s',
    async (_, named) => {
      await fc.assert(
        fc.asyncProperty(fc.scheduler(), sizes, skews, script, async (scheduler, size, skew, given) => {
          expect(await new SimulatedCluster(size, scheduler, skew, named).run(given)).toEqual([]);
        }),
        { numRuns: RUNS },
      );
    },
  );

  test('stay safe when a hand-off moves leadership and its answer is lost', async () => {
    await fc.assert(
      fc.asyncProperty(fc.scheduler(), skews, contested, async (scheduler, skew, given) => {
        const simulated = new SimulatedCluster(3, scheduler, skew, true);
        simulated.etcd.whenMoved = 'losesItsAnswer';
        expect(await simulated.run(given)).toEqual([]);
      }),
      { numRuns: RUNS },
    );
  });
});
