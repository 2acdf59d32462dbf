import { describe, expect, test } from 'vitest';
import type { Policy } from '../../../src/decision/situation.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import { toRecord } from '../../../src/text/json.ts';
import { allowEverything, parseAuditWarning } from '../../../src/webhook/admission/audit-mode.ts';
import { sleep } from '../../../src/webhook/admission/deadline.ts';
import { ETCD_SEATS, FlowControl, type QueueName } from '../../../src/webhook/admission/flow-control.ts';
import type { Mode } from '../../../src/webhook/admission/mode.ts';
import { createPodReviewHandler } from '../../../src/webhook/admission/pod-handler.ts';
import { isReviewResponse } from '../../../src/webhook/admission/response.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { createSource, loadedGuard } from '../../fakes/guards.ts';
import { deadlineReview, deleteReview, evictionReview, imageReview } from '../../harness/guard/guard-process.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const KUBE_SYSTEM = 'system:serviceaccount:kube-system:';
const BREAK_GLASS = { 'etcd-guard.io/break-glass': 'a repair' };
const TIMEOUT_MS = 10_000;
const BUSY = { allowed: false, status: { code: 429, message: expect.stringMatching(/is busy.*\nReason: Busy$/s) } };

interface Scene {
  /** The queue whose seats are all taken, and for how long. */
  readonly queue?: QueueName;
  readonly busyMs?: number;
  /** How long a read from Kubernetes takes. */
  readonly readMs?: number;
  readonly mode?: Mode;
  readonly policy?: Partial<Policy>;
  readonly suspended?: true;
}

/** Creates the pod webhook of a replica that is never idle. */
function createBusyReplica(scene: Scene = {}) {
  const { queue = 'memberEvictions', busyMs = 60_000, readMs = 0, mode = 'enforce', policy = {}, suspended } = scene;
  const clock = useFakeTimersInTest();
  const etcd = new FakeEtcd(PODS);
  const source = createSource(etcd, loadedGuard({ pods: PODS, policy }));
  const metrics = new Metrics('test');
  const reports: unknown[] = [];
  const flowControl = new FlowControl({ hasBacklog: false, waitMs: 0 }, () => 0);
  const timing = { timeoutMs: TIMEOUT_MS, arrivedAtMs: performance.now() };
  for (let seat = 0; seat < ETCD_SEATS; seat += 1) void flowControl.runQueued({ queue }, timing, () => sleep(busyMs));
  const handle = createPodReviewHandler({
    guards: { read: (pod) => sleep(readMs).then(() => source.read(pod)) },
    flowControl,
    isKnownMember: ({ name }, filter = () => true) =>
      PODS.includes(name) && filter({ policy, ...(suspended && { suspended }) }),
    mode,
    metrics,
    log: createLogger('error', { write: () => undefined }),
    recordEvent: (event) => void reports.push(event),
    recordIncident: (incident) => void reports.push(incident),
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
  });
  return {
    etcd,
    reports,
    listReservations: () => source.guards[0]?.clusterFor('').reservations,
    async listCounted() {
      const { body } = await metrics.renderExposition('');
      return body.match(/^etcdguard_\w+(?:_total|_in_flight)\b.* [1-9]\d*$/gm);
    },
    /** Returns the response, or null if there was none before the API server's timeout. */
    async review(review: unknown) {
      const reply = (mode === 'audit' ? allowEverything(handle) : handle)(review, timing);
      await clock.advance(TIMEOUT_MS - 1);
      const { body } = await Promise.race([reply, Promise.resolve({ body: null })]);
      return body !== null && isReviewResponse(body) ? body.response : null;
    },
  };
}

describe("an eviction that can't start in time", () => {
  test.each(['Deny', 'Allow'] as const)('gets a 429 with unknown: %s, and leaves nothing behind', async (unknown) => {
    const replica = createBusyReplica({ policy: { unknown } });
    const response = await replica.review(evictionReview('etcd-1'));
    expect(response).toMatchObject(BUSY);
    expect(response?.status?.message).toContain('disruption budget');
    expect(JSON.stringify(response)).not.toMatch(/override|break-glass|quorum|member|retryAfter/i);
    expect(replica.etcd.calls).toEqual([]);
    expect(replica.listReservations()).toEqual([]);
  });

  test.each(['enforce', 'audit'] as const)('counts only as Busy in the mode %s', async (mode) => {
    const replica = createBusyReplica({ mode });
    await replica.review(evictionReview('etcd-0'));
    expect(await replica.listCounted()).toEqual([
      expect.stringMatching(/^etcdguard_admission_requests_total.*reason="Busy".* 1$/),
    ]);
    expect(replica.reports).toEqual([]);
  });

  test('is allowed in audit mode, with a warning that is not that of a denial', async () => {
    const response = await createBusyReplica({ mode: 'audit' }).review(evictionReview('etcd-0'));
    expect(response).toMatchObject({ allowed: true, warnings: [expect.stringContaining('did not review')] });
    expect(response?.auditAnnotations).toEqual({ decision: 'allow', reason: 'Busy' });
  });

  // All releases of `check` and `wait` read these two answers as "no verdict".
  test('gets a 500 in a dry run', async () => {
    const response = await createBusyReplica().review(evictionReview('etcd-0', { dryRun: true }));
    expect(response?.status).toMatchObject({ code: 500, message: expect.stringMatching(/busy.*InternalError$/s) });
    // After a 500, a drain does not retry.
    expect(response?.status?.message).not.toContain('by itself');
  });

  test("gets the warning for an InternalError in audit mode's dry run", async () => {
    const response = await createBusyReplica({ mode: 'audit' }).review(evictionReview('etcd-0', { dryRun: true }));
    expect(response?.warnings?.map(parseAuditWarning)).toMatchObject([{ reason: 'InternalError' }]);
  });
});

describe("while members' evictions occupy all seats", () => {
  test.each([
    ["a leader's deletion", deleteReview('etcd-0'), 'LeaderProtected'],
    ["a follower's deletion", deleteReview('etcd-1'), 'Spared'],
    ['a change of the image', imageReview('etcd-1'), 'Spared'],
    ['a change of the deadline', deadlineReview('etcd-1'), 'Spared'],
  ])('%s gets its usual verdict', async (_what, review, reason) => {
    expect(await createBusyReplica().review(review)).toMatchObject({ auditAnnotations: { reason } });
  });

  test('the taint controller can delete the pod of a lost node', async () => {
    const replica = createBusyReplica();
    replica.etcd.member('etcd-1').reach = 'hangs';
    const user = 'system:serviceaccount:kube-system:node-controller';
    const status = { conditions: [{ type: 'Ready', status: 'False' }] };
    expect(await replica.review(deleteReview('etcd-1', { user, status }))).toMatchObject({ allowed: true });
  });

  test('a pod that is not etcd can be evicted', async () => {
    expect(await createBusyReplica().review(evictionReview('shop-0'))).toMatchObject({ allowed: true });
  });
});

describe('an eviction that starts after a long wait', () => {
  const busyMs = 3_900;

  test('is finished, and reserves its member', async () => {
    const replica = createBusyReplica({ busyMs, readMs: 4_000 });
    expect(await replica.review(evictionReview('etcd-1'))).toMatchObject({ allowed: true });
    expect(replica.listReservations()).toHaveLength(1);
  });

  test('can still transfer leadership', async () => {
    const replica = createBusyReplica({ busyMs, policy: { handOff: ['Evictions'] } });
    expect(await replica.review(evictionReview('etcd-0'))).toMatchObject({ allowed: true });
    expect(replica.etcd.moves).toHaveLength(1);
  });

  test('gives a member that hangs its two seconds', async () => {
    const replica = createBusyReplica({ busyMs });
    replica.etcd.member('etcd-2').reach = 'hangs';
    const response = await replica.review(evictionReview('etcd-1'));
    expect(response?.status?.message).toMatch(/no answer within 2.0 s.*QuorumAtRisk$/s);
  });

  describe.each(['Deny', 'Allow'] as const)('with unknown: %s', (unknown) => {
    test.each(['hangs', 'servesNoRead'] as const)('is Busy if less time is left, and etcd %s', async (reach) => {
      const replica = createBusyReplica({ busyMs, readMs: 4_000, policy: { unknown } });
      for (const member of replica.etcd.members) member.reach = reach;
      expect(await replica.review(evictionReview('etcd-1'))).toMatchObject(BUSY);
    });
  });

  test('is Busy if the remaining time is too short for its first read', async () => {
    expect(await createBusyReplica({ busyMs, readMs: 6_000 }).review(evictionReview('etcd-1'))).toMatchObject(BUSY);
  });
});

describe("a deletion of a member's pod that can't start in time", () => {
  const queue = 'deletions';

  test.each(['Deny', 'Allow'] as const)('gets a 429 that client-go retries, with unknown: %s', async (unknown) => {
    const replica = createBusyReplica({ queue, policy: { unknown } });
    const response = await replica.review(deleteReview('etcd-1'));
    expect(response).toMatchObject(BUSY);
    expect(response?.status?.message).toContain('this deletion');
    expect(response?.status?.message).not.toMatch(/eviction|drain/);
    expect(response?.status?.details).toEqual({ causes: [{ reason: 'Busy' }], retryAfterSeconds: 5 });
    expect([replica.etcd.calls, replica.listReservations(), replica.reports]).toEqual([[], [], []]);
    expect(await replica.listCounted()).toEqual([expect.stringMatching(/operation="delete".*reason="Busy".* 1$/)]);
  });

  test.each([
    [`${KUBE_SYSTEM}statefulset-controller`, undefined],
    [`${KUBE_SYSTEM}generic-garbage-collector`, undefined],
    [`${KUBE_SYSTEM}namespace-controller`, undefined],
    [`${KUBE_SYSTEM}pod-garbage-collector`, undefined],
    ['system:kube-scheduler', undefined],
    [`${KUBE_SYSTEM}kube-scheduler`, undefined],
    [`${KUBE_SYSTEM}cluster-autoscaler`, 5],
  ])('gives %s a retryAfterSeconds of %s', async (user, seconds) => {
    const response = await createBusyReplica({ queue }).review(deleteReview('etcd-1', { user }));
    expect(response).toMatchObject(BUSY);
    expect(toRecord(response?.status?.details)['retryAfterSeconds']).toBe(seconds);
  });

  test('gets a 500 without a retry in a dry run', async () => {
    const response = await createBusyReplica({ queue }).review(deleteReview('etcd-1', { dryRun: true }));
    expect(response?.status).toMatchObject({ code: 500, message: expect.stringContaining('this deletion') });
    expect(response?.status?.details).toEqual({ causes: [{ reason: 'InternalError' }] });
  });

  test('is allowed in audit mode, with a warning that is not that of a denial', async () => {
    const response = await createBusyReplica({ queue, mode: 'audit' }).review(deleteReview('etcd-0'));
    expect(response).toMatchObject({ allowed: true, warnings: [expect.stringContaining('not review this deletion')] });
    expect(response?.auditAnnotations).toEqual({ decision: 'allow', reason: 'Busy' });
  });

  test('is still Busy if its break-glass has expired', async () => {
    const annotations = { ...BREAK_GLASS, 'etcd-guard.io/break-glass-until': '2000-01-01T00:00:00Z' };
    const review = deleteReview('etcd-1', { metadata: { annotations } });
    expect(await createBusyReplica({ queue }).review(review)).toMatchObject(BUSY);
  });
});

describe('while deletions occupy all seats', () => {
  const terminating = { metadata: { deletionTimestamp: '2000-01-01T00:00:00Z' } };

  test.each([
    ['the deletion of a terminating pod', deleteReview('etcd-1', terminating)],
    ['a deletion with break-glass', deleteReview('etcd-0', { metadata: { annotations: BREAK_GLASS } })],
    ['the deletion of a pod that is not etcd', deleteReview('shop-0')],
    ['a deletion for a node taint', deleteReview('etcd-1', { user: `${KUBE_SYSTEM}node-controller` })],
    [
      'a deletion for a device taint',
      deleteReview('etcd-1', { user: `${KUBE_SYSTEM}device-taint-eviction-controller` }),
    ],
    [
      "a deletion by the controllers' shared account",
      deleteReview('etcd-1', { user: 'system:kube-controller-manager' }),
    ],
    ['a change of the image', imageReview('etcd-1')],
    ['a change of the deadline', deadlineReview('etcd-1')],
    ["a member's eviction", evictionReview('etcd-1')],
    ["another pod's eviction", evictionReview('shop-0')],
  ])('%s does not wait', async (_what, review) => {
    expect(await createBusyReplica({ queue: 'deletions' }).review(review)).toMatchObject({ allowed: true });
  });

  test.each<readonly [string, unknown, Scene]>([
    ['a deletion by an exempt user', deleteReview('etcd-0'), { policy: { exempt: ['alice'] } }],
    ['a deletion by an exempt group', deleteReview('etcd-0'), { policy: { exempt: ['group:system:authenticated'] } }],
    ['a deletion under a suspended EtcdGuard', deleteReview('etcd-1'), { suspended: true }],
  ])('%s does not wait', async (_what, review, scene) => {
    expect(await createBusyReplica({ ...scene, queue: 'deletions' }).review(review)).toMatchObject({ allowed: true });
  });

  test('an outdated cache chooses the queue, but not the verdict', async () => {
    const replica = createBusyReplica({ queue: 'deletions', suspended: true });
    expect((await replica.review(deleteReview('etcd-0')))?.status?.message).toMatch(/LeaderProtected$/);
  });
});

describe('a deletion that starts after a long wait', () => {
  const scene = { queue: 'deletions', busyMs: 3_900 } as const;

  test('gets its usual denial, which is final', async () => {
    const response = await createBusyReplica(scene).review(deleteReview('etcd-0'));
    expect(response?.status).toMatchObject({ code: 403, details: { causes: [{ reason: 'LeaderProtected' }] } });
  });

  test('is finished, and reserves its member', async () => {
    const replica = createBusyReplica({ ...scene, readMs: 4_000 });
    expect(await replica.review(deleteReview('etcd-1'))).toMatchObject({ allowed: true });
    expect(replica.listReservations()).toHaveLength(1);
  });

  test.each(['Deny', 'Allow'] as const)('is Busy if etcd has no time to answer, with unknown: %s', async (unknown) => {
    const replica = createBusyReplica({ ...scene, readMs: 4_000, policy: { unknown } });
    for (const member of replica.etcd.members) member.reach = 'hangs';
    expect(await replica.review(deleteReview('etcd-1'))).toMatchObject(BUSY);
  });

  test('is Busy if the remaining time is too short for its first read', async () => {
    expect(await createBusyReplica({ ...scene, readMs: 6_000 }).review(deleteReview('etcd-1'))).toMatchObject(BUSY);
  });
});
