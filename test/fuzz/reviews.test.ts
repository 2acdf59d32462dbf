import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createPodReviewHandler } from '../../src/webhook/admission/pod-handler.ts';
import type { Reply } from '../../src/webhook/admission/response.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { loadedGuard, createSource } from '../fakes/guards.ts';
import { junk, mutate, type Json } from './mutate.ts';
import { countCases, FuzzError, assertThat, Random, report, getSeed, Tally } from './random.ts';
import { NEVER_BUSY } from '../fakes/flow-control.ts';

const CORPUS = join(import.meta.dirname, 'corpus/reviews');
const FIXTURES = join(import.meta.dirname, '../fixtures/reviews');
const CASES = countCases(20_000);
const AT_ONCE = 50;
const FRESH_EVERY = 500;
const NOW_MS = Date.parse('2026-05-06T07:08:09Z');

/** What is likely in a review, so that mutations contradict each other rather than make noise. */
const DICTIONARY: readonly Json[] = [
  'DELETE',
  'CREATE',
  'UPDATE',
  'CONNECT',
  'delete',
  'eviction',
  'status',
  'ephemeralcontainers',
  'pods',
  'services',
  'v1beta1',
  'admission.k8s.io/v1',
  'admission.k8s.io/v1beta1',
  'admission.k8s.io/v2',
  'AdmissionReview',
  'etcd-0',
  'etcd-1',
  'web-0',
  'default',
  'other',
  'oldObject',
  'object',
  'subResource',
  'operation',
  'resource',
  'deletionTimestamp',
  'annotations',
  'kubernetes.io/config.mirror',
  'etcd-guard.io/break-glass',
  'etcd-guard.io/break-glass-until',
  'system:serviceaccount:kube-system:statefulset-controller',
  { dryRun: ['All'] },
  { preconditions: { uid: 'another' } },
  { app: 'etcd' },
  { metadata: { name: 'etcd-0', namespace: 'default' } },
  { group: '', version: 'v1', resource: 'pods' },
  true,
  false,
  null,
];

/**
 * Two guards of clusters of two, which can spare nobody: whatever would take their pods has to be
 * refused. In the namespace `other` leadership is handed over first, for whom the policy names.
 */
function handler(): ReturnType<typeof createPodReviewHandler> {
  const two = ['etcd-0', 'etcd-1'];
  const etcd = new FakeEtcd(two);
  const selector = { matchLabels: { app: 'etcd' } };
  const source = createSource(
    etcd,
    loadedGuard({ pods: two, selector }),
    loadedGuard({ namespace: 'other', pods: two, policy: { leader: 'HandOff' } }),
  );
  return createPodReviewHandler({
    ...NEVER_BUSY,
    guards: source,
    metrics: new Metrics('0'),
    log: createLogger('debug', { write: (line) => void JSON.parse(line) }),
    recordEvent: () => undefined,
    nowMs: () => NOW_MS,
    monotonicMs: () => performance.now(),
  });
}

/** The expected response to a review, derived independently of the handler. */
type Expected =
  | { readonly status: 400 }
  | {
      readonly status: 200;
      readonly version: Json;
      readonly uid: string;
      readonly must: 'be allowed' | 'be unusable' | 'be refused' | 'be answered' | 'be judged';
    };

function getAt(value: Json | undefined, ...path: readonly string[]): Json | undefined {
  let found = value;
  for (const step of path) {
    if (typeof found !== 'object' || found === null || Array.isArray(found)) return undefined;
    found = Object.hasOwn(found, step) ? found[step] : undefined;
  }
  return found;
}

function isObject(value: Json | undefined): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isGiven(value: Json | undefined): value is string {
  return typeof value === 'string' && value !== '';
}

/** Left out, null and empty say the same. */
function isNone(value: Json | undefined): boolean {
  return value === undefined || value === null || value === '';
}

function predictResponse(review: Json): Expected {
  const [version, uid] = [getAt(review, 'apiVersion'), getAt(review, 'request', 'uid')];
  const kind = getAt(review, 'kind') ?? 'AdmissionReview';
  if (version !== 'admission.k8s.io/v1' || kind !== 'AdmissionReview' || !isGiven(uid)) return { status: 400 };
  return { status: 200, version, uid, must: predictForRequest(getAt(review, 'request')) };
}

function predictForRequest(request: Json | undefined): (Expected & { status: 200 })['must'] {
  if (!isAboutPods(getAt(request, 'resource'))) return 'be allowed';
  const [operation, sub] = [getAt(request, 'operation'), getAt(request, 'subResource')];
  if (operation === 'DELETE' && (sub ?? '') === '') return predictForDelete(request);
  if (operation === 'UPDATE') return predictForUpdate(request);
  return operation === 'CREATE' && sub === 'eviction' ? predictForEviction(request) : 'be allowed';
}

/** One that restarts etcd is judged as an eviction, and none does that without a change of containers. */
function predictForUpdate(request: Json | undefined): (Expected & { status: 200 })['must'] {
  const sub = getAt(request, 'subResource');
  if (typeof sub === 'string' && !['', 'resize'].includes(sub)) return 'be allowed';
  const [before, after] = ['oldObject', 'object'].map((side) =>
    JSON.stringify(['containers', 'initContainers'].map((list) => getAt(request, side, 'spec', list))),
  );
  const isChanged = before !== after && predictForEviction(request) !== 'be allowed';
  return isChanged ? 'be judged' : 'be allowed';
}

function isAboutPods(resource: Json | undefined): boolean {
  const version = getAt(resource, 'version') ?? 'v1';
  return getAt(resource, 'resource') === 'pods' && isNone(getAt(resource, 'group')) && version === 'v1';
}

function predictForEviction(request: Json | undefined): (Expected & { status: 200 })['must'] {
  const own = getAt(request, 'object', 'metadata');
  const [name, namespace] = ['name', 'namespace'].map((field) => {
    const said = getAt(request, field);
    return isGiven(said) ? said : getAt(own, field);
  });
  if (!isGiven(name) || !isGiven(namespace)) return 'be unusable';
  if (!isGuarded(namespace, name)) return 'be allowed';
  // The Eviction's precondition can't be stale: without an API nobody knows the pod's uid.
  return namespace === 'other' ? 'be answered' : 'be refused';
}

function isGuarded(namespace: string, name: string): boolean {
  return ['default', 'other'].includes(namespace) && ['etcd-0', 'etcd-1'].includes(name);
}

function predictForDelete(request: Json | undefined): (Expected & { status: 200 })['must'] {
  const metadata = getAt(request, 'oldObject', 'metadata');
  const name = getAt(metadata, 'name');
  const inPod = getAt(metadata, 'namespace');
  const namespace = isGiven(inPod) ? inPod : getAt(request, 'namespace');
  if (!isGiven(name) || !isGiven(namespace)) return 'be unusable';
  const selected = namespace === 'default' && getAt(metadata, 'labels', 'app') === 'etcd';
  if (!isGuarded(namespace, name) && !selected) return 'be allowed';
  if (isExempt(request, metadata)) return 'be allowed';
  // What is selected, but no member; what may be handed over.
  return isGuarded(namespace, name) && namespace === 'default' ? 'be refused' : 'be answered';
}

/**
 * Rows `terminating`, `not-running`, `stale-precondition` and `break-glass`, from the pod alone. etcd-0 and etcd-1
 * answer, so row `not-running` needs more than a phase.
 */
function isExempt(request: Json | undefined, metadata: Json | undefined): boolean {
  const notes = getAt(metadata, 'annotations');
  const spec = getAt(request, 'oldObject', 'spec');
  const wanted = getAt(request, 'options', 'preconditions', 'uid');
  const uid = getAt(metadata, 'uid');
  return (
    isGiven(getAt(metadata, 'deletionTimestamp')) ||
    typeof getAt(notes, 'kubernetes.io/config.mirror') === 'string' ||
    (isObject(spec) && isNone(getAt(spec, 'nodeName'))) ||
    (isGiven(wanted) && isGiven(uid) && wanted !== uid) ||
    isGlassBroken(notes)
  );
}

function isGlassBroken(notes: Json | undefined): boolean {
  const reason = getAt(notes, 'etcd-guard.io/break-glass');
  if (typeof reason !== 'string' || reason.trim() === '') return false;
  const until = getAt(notes, 'etcd-guard.io/break-glass-until');
  return typeof until !== 'string' || Date.parse(until) > NOW_MS;
}

/** Checks everything of the answer that docs promise, whatever was asked. */
function check(review: Json, { status, body }: Reply): string {
  const expected = predictResponse(review);
  // As it goes over the wire.
  const answer: Json = JSON.parse(JSON.stringify(body));
  assertThat(status === expected.status, `HTTP ${status} instead of ${expected.status}`);
  if (expected.status === 400) {
    assertThat(isGiven(getAt(answer, 'error')), 'no sentence says what is wrong');
    assertThat(listKeys(answer) === 'error', `${listKeys(answer)} beside the error`);
    return 'malformed';
  }
  const { uid, version } = expected;
  assertThat(listKeys(answer) === 'apiVersion,kind,response', `an answer with ${listKeys(answer)}`);
  assertThat(getAt(answer, 'apiVersion') === version, 'another version than was asked in');
  assertThat(getAt(answer, 'kind') === 'AdmissionReview', 'another kind');
  assertThat(getAt(answer, 'response', 'uid') === uid, 'another uid');
  checkStatus(getAt(answer, 'response'));
  checkWarnings(getAt(answer, 'response', 'warnings'));
  const code = getAt(answer, 'response', 'status', 'code');
  const got = code === undefined ? 'allowed' : JSON.stringify(code);
  const accepted = ACCEPTED_ANSWERS[expected.must];
  assertThat(accepted.includes(got), `has to ${expected.must}, but was ${got}`);
  return expected.must;
}

/** Never 500: whatever is asked is no failure of ours. */
const ACCEPTED_ANSWERS: Readonly<Record<(Expected & { status: 200 })['must'], readonly string[]>> = {
  'be allowed': ['allowed'],
  'be unusable': ['400'],
  'be refused': ['403', '429'],
  'be answered': ['allowed', '403', '429'],
  'be judged': ['allowed', '400', '403', '429'],
};

function listKeys(value: Json): string {
  return Object.keys(Object(value)).sort().join();
}

const REASONS: Readonly<Record<string, number>> = {
  Forbidden: 403,
  TooManyRequests: 429,
  BadRequest: 400,
  InternalError: 500,
};

function checkStatus(response: Json | undefined): void {
  const [allowed, status] = [getAt(response, 'allowed'), getAt(response, 'status')];
  assertThat(typeof allowed === 'boolean', 'allowed is no boolean');
  assertThat(allowed === (status === undefined), 'a status says otherwise than allowed');
  if (allowed) return;
  assertThat(getAt(status, 'status') === 'Failure', 'the status is no failure');
  assertThat(isGiven(getAt(status, 'message')), 'no sentence says why');
  const reason = getAt(status, 'reason');
  assertThat(typeof reason === 'string' && REASONS[reason] === getAt(status, 'code'), 'a reason with another code');
  assertThat(getAt(status, 'details', 'retryAfterSeconds') === undefined, 'client-go would retry silently');
}

function checkWarnings(warnings: Json | undefined): void {
  for (const warning of Array.isArray(warnings) ? warnings : []) {
    assertThat(
      typeof warning === 'string' && /^[^\p{Cc}]{1,256}$/u.test(warning),
      `a warning: ${JSON.stringify(warning)}`,
    );
  }
}

function readAll(folder: string): readonly (readonly [string, Json])[] {
  return readdirSync(folder).map((file) => [file, JSON.parse(readFileSync(join(folder, file), 'utf8'))]);
}

const FIXED = [...readAll(CORPUS), ...readAll(FIXTURES)];

function generateReview(index: number): Json {
  const random = new Random(getSeed(index));
  if (random.oneIn(50)) return junk(random, 5);
  const [, base] = random.pick(FIXED);
  return mutate(structuredClone(base), random, DICTIONARY);
}

async function sendReview(review: Json, handle: ReturnType<typeof handler>): Promise<Reply> {
  const context = { timeoutMs: 10_000, arrivedAtMs: performance.now() };
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error('no answer within 10 s')), 10_000);
  });
  try {
    return await Promise.race([handle(review, context), late]);
  } finally {
    clearTimeout(timer);
  }
}

test.each(FIXED)('the stored review %s is answered correctly', async (_file, review) => {
  expect(check(review, await sendReview(review, handler()))).toMatch(/^(be |malformed)/);
});

test(`${CASES} generated reviews are answered correctly`, async () => {
  const tally = new Tally();
  let handle = handler();
  for (let begun = 0; begun < CASES; begun += AT_ONCE) {
    // Leadership that was handed over, and reservations, would go on to the cases after.
    if (begun % FRESH_EVERY === 0) handle = handler();
    const batch = Array.from({ length: Math.min(AT_ONCE, CASES - begun) }, async (_, nth) => {
      const review = generateReview(begun + nth);
      try {
        tally.add(check(review, await sendReview(review, handle)));
      } catch (error) {
        throw new FuzzError(begun + nth, JSON.stringify(review), error);
      }
    });
    await Promise.all(batch);
  }
  report('reviews', tally.counts);
  for (const kind of ['malformed', 'be allowed', 'be unusable', 'be refused', 'be answered']) {
    expect(tally.counts[kind]).toBeGreaterThan(CASES / 4_000);
  }
}, 240_000);
