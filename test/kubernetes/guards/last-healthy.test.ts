import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { buildDeletion, reviewInFakeTime } from './reviewing.ts';

const NOW_MS = Date.parse('2026-03-04T05:06:07.000Z');

beforeEach(() => void vi.useFakeTimers({ now: NOW_MS }));
afterEach(() => void vi.useRealTimers());

const formatAgo = (seconds: number) => new Date(NOW_MS - seconds * 1_000).toISOString();

function buildCondition(type: string, status: string, sinceSeconds: number) {
  const lastTransitionTime = formatAgo(sinceSeconds);
  return { type, status, reason: 'Any', message: 'any', lastTransitionTime, observedGeneration: 1 };
}

function buildStatus(reachableSince: number, healthy: string, healthySince: number, checkedAgo = 0) {
  return {
    conditions: [buildCondition('Reachable', 'True', reachableSince), buildCondition('Healthy', healthy, healthySince)],
    lastCheckTime: formatAgo(checkedAgo),
  };
}

/** Returns the denial for etcd-1, while etcd-2 has no pod. */
async function readDenial(status: Readonly<Record<string, unknown>>): Promise<string> {
  const etcd = new FakeEtcd(['etcd-0', 'etcd-1', 'etcd-2']);
  etcd.stop('etcd-2');
  const api = new FakeKubernetes(guardObject({ status }), podObject('etcd-0'), podObject('etcd-1'));
  const reader = new ClusterReader({ api, connect: () => etcd, nowMs: () => Date.now(), onView: () => undefined });
  const { verdict } = await reviewInFakeTime(new KubernetesSource(reader), buildDeletion(podObject('etcd-1')));
  reader.close();
  return verdict.message;
}

test.each([
  ['the status does not show the deletion yet', buildStatus(900, 'True', 900, 80)],
  ['all voters were healthy a minute ago', buildStatus(900, 'False', 60)],
])('a voter without a pod was just deleted if %s', async (_, status) => {
  const denial = await readDenial(status);
  expect(denial).toContain('etcd-1 has to wait: etcd-2 was just deleted');
  expect(denial).not.toMatch(/selector|remove|suspend/);
});

test.each([
  ['it has been missing for minutes', buildStatus(900, 'False', 121)],
  ['it was missing when etcd first answered', buildStatus(10, 'False', 10)],
  ['nothing has updated the status for minutes', buildStatus(900, 'True', 900, 121)],
  ['there is no status', {}],
])('a voter without a pod gets the longer advice if %s', async (_, status) => {
  expect(await readDenial(status)).toMatch(/etcd-2 has no pod that.*selector.*suspend/s);
});
