import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import { reviewPodRequest } from '../../../src/webhook/admission/review.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from './guards.ts';
import { deletion, eviction } from '../../fakes/requests.ts';
import { judge, nowMs, formatOutcome, getOutcome, settle } from '../../webhook/admission/reviewing.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function buildCluster(size: number) {
  const pods = Array.from({ length: size }, (_, index) => `etcd-${index}`);
  const etcd = new FakeEtcd(pods);
  return { etcd, source: createSource(etcd, loadedGuard({ pods })) };
}

describe('a reservation that reviews rely on', () => {
  test('is made again when its member comes back between the read and the answer', async () => {
    const { etcd, source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    etcd.stop('etcd-1');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
    etcd.start('etcd-1');
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
  });

  test('is not released by a failed hand-off once another review was allowed under it', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.whenMoved = 'losesItsAnswer';
    const first = judge(source, eviction('etcd-0'));
    await vi.advanceTimersByTimeAsync(100);
    const second = judge(source, eviction('etcd-0'));
    expect(formatOutcome(await settle(second))).toBe('allow Spared');
    expect(formatOutcome(await settle(first))).toBe('deny LeaderProtected');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
  });

  test('survives a hand-off of the same pod that fails', async () => {
    const { etcd, source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    etcd.setLeader('etcd-1');
    etcd.whenMoved = 'fails';
    expect(await getOutcome(source, eviction('etcd-1'))).toBe('deny LeaderProtected');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
  });

  test('is not ended by a silence from before it was made', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.member('etcd-1').reach = 'hangs';
    const late = judge(source, deletion('etcd-2'));
    await vi.advanceTimersByTimeAsync(100);
    etcd.member('etcd-1').reach = 'answers';
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    expect(formatOutcome(await settle(late))).toBe('deny QuorumAtRisk');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
  });

  test('is not ended by a round that was cut short by its review’s deadline', async () => {
    const { etcd, source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    etcd.member('etcd-1').reach = 'hangs';
    const deadline = createDeadline(10_000, nowMs() - 9_490, nowMs);
    await settle(Promise.resolve(reviewPodRequest(deletion('etcd-2'), { guards: source, nowMs }, deadline)));
    etcd.member('etcd-1').reach = 'answers';
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
  });

  test.each([-1, -600])('lasts with a grace period of %i', async (gracePeriodSeconds) => {
    const { source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1', { gracePeriodSeconds }))).toBe('allow Spared');
    await vi.advanceTimersByTimeAsync(119_000);
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
  });
});

test('a slow review does not end a newer reservation because the member was silent earlier', async () => {
  const { etcd, source } = buildCluster(5);
  etcd.member('etcd-4').reach = 'hangs';
  const slow = judge(source, deletion('etcd-1'));
  await vi.advanceTimersByTimeAsync(100);
  etcd.member('etcd-4').reach = 'answers';
  expect(await getOutcome(source, deletion('etcd-4'))).toBe('allow Spared');
  expect(formatOutcome(await settle(slow))).toBe('allow Spared');
  expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
});
