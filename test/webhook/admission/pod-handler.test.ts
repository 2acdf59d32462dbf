import { describe, expect, test } from 'vitest';
import { createPodReviewHandler, type PodHandlerContext } from '../../../src/webhook/admission/pod-handler.ts';
import { GuardSourceError, type GuardSource } from '../../../src/webhook/admission/guard-source.ts';
import type { ReviewTiming } from '../../../src/webhook/admission/request.ts';
import { toRecord } from '../../../src/text/json.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { claimingSpec, claimObject, guardObject, nodeObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';
import { deleteReview, evictionReview, imageReview } from '../../harness/guard/guard-process.ts';
import { NEVER_BUSY } from '../../fakes/flow-control.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const files = createSource(new FakeEtcd(PODS), loadedGuard({ pods: PODS }));
const away = new GuardSourceError('Denied, since the API server is away.');
const rejecting: GuardSource = { read: () => Promise.reject(away) };

const ALLOWED = { allowed: true };
const REFUSED = { allowed: false, status: { code: 403 } };
const FAILED = { allowed: false, status: { code: 500, message: `${away.message}\nReason: InternalError` } };

function fail(): never {
  throw new Error('nobody takes it');
}

function createTiming(): ReviewTiming {
  return { timeoutMs: 30_000, arrivedAtMs: performance.now() };
}

function createHandler(guards: GuardSource, ports: Partial<PodHandlerContext> = {}) {
  const metrics = new Metrics('test');
  const handle = createPodReviewHandler({
    ...NEVER_BUSY,
    guards,
    metrics,
    log: createLogger('error', { write: () => undefined }),
    recordEvent: () => undefined,
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    ...ports,
  });
  return { handle, metrics };
}

/** Of all series of that name. */
async function sumMetric(metrics: Metrics, name: string): Promise<number> {
  const { body } = await metrics.renderExposition('');
  const lines = body.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'));
  return Array.from(lines, ([, value]) => Number(value)).reduce((sum, value) => sum + value, 0);
}

const IN_FLIGHT = 'etcdguard_admission_requests_in_flight';
const ANSWERED = 'etcdguard_admission_requests_total';

describe('a review', () => {
  test.each<[string, GuardSource, string, object]>([
    ['that no EtcdGuard selects is allowed', files, 'other', ALLOWED],
    ["whose EtcdGuards can't be read is refused", rejecting, 'etcd-0', FAILED],
    ['of the leader is refused', files, 'etcd-0', REFUSED],
  ])('%s, and is counted once', async (_what, source, pod, response) => {
    const { handle, metrics } = createHandler(source);
    const answer = await handle(deleteReview(pod), createTiming());
    expect(answer).toMatchObject({ status: 200, body: { response } });
    expect(await sumMetric(metrics, ANSWERED)).toBe(1);
    expect(await sumMetric(metrics, IN_FLIGHT)).toBe(0);
  });

  test.each<[string, Partial<PodHandlerContext>]>([
    ["can't be recorded", { recordDecision: fail }],
    ["can't be written as an Event", { recordEvent: fail }],
    ["can't be logged", { log: createLogger('info', { write: fail }) }],
  ])('whose answer %s is still answered, and counted once', async (_what, ports) => {
    for (const [source, response] of [
      [files, REFUSED],
      [rejecting, FAILED],
    ] as const) {
      const { handle, metrics } = createHandler(source, ports);
      const answer = await handle(deleteReview('etcd-0'), createTiming());
      expect(answer).toMatchObject({ status: 200, body: { response } });
      expect(await sumMetric(metrics, ANSWERED)).toBe(1);
      expect(await sumMetric(metrics, IN_FLIGHT)).toBe(0);
    }
  });

  test('is counted as in flight while it waits', async () => {
    const { promise: asked, resolve } = Promise.withResolvers<undefined>();
    const slow: GuardSource = {
      async read(subject) {
        await asked;
        return files.read(subject);
      },
    };
    const { handle, metrics } = createHandler(slow);
    const answer = handle(deleteReview('other'), createTiming());
    expect(await sumMetric(metrics, IN_FLIGHT)).toBe(1);
    expect(await sumMetric(metrics, ANSWERED)).toBe(0);
    resolve(undefined);
    await answer;
    expect(await sumMetric(metrics, IN_FLIGHT)).toBe(0);
  });
});

describe('an eviction whose review fails', () => {
  const slow = new GuardSourceError(away.message, { isTransient: true });

  test.each([
    ['gets 429, so that a drain retries, if the cause is transient', slow, false, 429],
    ['gets 500, which ends a drain, if the cause must be fixed', away, false, 500],
    ['gets 500 in a dry run, even if the cause is transient', slow, true, 500],
  ])('%s', async (_what, error, dryRun, code) => {
    const { handle } = createHandler({ read: () => Promise.reject(error) });
    const { body } = await handle(evictionReview('shop-0', { dryRun }), createTiming());
    const status = { code, message: expect.stringMatching(`^${away.message}\n(.+\n)?Reason: InternalError$`) };
    expect(body).toMatchObject({ response: { allowed: false, status } });
  });
});

describe('the words by which Ansible playbooks know to repeat a drain', () => {
  const strict = createSource(new FakeEtcd(PODS), loadedGuard({ pods: PODS, policy: { handOff: [] } }));
  const slow: GuardSource = { read: () => Promise.reject(new GuardSourceError(away.message, { isTransient: true })) };

  test.each<[string, GuardSource, unknown, boolean]>([
    ["are in an eviction's verdict", strict, evictionReview('etcd-0'), true],
    ["are in an eviction's transient failure", slow, evictionReview('etcd-0'), true],
    ['are not in a failure that must be fixed', rejecting, evictionReview('etcd-0'), false],
    ['are not in a dry run', strict, evictionReview('etcd-0', { dryRun: true }), false],
    ["are not in a deletion's verdict", strict, deleteReview('etcd-0'), false],
    ["are not in an update's verdict", strict, imageReview('etcd-0'), false],
  ])('%s', async (_what, source, review, isExpected) => {
    const { body } = await createHandler(source).handle(review, createTiming());
    const { message } = toRecord(toRecord(toRecord(body)['response'])['status']);
    expect(message).toMatch(/\nReason: \w+$/);
    expect(String(message).includes('disruption budget')).toBe(isExpected);
  });
});

interface TaintScene {
  readonly node?: 'lost' | 'ready';
  readonly unreadable?: string;
  readonly user?: string;
  readonly volumes?: readonly object[];
  readonly guards?: readonly string[];
}

/** Deletes the leader, which gets no hand-off. Returns the response. */
async function deleteAsTaintController(ready: string, scene: TaintScene) {
  const {
    node = 'lost',
    user = 'system:serviceaccount:kube-system:node-controller',
    volumes,
    guards = ['etcd'],
  } = scene;
  const spec = { ...claimingSpec('etcd-0'), ...(volumes && { volumes }) };
  const leader = podObject('etcd-0', { spec, status: { conditions: [{ type: 'Ready', status: ready }] } });
  const api = new FakeKubernetes(leader, podObject('etcd-1'), podObject('etcd-2'), claimObject('data-etcd-0'));
  for (const name of guards) api.put(guardObject({ name, spec: { policy: { handOff: [] } } }));
  api.put(nodeObject('node-of-etcd-0', { ready: node === 'ready' }));
  api.fault = ({ plural }) => (plural === scene.unreadable ? new ApiError('timeout', 'no answer') : null);
  const reader = new ClusterReader({
    api,
    connect: () => new FakeEtcd(PODS),
    nowMs: Date.now,
    onView: () => undefined,
  });
  const review = toRecord(deleteReview('etcd-0', { user }));
  const request = { ...toRecord(review['request']), oldObject: leader };
  const { body } = await createHandler(new KubernetesSource(reader)).handle({ ...review, request }, createTiming());
  reader.close();
  return body;
}

describe.each(['True', 'False'])('the taint controller, refused a pod with Ready=%s,', (ready) => {
  test.each<[string, TaintScene]>([
    ['the Node is lost', {}],
    ["the Node can't be read", { unreadable: 'nodes' }],
    ['the review fails before the Node is read', { unreadable: 'etcdguards' }],
  ])('is told to retry if %s', async (_what, scene) => {
    const status = { code: 429, reason: 'TooManyRequests', details: { retryAfterSeconds: 20 } };
    expect(await deleteAsTaintController(ready, scene)).toMatchObject({ response: { allowed: false, status } });
  });

  test.each<[string, TaintScene]>([
    ['the Node is Ready', { node: 'ready' }],
    ['the Node is Ready and two EtcdGuards select the pod', { node: 'ready', guards: ['etcd', 'other'] }],
    ['the pod has no PVC', { volumes: [{ name: 'data', emptyDir: {} }] }],
    ['the caller is someone else', { user: 'alice' }],
  ])('is not told to retry if %s', async (_what, scene) => {
    const body = await deleteAsTaintController(ready, scene);
    expect(body).toMatchObject({ response: REFUSED });
    expect(JSON.stringify(body)).not.toContain('retryAfterSeconds');
  });
});

/** A guard whose reservations fail with this error. */
function createSourceThatCannotReserve(fault: () => never): GuardSource {
  const source = createSource(new FakeEtcd(PODS), loadedGuard({ pods: PODS, policy: { handOff: ['Evictions'] } }));
  return {
    async read(request) {
      const found = await source.read(request);
      return { ...found, clusters: found.clusters.map((cluster) => ({ ...cluster, reserve: async () => fault() })) };
    },
  };
}

function timeOut(): never {
  throw new ApiError('timeout', 'no answer from the API server');
}

async function logErrors(guards: GuardSource, review: unknown): Promise<string> {
  let logged = '';
  const log = createLogger('error', { write: (line) => void (logged += line) });
  await createHandler(guards, { log }).handle(review, createTiming());
  return logged;
}

describe.each([
  ['reservation', deleteReview('etcd-1')],
  ['leadership transfer', evictionReview('etcd-0')],
])('a failed %s', (_step, review) => {
  test('logs the stack trace of a bug', async () => {
    expect(await logErrors(createSourceThatCannotReserve(fail), review)).toMatch(/"stack":"Error: nobody.* at fail /);
  });

  test('logs no error if the failure is expected', async () => {
    expect(await logErrors(createSourceThatCannotReserve(timeOut), review)).toBe('');
  });
});
