import { describe, expect, test, vi } from 'vitest';
import { serveKubernetes } from '../../src/claims/webhook.ts';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import type { KubernetesObject } from '../../src/kubernetes/api/api.ts';
import { collectHandlers } from '../../src/serve/add-on.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { toRecord, type Json } from '../../src/text/json.ts';
import { allowEverything } from '../../src/webhook/admission/audit-mode.ts';
import { sleep } from '../../src/webhook/admission/deadline.ts';
import type { KnownGuard } from '../../src/webhook/admission/deletion-queue.ts';
import { ETCD_SEATS, FlowControl } from '../../src/webhook/admission/flow-control.ts';
import type { Mode } from '../../src/webhook/admission/mode.ts';
import { isReviewResponse } from '../../src/webhook/admission/response.ts';
import { useFakeTimersInTest } from '../concurrency/fake-timers.ts';
import { CONTEXT, GuardedStatefulSet, REVIEW_TIMEOUT_MS } from '../faults/guarded-stateful-set.ts';

const BUSY = { code: 429, message: expect.stringMatching(/is busy.*this deletion.*\nReason: Busy$/s) };

const checkOperator = () => Promise.reject(new Error('no custom resource owns these claims'));

interface Scene {
  /** How long other deletions occupy all seats. */
  readonly busyMs?: number;
  /** How long the review's first read takes. */
  readonly readMs?: number;
  readonly mode?: Mode;
  /** The cached EtcdGuard that has recorded the PVC, or null if none has. */
  readonly cached?: KnownGuard | null;
  readonly etcdHangs?: boolean;
  readonly metadata?: Json;
  readonly request?: Json;
}

function createCluster({ busyMs = 0, readMs, etcdHangs }: Scene): GuardedStatefulSet {
  const cluster = new GuardedStatefulSet();
  const { api, etcd } = cluster;
  if (etcdHangs) for (const member of etcd.members) member.reach = 'hangs';
  if (readMs !== undefined) {
    const list = api.list.bind(api);
    const firstRead = sleep(busyMs + readMs);
    api.list = (...args) => firstRead.then(() => list(...args));
  }
  return cluster;
}

function buildReview(claim: KubernetesObject, scene: Scene): unknown {
  const request = {
    uid: 'review',
    operation: 'DELETE',
    resource: { group: '', version: 'v1', resource: 'persistentvolumeclaims' },
    userInfo: { username: 'jane' },
    oldObject: { ...claim, metadata: { ...claim.metadata, ...scene.metadata } },
    ...scene.request,
  };
  return { apiVersion: 'admission.k8s.io/v1', request };
}

/** Asks a replica that is never idle to delete a healthy follower's PVC. The response is null after a timeout. */
async function deleteClaim(scene: Scene = {}) {
  const { busyMs = 60_000, mode = 'enforce', cached = { policy: {} } } = scene;
  const clock = useFakeTimersInTest();
  const { api, reader } = createCluster(scene);
  const flowControl = new FlowControl({ hasBacklog: false, waitMs: 0 }, () => 0);
  const timing = { timeoutMs: REVIEW_TIMEOUT_MS, arrivedAtMs: performance.now() };
  for (let seat = 0; seat < ETCD_SEATS; seat += 1)
    void flowControl.runQueued({ queue: 'deletions' }, timing, () => sleep(busyMs));
  const metrics = new Metrics('test');
  const events: unknown[] = [];
  const { handle } = serveKubernetes({
    ...CONTEXT,
    mode,
    reader,
    metrics,
    flowControl,
    recordEvent: (event) => void events.push(event),
    isRecordedVolume: (_namespace, _uid, filter) => cached !== null && filter(cached),
    checkOperator,
  });
  const review = buildReview(api.at('PersistentVolumeClaim', 'data-etcd-1'), scene);
  const reply = (mode === 'audit' ? allowEverything(handle) : handle)(review, timing);
  await clock.advance(REVIEW_TIMEOUT_MS - 1);
  const { body } = await Promise.race([reply, Promise.resolve({ body: null })]);
  const counted = (await metrics.renderExposition('')).body.match(/^etcdguard_\w+_total\b.* [1-9]\d*$/gm);
  return { response: isReviewResponse(body) ? body.response : null, counted, events };
}

describe("the deletion of a recorded PVC that can't start in time", () => {
  test('gets a 429 that client-go retries, and counts only as Busy', async () => {
    const { response, counted, events } = await deleteClaim();
    expect(response?.status).toMatchObject({ ...BUSY, details: { retryAfterSeconds: 5 } });
    expect(counted).toEqual([expect.stringMatching(/^etcdguard_claim_reviews_total.*reason="Busy".* 1$/)]);
    expect(events).toEqual([]);
  });

  test("does not hold the garbage collector's worker", async () => {
    const { response } = await deleteClaim({ request: { userInfo: { username: GARBAGE_COLLECTOR } } });
    expect(response?.status).toMatchObject(BUSY);
    expect(toRecord(response?.status?.details)).not.toHaveProperty('retryAfterSeconds');
  });

  test('gets a 500 in a dry run, which is not counted', async () => {
    const { response, counted } = await deleteClaim({ request: { dryRun: true } });
    expect([response?.status?.code, counted]).toEqual([500, null]);
  });

  test('is allowed in audit mode, and is not reported as a denial', async () => {
    const { response, events } = await deleteClaim({ mode: 'audit' });
    expect(response).toMatchObject({ allowed: true, warnings: [expect.stringContaining('did not review')] });
    expect(events).toEqual([]);
  });
});

test('as many deletions as there are seats run at once, because each takes only one', async () => {
  const clock = useFakeTimersInTest();
  const readMs = 1_000;
  const { api, reader } = createCluster({ readMs });
  const list = vi.spyOn(api, 'list');
  const flowControl = new FlowControl({ hasBacklog: false, waitMs: 0 }, () => 0);
  const addOn = serveKubernetes({
    ...CONTEXT,
    reader,
    metrics: new Metrics('test'),
    flowControl,
    isRecordedVolume: () => true,
    checkOperator,
  });
  const [handle] = collectHandlers([addOn], flowControl).values();
  const review = buildReview(api.at('PersistentVolumeClaim', 'data-etcd-1'), {});
  const timing = { timeoutMs: REVIEW_TIMEOUT_MS, arrivedAtMs: performance.now() };
  const send = async () => handle?.(review, timing);
  const replies = [send()];
  await clock.advance(0);
  const readsPerReview = list.mock.calls.length;
  expect(readsPerReview).toBeGreaterThan(0);
  while (replies.length < 2 * ETCD_SEATS) replies.push(send());
  await clock.advance(readMs - 1);
  expect(list).toHaveBeenCalledTimes(ETCD_SEATS * readsPerReview);
  await clock.advance(REVIEW_TIMEOUT_MS);
  await Promise.all(replies);
});

describe('while deletions occupy all seats', () => {
  test.each<readonly [string, Scene]>([
    ['is terminating', { metadata: { deletionTimestamp: '2000-01-01T00:00:00Z' } }],
    ['has break-glass', { metadata: { annotations: { 'etcd-guard.io/break-glass': 'a repair' } } }],
  ])('a PVC that %s can be deleted', async (_what, scene) => {
    expect((await deleteClaim(scene)).response).toMatchObject({ allowed: true });
  });

  // The live EtcdGuard still protects the PVC, so the verdict also shows that it does not come from the cache.
  test.each<readonly [string, Scene['cached']]>([
    ['has no record of the PVC', null],
    ['shows that the caller is exempt', { policy: { exempt: ['jane'] } }],
    ['shows a suspended EtcdGuard', { policy: {}, suspended: true }],
  ])('a deletion is reviewed at once if the cache %s', async (_what, cached = null) => {
    expect((await deleteClaim({ cached })).response?.status?.message).toMatch(/Reason: DataInUse$/);
  });
});

describe('the deletion of a PVC that starts after a long wait', () => {
  const busyMs = 3_900;

  test('gets its usual denial, which is final', async () => {
    const { response } = await deleteClaim({ busyMs });
    expect(response?.status).toMatchObject({ code: 403, details: { causes: [{ reason: 'DataInUse' }] } });
  });

  test('is Unverifiable if the members have had their two seconds', async () => {
    const { response } = await deleteClaim({ busyMs, etcdHangs: true });
    expect(response?.status).toMatchObject({ code: 403, details: { causes: [{ reason: 'Unverifiable' }] } });
  });

  test('is Busy if less time was left for them', async () => {
    expect((await deleteClaim({ busyMs, readMs: 4_000, etcdHangs: true })).response?.status).toMatchObject(BUSY);
  });

  test('is Busy if the remaining time is too short for its first read', async () => {
    expect((await deleteClaim({ busyMs, readMs: 6_000 })).response?.status).toMatchObject(BUSY);
  });
});
