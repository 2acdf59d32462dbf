import assert from 'node:assert/strict';
import type { X509Certificate } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ApiError, type KubernetesApi } from '../../../src/kubernetes/api/api.ts';
import {
  parseCertificates,
  CONFIGURATION,
  DAY_MS,
  isValidFor,
  OURS,
  PLACE,
  type Replica,
  SECRET,
  secret,
  SETTLE_MS,
  SimulatedControlPlane,
} from './simulated-control-plane.ts';
import { countCases } from '../../fuzz/random.ts';

/** Callers may be this far behind the webhook configuration. */
const LAG_MS = SETTLE_MS - 1;
const REPLICAS = 3;

type Fault = 'none' | 'unreachable' | 'loses its answer';

/** Holds a replica before each call to the API server until the test lets it proceed. */
class SteppedApi implements KubernetesApi {
  /** Resolves once the replica is about to make a call, or has finished reconciling. */
  arrived: Promise<void> = Promise.resolve();
  readonly #api: KubernetesApi;
  #arrive: () => void = () => undefined;
  #release: ((fault: Fault) => void) | null = null;

  constructor(api: KubernetesApi) {
    this.#api = api;
  }

  /** To be followed by waiting for `arrived`. */
  begin(): void {
    this.arrived = new Promise((resolve) => (this.#arrive = resolve));
  }

  end(): void {
    this.#arrive();
  }

  proceed(fault: Fault): void {
    const release = this.#release;
    this.#release = null;
    this.begin();
    release?.(fault);
  }

  readonly get: KubernetesApi['get'] = (...args) => this.#step(() => this.#api.get(...args));
  readonly list: KubernetesApi['list'] = (...args) => this.#step(() => this.#api.list(...args));
  readonly create: KubernetesApi['create'] = (...args) => this.#step(() => this.#api.create(...args));
  readonly replace: KubernetesApi['replace'] = (...args) => this.#step(() => this.#api.replace(...args));
  readonly patch: KubernetesApi['patch'] = (...args) => this.#step(() => this.#api.patch(...args));

  delete(): Promise<void> {
    throw new Error('nothing is deleted');
  }

  watch(): { stop(): void } {
    throw new Error('nothing is watched');
  }

  close(): void {}

  async #step<T>(call: () => Promise<T>): Promise<T> {
    const fault = await new Promise<Fault>((resolve) => {
      this.#release = resolve;
      this.#arrive();
    });
    if (fault === 'unreachable') throw new ApiError('unreachable', 'nobody there');
    const answer = await call();
    if (fault === 'loses its answer') throw new ApiError('timeout', 'no answer');
    return answer;
  }
}

class SteppedReplica {
  readonly replica: Replica;
  readonly #api: SteppedApi;
  #looking = false;

  constructor(controlPlane: SimulatedControlPlane) {
    this.#api = new SteppedApi(controlPlane.api);
    this.replica = controlPlane.addReplica({ api: this.#api });
  }

  /** Runs up to the next call, or makes the call that is waiting. */
  async step(fault: Fault): Promise<void> {
    if (this.#looking) this.#api.proceed(fault);
    else this.#begin();
    await this.#api.arrived;
  }

  async finish(): Promise<void> {
    while (this.#looking) await this.step('none');
  }

  async #reconcile(): Promise<void> {
    this.#looking = true;
    try {
      await this.replica.reconcile();
    } finally {
      this.#looking = false;
      this.#api.end();
    }
  }

  #begin(): void {
    this.#api.begin();
    void this.#reconcile();
  }
}

/** What the webhooks' callers may trust: all that was in force lately. */
class Callers {
  readonly #controlPlane: SimulatedControlPlane;
  /** What is trusted once stays so until it expires, which no leaf does before its authority. */
  readonly #trusted = new Set<string>();
  readonly #history: { readonly bundle: string; untilMs: number }[] = [];

  constructor(controlPlane: SimulatedControlPlane) {
    this.#controlPlane = controlPlane;
  }

  #check(leaf: X509Certificate, bundle: string, nowMs: number): void {
    const pair = `${leaf.fingerprint256} ${bundle}`;
    if (this.#trusted.has(pair)) return;
    assert.ok(isValidFor(leaf, bundle, nowMs), 'callers do not trust what is served');
    this.#trusted.add(pair);
  }

  observe(): void {
    const [bundle = ''] = this.#controlPlane.bundles;
    const last = this.#history.at(-1);
    if (last !== undefined) last.untilMs = this.#controlPlane.nowMs;
    // Whom callers trusted before somebody wiped it, nobody who starts afterwards can know.
    if (bundle.trim() === '') this.#history.length = 0;
    if (last?.bundle !== bundle) this.#history.push({ bundle, untilMs: this.#controlPlane.nowMs });
  }

  /** A caBundle that is empty or has only expired CAs puts no demand on the replicas. */
  expectToTrust(replicas: readonly Replica[]): void {
    const { nowMs } = this.#controlPlane;
    const lately = this.#history.filter(
      ({ bundle, untilMs }) => untilMs >= nowMs - LAG_MS && trustsAnybody(bundle, nowMs),
    );
    for (const { serves } of replicas) {
      // Who did not look for a month has an expired certificate; that is not the matter here.
      if (serves === null || serves.validToDate.getTime() < nowMs) continue;
      for (const { bundle } of lately) {
        this.#check(serves, bundle, nowMs);
      }
    }
  }
}

function trustsAnybody(bundle: string, nowMs: number): boolean {
  return parseCertificates(bundle).some(({ validToDate }) => validToDate.getTime() >= nowMs);
}

const which = fc.nat({ max: REPLICAS - 1 });
const event = fc.oneof(
  { weight: 40, arbitrary: fc.record({ kind: fc.constant('step' as const), which }) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('fault' as const),
      which,
      fault: fc.constantFrom<Fault>('unreachable', 'loses its answer'),
    }),
  },
  { weight: 12, arbitrary: fc.record({ kind: fc.constant('look' as const), which }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('restart' as const), which }) },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant('time' as const),
      ms: fc.constantFrom(1_000, 5_000, SETTLE_MS, 60_000, 5_000, SETTLE_MS),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('time' as const),
      ms: fc.constantFrom(31 * DAY_MS, 61 * DAY_MS, 7 * 365 * DAY_MS),
    }),
  },
);
const lossOfSecret = fc.record({
  kind: fc.constantFrom<Interference>('remove ca.key', 'delete the Secret', 'empty the Secret'),
});
const lossOfTrust = fc.record({
  kind: fc.constantFrom<Interference>('remove ca.key', 'wipe the caBundle', 'apply the configuration anew'),
});

type Interference =
  | 'remove ca.key'
  | 'delete the Secret'
  | 'empty the Secret'
  | 'wipe the caBundle'
  | 'apply the configuration anew';
type Event = (typeof event extends fc.Arbitrary<infer T> ? T : never) | { readonly kind: Interference };

class Play {
  readonly controlPlane = new SimulatedControlPlane(OURS);
  readonly callers = new Callers(this.controlPlane);
  readonly replicas = Array.from({ length: REPLICAS }, () => new SteppedReplica(this.controlPlane));

  async play(happened: Event): Promise<void> {
    this.callers.observe();
    await this.#apply(happened);
    this.callers.observe();
    this.callers.expectToTrust(this.replicas.map(({ replica }) => replica));
  }

  /** Checks that without further interference everything converges. */
  async settle(): Promise<void> {
    if (this.controlPlane.api.find(CONFIGURATION, PLACE.configuration) === null) this.controlPlane.api.put(OURS);
    for (const stepped of this.replicas) await stepped.finish();
    for (let time = 0; time < 45; time += 1) {
      for (const stepped of this.replicas) {
        await stepped.step('none');
        await stepped.finish();
        this.callers.observe();
        this.callers.expectToTrust(this.replicas.map(({ replica }) => replica));
      }
      this.controlPlane.nowMs += SETTLE_MS;
    }
    const { 'ca.crt': ca = '', 'tls.crt': leaf = '' } = this.controlPlane.stored;
    // One that was put back may have them in another order.
    assert.deepEqual(this.controlPlane.bundles.map(listFingerprints), [listFingerprints(ca)]);
    assert.ok(isValidFor(parseCertificates(leaf)[0] ?? fail(), ca, this.controlPlane.nowMs));
    for (const { replica } of this.replicas) assert.equal(replica.served.at(-1)?.cert, leaf);
  }

  async #apply(happened: Event): Promise<void> {
    const { controlPlane } = this;
    switch (happened.kind) {
      case 'step':
        return this.#getReplica(happened.which).step('none');
      case 'fault':
        return this.#getReplica(happened.which).step(happened.fault);
      case 'look': {
        const stepped = this.#getReplica(happened.which);
        await stepped.step('none');
        return stepped.finish();
      }
      case 'restart':
        this.replicas[happened.which] = new SteppedReplica(controlPlane);
        return;
      case 'time':
        controlPlane.nowMs += happened.ms;
        return;
      default:
        return interfere(controlPlane, happened.kind);
    }
  }

  #getReplica(index: number): SteppedReplica {
    return this.replicas[index] ?? fail();
  }
}

/** What others do to the objects. */
function interfere(controlPlane: SimulatedControlPlane, what: Interference): void {
  // Before the first start is over there is nothing to lose.
  if (controlPlane.bundles.every((bundle) => bundle.trim() === '')) return;
  const isThere = controlPlane.api.find(SECRET, PLACE.secret) !== null;
  switch (what) {
    case 'remove ca.key': {
      if (!isThere) return;
      const { 'ca.key': _key, ...others } = controlPlane.stored;
      controlPlane.api.put({ ...secret(others), metadata: getMetadata(controlPlane) });
      return;
    }
    case 'delete the Secret':
      if (isThere) controlPlane.api.remove(SECRET, PLACE.secret);
      return;
    case 'empty the Secret':
      if (isThere) controlPlane.api.put(secret({}));
      return;
    case 'wipe the caBundle':
      controlPlane.putBundles('');
      return;
    case 'apply the configuration anew':
      controlPlane.api.put(OURS);
  }
}

function listFingerprints(pem: string): readonly string[] {
  return parseCertificates(pem)
    .map(({ fingerprint256 }) => fingerprint256)
    .sort();
}

function getMetadata(controlPlane: SimulatedControlPlane) {
  const { name, namespace = '', labels = {}, annotations = {} } = controlPlane.api.at(SECRET, PLACE.secret).metadata;
  return { name, namespace, labels, annotations };
}

function fail(): never {
  throw new Error('there is none');
}

/** Found by the fuzzer: no replica ran for fourteen years, and the CA that callers trust has expired. */
const AFTER_YEARS: readonly Event[] = [
  { kind: 'look', which: 1 },
  { kind: 'time', ms: 14 * 365 * DAY_MS },
  { kind: 'delete the Secret' },
  { kind: 'step', which: 0 },
  { kind: 'step', which: 0 },
  { kind: 'step', which: 0 },
  { kind: 'look', which: 0 },
];

describe('replicas that stop, fail and race between any two API server calls', () => {
  // Not both at once: then nothing would tell of a replica that serves.
  test.each([
    ['the Secret', lossOfSecret],
    ['the caBundle', lossOfTrust],
  ])('serve only trusted certificates and converge on one, even if %s is removed', async (_, loss) => {
    const events = fc.array(fc.oneof({ weight: 20, arbitrary: event }, { weight: 1, arbitrary: loss }), {
      minLength: 20,
      maxLength: 80,
    });
    await expect(
      fc.assert(
        fc.asyncProperty(events, async (happening) => {
          const play = new Play();
          for (const happened of happening) await play.play(happened);
          await play.settle();
        }),
        { numRuns: countCases(40), examples: [[[...AFTER_YEARS]]] },
      ),
    ).resolves.toBeUndefined();
  });
});
