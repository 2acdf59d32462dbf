import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { parseMemberId } from '../../../../src/decision/member-id.ts';
import { ReadinessGates, UNHEALTHY_GRACE_MS } from '../../../../src/addons/injection/cluster/readiness-gates.ts';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../../src/kubernetes/guards/cluster-reader.ts';
import { FakeEtcd } from '../../../fakes/etcd.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { guardObject, podObject } from '../../../fakes/kubernetes-objects.ts';
import { useFakeTimers } from '../../../concurrency/fake-timers.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const NOW = '2026-03-04T05:06:07.000Z';
const READY = { type: 'Ready', status: 'False', reason: 'ReadinessGatesNotReady' };
const GATED = {
  spec: { readinessGates: [{ conditionType: 'etcd-guard.io/InSync' }] },
  status: { conditions: [READY] },
};
const GOOD = 'True HealthyVoter: Its member is a healthy voter that has caught up.';

const statusSchema = z.object({
  conditions: z.array(
    z.object({
      type: z.string(),
      status: z.string(),
      reason: z.string(),
      message: z.string().optional(),
      lastTransitionTime: z.string().optional(),
    }),
  ),
});

let etcd: FakeEtcd;
let api: FakeKubernetes;
let gates: ReadinessGates;
let holding: boolean;
let clock: ReturnType<typeof useFakeTimers>;
let failures: ApiError[];

beforeEach(() => {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(guardObject(), ...PODS.map((pod) => podObject(pod, GATED)));
  holding = true;
  clock = useFakeTimers(Date.parse(NOW));
  failures = [];
  gates = new ReadinessGates({
    api,
    mayWrite: () => holding,
    onFailed: (_about, error) => failures.push(error),
  });
});
afterEach(() => {
  vi.useRealTimers();
});

/** Reconciles once, as the status reconciler does. Returns true if some pod is waiting. */
async function reconcile(): Promise<boolean> {
  const reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.parse(NOW),
    onView: () => undefined,
  });
  try {
    const seen = await reader.resolve(api.at('EtcdGuard', 'etcd'), () => 1_000);
    return await gates.onReconciled('default/etcd', seen, await etcd.ask(seen.cluster.endpoints, 0));
  } finally {
    reader.close();
  }
}

function readCondition(pod: string) {
  const { conditions } = statusSchema.parse(api.at('Pod', pod)['status']);
  expect(conditions[0]).toEqual(READY);
  return conditions.find(({ type }) => type === 'etcd-guard.io/InSync');
}

function describeCondition(pod: string): string {
  const { status = '', reason = '', message = '' } = readCondition(pod) ?? {};
  return `${status} ${reason}: ${message}`;
}

function countWrites(): number {
  return api.calls.filter(({ verb }) => verb === 'patch').length;
}

describe('a pod with the readiness gate', () => {
  test('gets the condition written once when its member is a healthy voter', async () => {
    expect(await reconcile()).toBe(false);
    expect(PODS.map(describeCondition)).toEqual([GOOD, GOOD, GOOD]);
    expect(readCondition('etcd-1')?.lastTransitionTime).toBe(NOW);
    expect(countWrites()).toBe(3);
    await reconcile();
    expect(countWrites()).toBe(3);
  });

  test('stays unready while its member is behind, without a write for each change of the lag', async () => {
    etcd.member('etcd-2').lagEntries = 5_000;
    expect(await reconcile()).toBe(true);
    expect(describeCondition('etcd-2')).toBe('False Behind: Its member is 5000 entries behind.');
    const before = countWrites();
    etcd.member('etcd-2').lagEntries = 1_000;
    expect(await reconcile()).toBe(true);
    expect(countWrites()).toBe(before);
    etcd.member('etcd-2').lagEntries = 999;
    expect(await reconcile()).toBe(false);
    expect(describeCondition('etcd-2')).toBe(GOOD);
  });

  test.each<[string, () => void, string]>([
    ['is silent', () => etcd.stop('etcd-2'), 'False NoAnswer: Its member does not answer: connection refused.'],
    [
      'rejects the request',
      () => void (etcd.member('etcd-2').reach = 'forbids'),
      'False NoAnswer: Its member does not answer: this etcd wants a user for Status, and none is configured (user name is empty).',
    ],
    [
      'names another leader',
      () => void (etcd.member('etcd-2').names = parseMemberId('a2')),
      'False Unhealthy: Its member does not name the confirmed leader.',
    ],
    [
      'has no leader, like all others',
      () => PODS.forEach((pod) => void (etcd.member(pod).names = null)),
      'False NoLeader: No quorum of voters agrees on a leader.',
    ],
    [
      'is the only one running',
      () => {
        etcd.stop('etcd-0');
        etcd.stop('etcd-1');
      },
      'False NoMemberList: No quorum of voters agrees on a member list.',
    ],
  ])('stays unready while its member %s', async (_what, happens, expected) => {
    happens();
    expect(await reconcile()).toBe(true);
    expect(describeCondition('etcd-2')).toBe(expected);
  });

  test('stays unready while its member is a learner', async () => {
    etcd = new FakeEtcd(PODS, ['etcd-3']);
    api.put(podObject('etcd-3', GATED));
    expect(await reconcile()).toBe(true);
    expect(describeCondition('etcd-3')).toBe('False Learner: Its member is a learner, without a vote.');
    expect(describeCondition('etcd-0')).toBe(GOOD);
  });

  test('stays unready while it answers as a member that the cluster does not list', async () => {
    const stranger = new FakeEtcd(['a', 'b', 'c', 'd', 'etcd-3']);
    api.put(podObject('etcd-3', GATED));
    const ask = etcd.ask.bind(etcd);
    etcd.ask = async (endpoints, withinMs) =>
      new Map(
        [...(await ask(endpoints, withinMs)), ...(await stranger.ask(endpoints, withinMs))].filter(
          ([pod], index) => (pod === 'etcd-3') === index >= endpoints.length,
        ),
      );
    expect(await reconcile()).toBe(true);
    expect(describeCondition('etcd-3')).toBe(
      'False NotAMember: It answers as member a5, which the cluster does not list.',
    );
  });
});

describe('a pod that was ready', () => {
  beforeEach(reconcile);

  test.each<[string, () => void]>([
    ['can’t be reached', () => etcd.stop('etcd-2')],
    ['rejects the request', () => void (etcd.member('etcd-2').reach = 'forbids')],
    ['has no leader', () => PODS.forEach((pod) => void (etcd.member(pod).names = null))],
    ['is the only one running', () => ['etcd-0', 'etcd-1'].forEach((pod) => etcd.stop(pod))],
  ])('stays ready indefinitely when its member %s', async (_what, happens) => {
    const before = countWrites();
    happens();
    for (const _ of [1, 2, 3]) {
      await reconcile();
      await clock.advance(10 * UNHEALTHY_GRACE_MS);
    }
    expect(describeCondition('etcd-2')).toBe(GOOD);
    expect(countWrites()).toBe(before);
  });

  test('stays ready for a grace period when its member is behind, and then turns unready', async () => {
    etcd.member('etcd-2').lagEntries = 5_000;
    expect(await reconcile()).toBe(true);
    await clock.advance(UNHEALTHY_GRACE_MS - 1);
    expect(await reconcile()).toBe(true);
    expect(describeCondition('etcd-2')).toBe(GOOD);
    await clock.advance(1);
    expect(await reconcile()).toBe(true);
    expect(describeCondition('etcd-2')).toBe('False Behind: Its member is 5000 entries behind.');
    expect(readCondition('etcd-2')?.lastTransitionTime).toBe('2026-03-04T05:06:17.000Z');
  });

  test('gets a new grace period when its member has caught up in between', async () => {
    const member = etcd.member('etcd-2');
    for (const lagEntries of [5_000, 0, 5_000]) {
      member.lagEntries = lagEntries;
      await reconcile();
      await clock.advance(UNHEALTHY_GRACE_MS - 1);
    }
    await reconcile();
    expect(describeCondition('etcd-2')).toBe(GOOD);
  });

  test('stays ready while its deletion is only reserved, or under way', async () => {
    const time = NOW;
    const entry = { pod: 'etcd-1', time, by: 'alice', reason: 'Spared' };
    api.put(guardObject({ status: { disruptedPods: { 'uid-of-etcd-1': entry } } }));
    api.put(podObject('etcd-2', { ...GATED, terminating: true }));
    const before = countWrites();
    for (const _ of [1, 2]) {
      await reconcile();
      await clock.advance(UNHEALTHY_GRACE_MS);
    }
    expect(countWrites()).toBe(before);
  });

  test('gets a new reason but keeps its transition time while it stays unready', async () => {
    etcd.member('etcd-2').lagEntries = 5_000;
    await reconcile();
    await clock.advance(UNHEALTHY_GRACE_MS);
    await reconcile();
    const { lastTransitionTime } = readCondition('etcd-2') ?? {};
    await clock.advance(5_000);
    etcd.stop('etcd-2');
    await reconcile();
    expect(describeCondition('etcd-2')).toMatch(/^False NoAnswer/);
    expect(readCondition('etcd-2')?.lastTransitionTime).toBe(lastTransitionTime);
  });
});

describe('nothing is written', () => {
  test('to pods without the gate', async () => {
    for (const pod of PODS) api.put(podObject(pod));
    expect(await reconcile()).toBe(false);
    expect(countWrites()).toBe(0);
  });

  test('without the Lease', async () => {
    holding = false;
    await reconcile();
    expect(countWrites()).toBe(0);
  });
});

test('reports a failed write, unless the pod is gone or was replaced', async () => {
  const codes = ['forbidden', 'not-found', 'conflict'] as const;
  api.fault = ({ verb, name }) => {
    if (verb !== 'patch') return null;
    return new ApiError(codes[PODS.indexOf(name)] ?? 'refused', name);
  };
  await reconcile();
  expect(failures.map(({ code }) => code)).toEqual(['forbidden']);
});
