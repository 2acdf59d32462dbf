import { describe, expect, test } from 'vitest';
import { createPodReviewHandler, type PodHandlerContext } from '../../../src/webhook/admission/pod-handler.ts';
import { GuardSourceError, type GuardSource } from '../../../src/webhook/admission/guard-source.ts';
import type { ReviewTiming } from '../../../src/webhook/admission/request.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';
import { deleteReview, evictionReview } from '../../harness/guard-process.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const files = createSource(new FakeEtcd(PODS), loadedGuard({ pods: PODS }));
const away = new GuardSourceError('Refused, since the API server is away.');
const rejecting: GuardSource = { read: () => Promise.reject(away) };

const ALLOWED = { allowed: true };
const REFUSED = { allowed: false, status: { code: 403 } };
const FAILED = { allowed: false, status: { code: 500, message: away.message } };

function fail(): never {
  throw new Error('nobody takes it');
}

function createTiming(): ReviewTiming {
  return { timeoutMs: 2_000, arrivedAtMs: performance.now() };
}

function createHandler(guards: GuardSource, ports: Partial<PodHandlerContext> = {}) {
  const metrics = new Metrics('test');
  const handle = createPodReviewHandler({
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
    const status = { code, message: away.message };
    expect(body).toMatchObject({ response: { allowed: false, status } });
  });
});

describe('the taint controller, which gives up after five tries', () => {
  const refusing = createSource(new FakeEtcd(PODS), loadedGuard({ pods: PODS, policy: { handOff: [] } }));
  const LOST = {
    user: 'system:serviceaccount:kube-system:node-controller',
    spec: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-etcd-0' } }] },
    status: { conditions: [{ type: 'Ready', status: 'False' }] },
  };

  test.each<[string, GuardSource, string]>([
    ['a denial', refusing, 'etcd-0 leads'],
    ['a failure', rejecting, away.message],
  ])('is told to retry for a pod that is not Ready, after %s', async (_what, source, text) => {
    const answer = await createHandler(source).handle(deleteReview('etcd-0', LOST), createTiming());
    const status = {
      code: 429,
      reason: 'TooManyRequests',
      message: expect.stringContaining(text),
      details: { retryAfterSeconds: 20 },
    };
    expect(answer.body).toMatchObject({ response: { allowed: false, status } });
  });

  test.each<[string, string, object, object]>([
    ['the pod is Ready', 'etcd-0', { status: { conditions: [{ type: 'Ready', status: 'True' }] } }, REFUSED],
    ['the pod has no PVC', 'etcd-0', { spec: { volumes: [{ name: 'data', emptyDir: {} }] } }, REFUSED],
    ['the caller is someone else', 'etcd-0', { user: 'alice' }, REFUSED],
    ['the deletion is allowed', 'other', {}, ALLOWED],
  ])('is not told to retry if %s', async (_what, pod, change, response) => {
    const review = deleteReview(pod, { ...LOST, ...change });
    const { body } = await createHandler(refusing).handle(review, createTiming());
    expect(body).toMatchObject({ response });
    expect(JSON.stringify(body)).not.toContain('retryAfterSeconds');
  });
});
