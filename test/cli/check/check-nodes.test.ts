import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { checkNode, planDrainOrder } from '../../../src/cli/check/check-nodes.ts';
import type { EtcdPod } from '../../../src/cli/check/etcd-on-nodes.ts';
import type { GuardAccess } from '../../../src/cli/guards/access.ts';
import { SEATS } from '../../../src/webhook/admission/flow-control.ts';
import { buildPodFromName } from '../../../src/status/dry-run.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';

/** A cluster that etcd-0 leads, which may hand over for a drain. */
function setUp(count: number) {
  const pods = Array.from({ length: count }, (_, at) => `etcd-${at}`);
  const source = createSource(new FakeEtcd(pods), loadedGuard({ pods, policy: { leader: 'HandOff' } }));
  const guards: GuardAccess = {
    namespace: 'default',
    source,
    api: null,
    find: async () => source.guards.map((one) => one.snapshot()),
    readPod: async () => null,
    recordEvent: async () => null,
    close: () => source.close(),
  };
  const context = { guards, via: 'direct', printNote: () => undefined } as const;
  const check = (node: string, ...names: readonly string[]) => {
    const found = names.map((name): EtcdPod => ({
      pod: buildPodFromName('default', name),
      guard: 'etcd',
      standIn: false,
      isRecordedLeader: false,
    }));
    return checkNode(node, { pods: found, hasMemberWithoutPod: false }, context);
  };
  return { context, check, source };
}

test('judges the second member on a node as if the first had gone, the leader last', async () => {
  const { pods, decision } = await setUp(3).check('one', 'etcd-0', 'etcd-1');
  expect(pods.map(({ pod, dryRun }) => [pod.name, dryRun.decision])).toEqual([
    ['etcd-1', 'allow'],
    ['etcd-0', 'deny'],
  ]);
  expect(decision).toBe('deny');
});

test('does not count a member as gone when its eviction is denied', async () => {
  const { pods } = await setUp(3).check('one', 'etcd-0', 'etcd-1', 'etcd-2');
  const found = pods.map(({ pod, dryRun: { decision, view } }) => [pod.name, decision, view?.healthyVoters]);
  expect(found).toEqual([
    ['etcd-1', 'allow', 3],
    ['etcd-2', 'deny', 2],
    ['etcd-0', 'deny', 2],
  ]);
});

test('says that a member would be evicted first, not that its deletion was allowed', async () => {
  const { pods } = await setUp(3).check('one', 'etcd-0', 'etcd-1', 'etcd-2');
  for (const { dryRun } of pods.slice(1)) {
    expect(dryRun.message).toContain('etcd-1 would be evicted first');
    expect(dryRun.message).not.toMatch(/was allowed|never deleted/);
  }
});

test('groups nodes into rounds that keep the quorum, with the leader’s node last', async () => {
  const { context, check } = setUp(5);
  const nodes = await Promise.all([0, 1, 2, 3, 4].map((at) => check(`node-${at}`, `etcd-${at}`)));
  const rounds = await planDrainOrder(nodes, context);
  expect(rounds.map((round) => round.map(({ node }) => node))).toEqual([
    ['node-1', 'node-2'],
    ['node-3', 'node-4'],
    ['node-0'],
  ]);
});

test('has no more dry runs in flight than a replica has seats', async () => {
  const { check, source } = setUp(3);
  const read = source.read.bind(source);
  const inFlight = { now: 0, most: 0 };
  source.read = async (pod) => {
    inFlight.now += 1;
    inFlight.most = Math.max(inFlight.most, inFlight.now);
    await nextTurn();
    inFlight.now -= 1;
    return read(pod);
  };
  const names = Array.from({ length: 5 * SEATS }, (_, at) => `other-${at}`);
  const { pods } = await check('one', ...names);
  expect([pods.length, inFlight.most]).toEqual([names.length, SEATS]);
});
