import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { MemberId } from '../../src/decision/member-id.ts';
import { metricDescriptions } from '../../src/statefulsets/metrics.ts';
import { serveKubernetes } from '../../src/statefulsets/webhook.ts';
import { METRICS_VERSIONS, type FakeMetrics, type MetricsVersion } from '../fakes/etcd-metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import {
  CONTEXT,
  GuardedStatefulSet,
  PODS,
  review,
  REVIEW_TIMEOUT_MS,
  shareMetrics,
} from '../faults/guarded-stateful-set.ts';
import { byMetrics, deletesClaims } from '../faults/steps.ts';

const metrics = shareMetrics(metricDescriptions);
const getIds = (pods: readonly string[]): readonly MemberId[] => pods.map((pod) => new FakeEtcd(PODS).member(pod).id);

/** All of its pods show as running, as they do once the kubelet has restarted their containers. */
let guarded: GuardedStatefulSet;

beforeEach(() => {
  guarded = new GuardedStatefulSet();
});

async function scale(replicas: number): Promise<string> {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const [oldObject, object] = [3, replicas].map((count) => ({ metadata: { name: 'etcd' }, spec: { replicas: count } }));
  const { handle } = serveKubernetes({ ...CONTEXT, reader: guarded.reader, metrics });
  const request = { operation: 'UPDATE', subResource: 'scale', name: 'etcd', oldObject, object };
  const outcome = review(handle, 'statefulsets', request);
  await vi.advanceTimersByTimeAsync(REVIEW_TIMEOUT_MS);
  return outcome;
}

function report(pod: string, page: Parameters<FakeMetrics['reports']['set']>[1]): void {
  guarded.metrics.reports.set(pod, { ...guarded.metrics.reports.get(pod), ...page });
}

/** Removes the last members from etcd. Their processes exit, and etcd-0 leads. */
function removeMembers(version: MetricsVersion, replicas: number): void {
  byMetrics(version)(guarded);
  guarded.etcd = new FakeEtcd(PODS.slice(0, replicas));
  for (const pod of PODS.slice(0, replicas)) report(pod, { disconnectedPeers: getIds(PODS.slice(replicas)) });
}

/** Makes etcd-0 count these peers as connected, and the other removed member as disconnected. */
function keepConnected(pods: readonly string[]): void {
  const others = PODS.slice(1).filter((pod) => !pods.includes(pod));
  report('etcd-0', { connectedPeers: getIds(pods), disconnectedPeers: getIds(others) });
}

describe.each(METRICS_VERSIONS)('by the metrics of etcd %s, a scale-down after member remove', (version) => {
  test.each([[[]], [['etcd-1']], [['etcd-1', 'etcd-2']]])(
    'passes if the leader counts %j as connected',
    async (pods) => {
      removeMembers(version, 1);
      keepConnected(pods);
      expect(await scale(1)).toBe('allowed');
    },
  );

  test.each([1, 2])('to %i passes once the others have elected a leader in place of the removed one', async (to) => {
    removeMembers(version, to);
    let rounds = 0;
    guarded.metrics.onRound = () => report('etcd-0', { isLeader: ++rounds > 4 });
    expect(await scale(to)).toBe('allowed');
  });

  test('to two needs an exact list if the election outlasts the review', async () => {
    removeMembers(version, 2);
    for (const pod of ['etcd-0', 'etcd-1']) report(pod, { isLeader: false, hasLeader: false });
    expect(await scale(2)).toBe(version === '3.6' ? 'allowed' : 'Unverifiable');
  });

  test.each([1, 2])('to %i passes if a member that stays is too slow to answer once', async (to) => {
    removeMembers(version, to);
    const reaches = ['hangs'] as const;
    let rounds = 0;
    guarded.metrics.onRound = () => void guarded.metrics.reachByPod.set('etcd-0', reaches[rounds++] ?? 'answers');
    expect(await scale(to)).toBe('allowed');
  });

  test('needs a confirmed leader if it deletes PVCs', async () => {
    deletesClaims(guarded);
    removeMembers(version, 2);
    for (const pod of ['etcd-0', 'etcd-1']) report(pod, { isLeader: false, hasLeader: false });
    expect(await scale(2)).toBe('Unverifiable');
  });
});

describe.each(METRICS_VERSIONS)('by the metrics of etcd %s, a scale-down without member remove', (version) => {
  beforeEach(() => void byMetrics(version)(guarded));

  test('is denied while all members work', async () => {
    expect(await scale(1)).toBe('QuorumAtRisk');
  });

  test('is denied if the removed pods have crashed', async () => {
    for (const pod of PODS.slice(1)) guarded.etcd.stop(pod);
    expect(await scale(1)).toBe('Unverifiable');
  });

  test('is denied if the member that stays notices that crash only during the review', async () => {
    for (const pod of PODS.slice(1)) guarded.etcd.stop(pod);
    let rounds = 0;
    guarded.metrics.onRound = () => report('etcd-0', { hasLeader: ++rounds <= 4 });
    expect(await scale(1)).toBe('Unverifiable');
  });

  test('is denied if the removed pods have crashed, and the leader with a stalled disk has not noticed', async () => {
    for (const pod of PODS.slice(1)) guarded.etcd.stop(pod);
    guarded.metrics.reachByPod.set('etcd-0', 'failsHealth');
    report('etcd-0', { isLeader: true, hasLeader: true });
    expect(await scale(1)).toBe('Unverifiable');
  });

  test("to two is denied if the removed pod has crashed, and the others can't elect a leader without it", async () => {
    guarded.etcd.stop('etcd-2');
    for (const pod of ['etcd-0', 'etcd-1']) report(pod, { isLeader: false, hasLeader: false });
    expect(await scale(2)).toBe('Unverifiable');
  });

  test('is denied if the metrics of the removed pods time out', async () => {
    for (const pod of PODS.slice(1)) guarded.metrics.reachByPod.set(pod, 'hangs');
    expect(await scale(1)).toBe('Unverifiable');
  });

  test('is denied if all pods refuse connections', async () => {
    guarded.metrics.reach = 'refuses';
    expect(await scale(1)).toBe('Unverifiable');
  });
});

test('an exact list shows that pods which refuse connections are still voters', async () => {
  byMetrics('3.6')(guarded);
  for (const pod of PODS.slice(1)) guarded.metrics.reachByPod.set(pod, 'refuses');
  expect(await scale(1)).toBe('Unverifiable');
});

test.each([1, 2])('with the client, a scale-down to %i passes while the others name the removed leader', async (to) => {
  guarded.etcd = new FakeEtcd(PODS.slice(0, to));
  for (const member of guarded.etcd.members) [member.names] = getIds(['etcd-2']);
  expect(await scale(to)).toBe('allowed');
});
