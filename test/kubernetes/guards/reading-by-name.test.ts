import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { AUTO_MADE_LABELS } from '../../../src/kubernetes/guards/auto-made.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, podObject, statusWith } from '../../fakes/kubernetes-objects.ts';
import { buildDeletion, reviewPod } from './reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const ENTRY = { by: 'joe', reason: 'Spared' };

let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse('2026-03-04T05:06:07.000Z') });
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(guardObject({ status: statusWith(PODS) }), ...PODS.map((pod) => podObject(pod)));
  const connect = () => etcd;
  reader = new ClusterReader({ api, connect, nowMs: () => Date.now(), onView: () => undefined });
});
afterEach(() => {
  reader.close();
  vi.useRealTimers();
});

/** The verdict on a DELETE, and what took a consistent LIST for it. */
async function getOutcome(name: string): Promise<string> {
  const before = api.calls.length;
  const judged = reviewPod(new KubernetesSource(reader, 'name'), buildDeletion(api.at('Pod', name)));
  await vi.advanceTimersByTimeAsync(3_000);
  const { verdict } = await judged;
  const lists = api.calls.slice(before).filter(({ verb, cached }) => verb === 'list' && !cached);
  const listed = [...new Set(lists.map(({ plural }) => plural))];
  return [`${verdict.kind} ${verdict.reason}`, ...listed].join(', ');
}

test('a healthy follower and the leader are judged without a list', async () => {
  expect(await getOutcome('etcd-0')).toBe('deny LeaderProtected');
  expect(await getOutcome('etcd-1')).toBe('allow Spared');
});

test('a follower that was replaced is asked at its new address at once', async () => {
  expect(await getOutcome('etcd-0')).toBe('deny LeaderProtected');
  api.put(podObject('etcd-1', { uid: 'its-successor', ip: '10.0.9.9' }));
  const ask = etcd.ask.bind(etcd);
  const asked: (string | null)[] = [];
  etcd.ask = (endpoints, withinMs) => {
    asked.push(...endpoints.map(({ address }) => address));
    return ask(endpoints, withinMs);
  };
  await getOutcome('etcd-0');
  expect(asked).toEqual(['10.0.0.0:2379', '10.0.9.9:2379', '10.0.0.2:2379']);
});

function putGuard(options: Parameters<typeof guardObject>[0], metadata: object = {}): void {
  const guard = guardObject({ status: statusWith(PODS), ...options });
  api.put({ ...guard, metadata: { ...guard.metadata, ...metadata } });
}

describe('while the cache of the API server lags', () => {
  test.each<[string, () => void]>([
    ['was recreated', () => putGuard({}, { uid: 'another' })],
    ['has another spec', () => putGuard({}, { generation: 2 })],
    ['is being deleted', () => putGuard({}, { deletionTimestamp: '2026-03-04T05:06:00Z' })],
    ['is gone', () => api.remove('EtcdGuard', 'etcd')],
  ])('finds a second EtcdGuard when the first %s', async (_, change) => {
    api.stallCache();
    change();
    putGuard({ name: 'second' });
    expect(await getOutcome('etcd-0')).toMatch(/^deny \w+, etcdguards/);
  });

  test.each<[string, () => void]>([
    ['no EtcdGuard', () => api.remove('EtcdGuard', 'etcd')],
    ['a suspended EtcdGuard', () => putGuard({ spec: { suspend: true } })],
  ])('refuses to delete the leader although the cache shows %s', async (_, before) => {
    before();
    api.stallCache();
    putGuard({}, { generation: 2 });
    expect(await getOutcome('etcd-0')).toMatch(/^deny LeaderProtected/);
  });

  test('keeps a leader that a new EtcdGuard protects when the cached one can’t ask etcd', async () => {
    putGuard({ spec: { members: { tls: { secretName: 'gone' } }, policy: { unknown: 'Allow' } } });
    api.stallCache();
    putGuard({ name: 'second' });
    expect(await getOutcome('etcd-0')).toMatch(/^deny AmbiguousGuard/);
  });

  test('keeps a leader that an auto-made EtcdGuard protects when the user’s has seen no quorum', async () => {
    const status = { observedGeneration: 1, members: statusWith(PODS).members };
    putGuard({ spec: { policy: { leader: 'HandOff' } }, status });
    api.stallCache();
    putGuard({ name: 'made', status: { ...status, voters: 3 } }, { labels: AUTO_MADE_LABELS });
    expect(await getOutcome('etcd-0')).toMatch(/^deny LeaderProtected/);
  });

  test('uses the ledger of a user’s new EtcdGuard, not that of the auto-made one before it', async () => {
    putGuard({}, { labels: AUTO_MADE_LABELS });
    api.stallCache();
    const entry = { ...ENTRY, pod: 'etcd-2', time: '2026-03-04T05:06:00Z' };
    putGuard({
      name: 'second',
      status: { ...statusWith(PODS), disruptedPods: { 'uid-of-etcd-2': entry } },
    });
    expect(await getOutcome('etcd-1')).toMatch(/^deny QuorumAtRisk/);
  });

  test('does not call a pod ambiguous because of an EtcdGuard that is gone', async () => {
    putGuard({ name: 'second' });
    api.stallCache();
    api.remove('EtcdGuard', 'second');
    expect(await getOutcome('etcd-1')).toMatch(/^allow Spared/);
  });

  test('still makes and honours reservations', async () => {
    api.stallCache();
    putGuard({});
    expect(await getOutcome('etcd-1')).toBe('allow Spared');
    expect(await getOutcome('etcd-2')).toBe('deny QuorumAtRisk');
  });
});

describe('all pods are listed', () => {
  test('when the status is of another generation', async () => {
    api.put(guardObject({ status: { ...statusWith(PODS), observedGeneration: 0 } }));
    expect(await getOutcome('etcd-1')).toBe('allow Spared, etcdguards, pods');
  });

  test('when a member has no known pod, since it may still have one', async () => {
    api.put(guardObject({ status: statusWith(['etcd-0']) }));
    expect(await getOutcome('etcd-1')).toBe('allow Spared, etcdguards, pods');
  });

  test('when one pod can’t be read', async () => {
    const failure = new ApiError('timeout', 'no answer');
    api.fault = ({ verb, name }) => (verb === 'get' && name === 'etcd-2' ? failure : null);
    expect(await getOutcome('etcd-1')).toBe('allow Spared, etcdguards, pods');
  });

  test('when a member is silent, since its pod may have been replaced', async () => {
    etcd.stop('etcd-2');
    expect(await getOutcome('etcd-0')).toBe('deny LeaderProtected, etcdguards, pods');
  });

  test('before leadership is handed over', async () => {
    putGuard({ spec: { policy: { leader: 'HandOff' } } });
    expect(await getOutcome('etcd-0')).toBe('allow Spared, etcdguards, pods');
  });

  test('before a deletion is refused for the quorum', async () => {
    api.remove('Pod', 'etcd-2');
    expect(await getOutcome('etcd-1')).toBe('deny QuorumAtRisk, etcdguards, pods');
  });
});

test('a ledger entry counts while its pod exists, even after its labels have changed', async () => {
  const disruptedPods = {
    'uid-of-etcd-2': { ...ENTRY, pod: 'etcd-2', time: '2026-03-04T05:06:00Z' },
  };
  api.put(guardObject({ status: { ...statusWith(PODS), disruptedPods } }));
  api.put(podObject('etcd-2', { labels: { app: 'other' } }));
  expect(await getOutcome('etcd-1')).toMatch(/^deny QuorumAtRisk/);
});

test('unknown: Allow does not allow deleting a leader that the first round named, if the second names none', async () => {
  putGuard({ spec: { policy: { unknown: 'Allow' } } });
  etcd.stop('etcd-2');
  etcd.hold = () => {
    if (etcd.calls.length > 1) etcd.member('etcd-1').reach = 'hangs';
  };
  expect(await getOutcome('etcd-0')).toMatch(/^deny LeaderProtected/);
  expect(etcd.calls).toEqual(['ask', 'ask']);
});

describe.each(['pods', 'etcdguards'])('when a LIST of %s fails', (listed) => {
  beforeEach(() => {
    api.fault = ({ verb, plural, cached }) =>
      verb === 'list' && plural === listed && !cached ? new ApiError('timeout', 'no answer') : null;
  });

  test('nothing is concluded from a pod that was not read', async () => {
    putGuard({ status: statusWith(['etcd-0']) });
    expect(await getOutcome('etcd-1')).toMatch(/^deny Unverifiable/);
  });

  test('unknown: Allow does not allow deleting a member just found to be the leader or needed', async () => {
    putGuard({ spec: { policy: { unknown: 'Allow' } } });
    api.remove('Pod', 'etcd-2');
    expect(await getOutcome('etcd-0')).toMatch(/^deny LeaderProtected, etcdguards/);
    expect(await getOutcome('etcd-1')).toMatch(/^deny QuorumAtRisk, etcdguards/);
  });
});
