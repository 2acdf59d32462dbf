import * as fc from 'fast-check';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { getRawLedger } from '../../../src/kubernetes/guards/guard-resource.ts';
import { TRIAL_LIMITS } from '../../../src/kubernetes/guards/trial-record.ts';
import { toRecord } from '../../../src/text/json.ts';
import { sleep } from '../../../src/webhook/admission/deadline.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';
import { GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { advance, readTrial, startReplica, type Replica } from './replica.ts';
import { countCases } from '../../fuzz/random.ts';

let guarded: GuardedStatefulSet;
let replica: Replica;

/** Leaves a record that has begun. No reconciler runs, so that tests can count the recorder's writes. */
async function startTrial(): Promise<void> {
  guarded = new GuardedStatefulSet();
  replica = startReplica(guarded);
  await replica.acquireLease();
  replica.reconciler.stop();
  guarded.api.calls.length = 0;
}

beforeEach(async () => {
  useFakeTimersInTest();
  await startTrial();
});

const countWrites = () => guarded.api.calls.filter(({ verb }) => verb === 'replace').length;
const readDenials = () => readTrial(guarded)?.wouldDeny;
const by = (username: string) => ({ userInfo: { username } });
const readOperations = () => readDenials()?.[0]?.operations;
const UNAVAILABLE = new ApiError('refused', 'answered 503');

describe('what is recorded', () => {
  test('a would-be denial is written after the response', async () => {
    const lastTime = new Date().toISOString();
    expect([await replica.deletePod('etcd-0'), countWrites()]).toEqual(['allowed', 0]);
    await advance(1_000);
    expect(readDenials()).toMatchObject([
      { kind: 'Pod', reason: 'LeaderProtected', count: 1, lastTime, lastObject: 'etcd-0', lastCaller: 'jane' },
    ]);
    expect(readTrial(guarded)).not.toHaveProperty('wouldTransfer');
  });

  test('evicting the leader is a would-be transfer, and not a denial', async () => {
    for (const _ of ['request', 'retry']) {
      await replica.evict('etcd-0');
      await advance(5_000);
    }
    expect(readTrial(guarded)?.wouldTransfer).toMatchObject({ count: 1, lastObject: 'etcd-0', lastCaller: 'jane' });
    expect([readDenials(), guarded.etcd.leader]).toEqual([undefined, 'etcd-0']);
  });

  test('evicting the leader is only a denial if etcd can spare no member', async () => {
    guarded.reserve('etcd-1');
    await replica.evict('etcd-0');
    await advance(1_000);
    expect(readDenials()).toHaveLength(1);
    expect(readTrial(guarded)).not.toHaveProperty('wouldTransfer');
  });

  test('dry runs, ordinary deletions and enforcing replicas add nothing', async () => {
    const before = readTrial(guarded);
    await replica.deletePod('etcd-0', { dryRun: true });
    await replica.evict('etcd-0', { dryRun: true });
    expect(await startReplica(guarded, 'enforce').deletePod('etcd-0')).toBe('LeaderProtected');
    await replica.deletePod('etcd-1');
    await advance(5_000);
    expect([readTrial(guarded), countWrites()]).toEqual([before, 1]);
  });

  test("a failed review of a member's pod is recorded once the API server is back", async () => {
    guarded.api.fault = () => UNAVAILABLE;
    const answers = Promise.all([replica.evict('etcd-1'), replica.evict('web-0')]);
    await advance(3_600_000);
    expect(await answers).toEqual(['allowed', 'allowed']);
    guarded.api.fault = () => null;
    await advance(31_000);
    expect(readDenials()).toMatchObject([{ reason: 'InternalError', count: 1, lastObject: 'etcd-1' }]);
  });

  test('an EtcdGuard that was created anew gets no entry of the old one', async () => {
    await replica.deletePod('etcd-0');
    guarded.api.merge('EtcdGuard', 'etcd', { metadata: { uid: 'another' } });
    await advance(5_000);
    expect([countWrites(), readDenials()]).toEqual([0, undefined]);
  });
});

describe('operations and callers', () => {
  test('a later eviction does not hide a deletion with the same reason', async () => {
    replica.recordDenial('an earlier etcd-0', 'LeaderProtected', 'job');
    await advance(5_000);
    guarded.reserve('etcd-1');
    await replica.evict('etcd-0', by('drain'));
    await advance(5_000);
    expect(readDenials()).toMatchObject([{ reason: 'LeaderProtected', count: 2, lastCaller: 'drain' }]);
    expect(readOperations()).toMatchObject([
      { operation: 'Deletion', count: 1, callers: ['job'] },
      { operation: 'Eviction', count: 1, callers: ['drain'] },
    ]);
  });

  test.each([0, 5_000])('all requests for one pod, %i ms apart, are one incident with all callers', async (pauseMs) => {
    guarded.reserve('etcd-1');
    for (const [request, caller] of [
      [replica.evict, 'alice'],
      [replica.evict, 'bob'],
      [replica.deletePod, 'bob'],
    ] as const) {
      await request('etcd-0', by(caller));
      await advance(pauseMs);
    }
    await advance(5_000);
    expect(readDenials()).toMatchObject([{ count: 1 }]);
    expect(readOperations()).toMatchObject([
      { operation: 'Eviction', count: 1, callers: ['alice', 'bob'] },
      { operation: 'Deletion', count: 0, callers: ['bob'] },
    ]);
  });

  test.each([
    ['a deadline', { activeDeadlineSeconds: 1 }],
    ['a new image', { containers: [{ name: 'etcd', image: 'etcd:other', command: ['etcd'] }] }],
  ])('%s for a running pod is an update, and not an eviction', async (_, change) => {
    guarded.reserve('etcd-1');
    const pod = guarded.api.at('Pod', 'etcd-2');
    const spec = { ...toRecord(pod['spec']), containers: [{ name: 'etcd', image: 'etcd:old', command: ['etcd'] }] };
    const [oldObject, object] = [
      { ...pod, spec },
      { ...pod, spec: { ...spec, ...change } },
    ];
    await replica.deletePod('etcd-2', { operation: 'UPDATE', name: 'etcd-2', oldObject, object });
    await advance(1_000);
    expect(readOperations()).toMatchObject([{ operation: 'Update', count: 1 }]);
  });

  test('a transfer has its operation and its callers too', async () => {
    for (const caller of ['alice', 'bob']) await replica.evict('etcd-0', by(caller));
    await advance(1_000);
    const operations = [{ operation: 'Eviction', count: 1, callers: ['alice', 'bob'] }];
    expect(readTrial(guarded)?.wouldTransfer).toMatchObject({ operations });
  });

  test('the first eight callers are kept, and only a ninth is marked', async () => {
    const callers = Array.from({ length: 8 }, (_, index) => `user-${index}`);
    for (const caller of [...callers, ...callers]) {
      replica.recordDenial('a', 'QuorumAtRisk', caller);
      await advance(5_000);
    }
    expect(readOperations()?.[0]).not.toHaveProperty('hasMoreCallers');
    for (const _ of ['request', 'retry']) {
      replica.recordDenial('a', 'QuorumAtRisk', 'ninth');
      await advance(5_000);
    }
    expect(readOperations()).toMatchObject([{ callers, hasMoreCallers: true }]);
    expect(countWrites()).toBe(17);
  });
});

describe('counts and writes', () => {
  test('scale-downs by two users, half an hour apart, count twice', async () => {
    for (const caller of ['alice', 'bob']) {
      replica.recordScaleDown(caller);
      await advance(1_800_000);
    }
    expect(readDenials()).toMatchObject([{ count: 2, operations: [{ count: 2, callers: ['alice', 'bob'] }] }]);
  });

  test.each([
    [3_000, 1],
    [45_000, 1],
    [59_000, 1],
    [60_000, 30],
  ])('thirty scale-downs that are %i ms apart count as %i', async (pauseMs, count) => {
    for (let request = 0; request < 30; request += 1) {
      replica.recordScaleDown('alice');
      await advance(pauseMs);
    }
    expect(readDenials()).toMatchObject([{ count }]);
  });

  test('two hours of retries at two replicas are one incident for each pod, and a write a minute', async () => {
    const replicas = [replica, startReplica(guarded)];
    for (let retry = 0; retry < 720; retry += 1) {
      for (const uid of ['a', 'b']) replicas[retry % 2]?.recordDenial(uid);
      await advance(10_000);
    }
    expect([readDenials()?.[0]?.count, countWrites()]).toEqual([2, 120]);
  });

  test('the same object counts again after an hour without a request', async () => {
    for (const _ of ['first', 'second']) {
      replica.recordDenial('a');
      await advance(3_600_000);
    }
    expect(readDenials()).toMatchObject([{ count: 2 }]);
  });

  test('a burst causes one write', async () => {
    for (let index = 0; index < 1_000; index += 1) replica.recordDenial(`${index % 5}`);
    await advance(60_000);
    expect([readDenials()?.[0]?.count, countWrites()]).toEqual([5, 1]);
  });

  test('many objects are counted once each although every write loses its response', async () => {
    guarded.api.fault = ({ verb }) => (verb === 'replace' ? 'loses its answer' : null);
    for (let index = 0; index < 50; index += 1) replica.recordDenial(`${index}`);
    await advance(60_000);
    expect(readDenials()).toMatchObject([{ count: 50, recentObjects: { length: TRIAL_LIMITS.recentObjects } }]);
  });

  test('the number of entries and the length of their texts are bounded', async () => {
    for (let index = 0; index < 50; index += 1) replica.recordDenial('a', `Reason${index}`, '\u001B[2J'.repeat(999));
    await advance(60_000);
    expect(readDenials()).toHaveLength(TRIAL_LIMITS.denials);
    expect(readDenials()?.[0]?.lastCaller).toMatch(/^[[2J ]{252}…$/);
    expect(readDenials()?.[0]?.operations?.[0]?.callers).toEqual([readDenials()?.[0]?.lastCaller]);
  });

  test('an earlier request that is written later is not the last one', async () => {
    const other = startReplica(guarded);
    replica.recordDenial('a', 'QuorumAtRisk', 'earlier');
    await advance(10);
    other.recordDenial('b', 'QuorumAtRisk', 'later');
    await other.recorder.close(1_000);
    await advance(1_000);
    expect(readDenials()).toMatchObject([{ count: 2, lastCaller: 'later' }]);
  });
});

describe('a replica that stops', () => {
  test('writes its entries first, also after a conflict', async () => {
    await replica.deletePod('etcd-0');
    guarded.api.hold = ({ verb }, at) => {
      if (verb === 'replace' && at === 'start' && countWrites() === 1) guarded.reserve('etcd-1');
    };
    const atExit = replica.recorder.close(4_000).then(readDenials);
    await advance(4_000);
    expect(await atExit).toMatchObject([{ count: 1 }]);
    expect(getRawLedger(guarded.api.at('EtcdGuard', 'etcd'))).toHaveProperty('uid-of-etcd-1');
  });

  test('gives up at the timeout', async () => {
    replica.recordDenial('a');
    guarded.api.fault = () => UNAVAILABLE;
    await Promise.all([replica.recorder.close(1_000), advance(60_000)]);
    expect(guarded.api.calls.length).toBeLessThan(15);
  });
});

test('two recorders, a reservation and the reconciler erase nothing, however their calls overlap', async () => {
  const delays = fc.array(fc.nat(150), { minLength: 40, maxLength: 40 });
  const property = fc.asyncProperty(delays, async (delaysMs) => {
    vi.clearAllTimers();
    await startTrial();
    const { api } = guarded;
    const remainingMs = [...delaysMs];
    const other = startReplica(guarded);
    api.merge('EtcdGuard', 'etcd', { status: { leader: 'outdated', trial: { ofNewerVersion: 1 } } });
    api.hold = ({ plural }) => (plural === 'etcdguards' ? sleep(remainingMs.pop() ?? 0) : undefined);
    replica.reconciler.start();
    for (const uid of ['a', 'b']) replica.recordDenial(uid);
    for (const uid of ['b', 'c']) other.recordDenial(uid);
    await Promise.all([other.evict('etcd-0'), advance(20_000)]);
    expect(api.at('EtcdGuard', 'etcd')['status']).toMatchObject({
      leader: 'etcd-0',
      disruptedPods: { 'uid-of-etcd-0': { pod: 'etcd-0' } },
      trial: { wouldDeny: [{ count: 3 }], wouldTransfer: { count: 1 }, ofNewerVersion: 1 },
    });
    expect(readTrial(guarded)).not.toHaveProperty('gaps');
  });
  await fc.assert(property, { numRuns: countCases(25) });
});
