// No advice offers a repair that deletes data while waiting may suffice.
import { describe, expect, test } from 'vitest';
import type { Json } from '../../../src/text/json.ts';
import { start, type SecuredEtcd } from './by-metrics/secured-etcd.ts';

const DESTRUCTIVE = /\breplace\b|\brestore\b|deletes (?:its|their) data/i;
const REPLACE = 'etcd-guard replace etcd-2 -n default';
const LONG_MS = 600_000;

const startWithLogin = () => start('3.6', {}, { readsAllSecrets: true });

type State = (site: SecuredEtcd, pod: string) => void;

function setFalse({ api }: SecuredEtcd, pod: string, condition: Json, status: Json = {}): void {
  const conditions = [{ status: 'False', lastTransitionTime: new Date().toISOString(), ...condition }];
  api.merge('Pod', pod, { status: { conditions, ...status } });
}

const hang: State = ({ etcd }, pod) => void (etcd.member(pod).reach = 'hangs');

const stop: State = (site, pod) => {
  site.etcd.stop(pod);
  setFalse(site, pod, { type: 'Ready' });
};

const loseNode: State = (site, pod) => {
  hang(site, pod);
  setFalse(site, pod, { type: 'Ready' });
};

const unschedule =
  (message: string): State =>
  (site, pod) => {
    site.etcd.stop(pod);
    setFalse(site, pod, { type: 'PodScheduled', reason: 'Unschedulable', message }, { phase: 'Pending' });
  };
const cordon = unschedule('0/3 nodes are available: 1 node(s) were unschedulable.');
const lackNode = unschedule('0/2 nodes are available: 2 node(s) had volume node affinity conflict.');

const crash =
  (restartCount: number): State =>
  (site, pod) => {
    site.etcd.stop(pod);
    const containerStatuses = [{ name: 'etcd', restartCount, state: { terminated: { exitCode: 1 } } }];
    setFalse(site, pod, { type: 'Ready' }, { containerStatuses });
  };

/** Returns all that etcd-guard says about a drain and a scale-down of other pods, and in the status. */
async function readAdvice(site: SecuredEtcd) {
  const [drain, scaleDown] = [await site.evict('etcd-1'), await site.scale(3, 2)];
  const conditions = (site.status.conditions ?? []).map(({ message }) => message);
  expect(drain.outcome).not.toBe('allowed');
  return { drain: drain.message, all: [drain.message, scaleDown.message, ...conditions].join('\n') };
}

describe('a drain beside a member that is down', () => {
  test.each<[string, State, number]>([
    ['is seconds old, and does not listen yet', stop, 5_000],
    ['has no node yet', lackNode, 5_000],
    ['is on a node that has just stopped', loseNode, 5_000],
    ['times out, although its pod is Ready', hang, LONG_MS],
    ['waits for a cordoned node', cordon, LONG_MS],
  ])('is told to wait if that member %s', async (_, enter, ms) => {
    const site = await startWithLogin();
    enter(site, 'etcd-2');
    await site.settle(ms);
    const { drain, all } = await readAdvice(site);
    expect(drain).toMatch(/^Next: wait for /m);
    expect(all).not.toMatch(DESTRUCTIVE);
  });

  test.each<[string, State, number]>([
    ['has crashed repeatedly', crash(5), 5_000],
    ['has had no node for minutes', lackNode, LONG_MS],
    ['has been on a silent node for minutes', loseNode, LONG_MS],
  ])('is offered replace if that member %s', async (_, enter, ms) => {
    const site = await startWithLogin();
    enter(site, 'etcd-2');
    await site.settle(ms);
    expect((await readAdvice(site)).drain).toContain(REPLACE);
  });
});

test('the status offers replace for a member that keeps crashing, and not after its first crash', async () => {
  const site = await startWithLogin();
  crash(0)(site, 'etcd-2');
  await site.settle(5_000);
  expect(site.findCondition('Healthy')?.message).toContain('kubectl logs etcd-2');
  expect((await readAdvice(site)).all).not.toMatch(DESTRUCTIVE);
  await site.settle(LONG_MS);
  expect(site.findCondition('Healthy')?.message).toContain(REPLACE);
});

test('a pod whose member a chart has removed is offered replace only after minutes', async () => {
  const site = await startWithLogin();
  stop(site, 'etcd-2');
  site.keepMembers(2);
  site.restart({ readsAllSecrets: true });
  await site.settle(5_000);
  const { drain, all } = await readAdvice(site);
  expect(drain).toContain('wait for etcd-2 to join again');
  expect(all).not.toMatch(DESTRUCTIVE);
  await site.settle(LONG_MS);
  expect((await readAdvice(site)).drain).toContain(REPLACE);
  expect(site.findCondition('Resilient')?.message).toContain(REPLACE);
});

describe('without a quorum', () => {
  test.each<[string, State]>([
    ['have just stopped', stop],
    ['have no node yet', lackNode],
  ])('the restore is offered only after minutes if two members %s', async (_, enter) => {
    const site = await startWithLogin();
    for (const pod of ['etcd-0', 'etcd-2']) enter(site, pod);
    await site.settle(5_000);
    expect((await readAdvice(site)).all).not.toMatch(DESTRUCTIVE);
    await site.settle(LONG_MS);
    expect((await readAdvice(site)).drain).toContain('restore etcd');
  });

  test('the restore is offered at once if two members have crashed repeatedly', async () => {
    const site = await startWithLogin();
    for (const pod of ['etcd-0', 'etcd-2']) crash(5)(site, pod);
    expect((await readAdvice(site)).drain).toContain('restore etcd');
  });
});
