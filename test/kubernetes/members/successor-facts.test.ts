import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, nodeObject, podObject, statefulSetObject } from '../../fakes/kubernetes-objects.ts';
import { eviction } from '../../fakes/requests.ts';
import { reviewPod } from '../guards/reviewing.ts';

/** A StatefulSet of etcd behind the guard, whose pods were created one after another. */
function setUp(size: number, leader: number) {
  const pods = Array.from({ length: size }, (_, ordinal) => `etcd-${ordinal}`);
  const etcd = new FakeEtcd(pods);
  etcd.setLeader(`etcd-${leader}`);
  const api = new FakeKubernetes(guardObject());
  const context = { api, connect: () => etcd, nowMs: Date.now, onView: () => undefined };
  const guards = new KubernetesSource(new ClusterReader(context), 'name');
  let revision = '';
  let createdPods = 0;
  const setTemplate = (updateRevision: string): void => {
    revision = updateRevision;
    api.put({ ...statefulSetObject('etcd', size), status: { updateRevision } });
  };
  const createPod = (name: string): void => {
    createdPods += 1;
    const labels = { app: 'etcd', 'controller-revision-hash': revision };
    const pod = podObject(name, { owner: 'etcd', labels, uid: `pod-${createdPods}` });
    const creationTimestamp = new Date(createdPods * 1_000).toISOString();
    api.put({ ...pod, metadata: { ...pod.metadata, creationTimestamp } });
    // Under load the member that was started last is a few entries behind.
    for (const member of etcd.members) member.lagEntries = member.pod === name ? 3 : 0;
  };
  const replacePod = async (name: string): Promise<void> => {
    const { verdict } = await reviewPod(guards, eviction(name));
    expect(verdict).toMatchObject({ kind: 'allow' });
    createPod(name);
  };
  setTemplate('old');
  pods.forEach(createPod);
  return { pods, etcd, api, setTemplate, replacePod };
}

/** Returns the orders that start at each pod, forwards and backwards. For three pods these are all orders. */
function listOrders(pods: readonly string[]): readonly (readonly string[])[] {
  const rotations = pods.map((_, start) => [...pods.slice(start), ...pods.slice(0, start)]);
  return [...rotations, ...rotations.map((order) => order.toReversed())];
}

describe.each([3, 5].flatMap((size) => Array.from({ length: size }, (_, leader) => [size, leader])))(
  'with %i members, of which etcd-%i leads,',
  (size = 0, leader = 0) => {
    test('a rolling update changes the leader once, or twice if the first pod to go leads', async () => {
      const { pods, etcd, setTemplate, replacePod } = setUp(size, leader);
      setTemplate('new');
      for (const pod of pods.toReversed()) await replacePod(pod);
      expect(etcd.moves).toEqual(leader === size - 1 ? ['etcd-0', 'etcd-1'] : [`etcd-${leader + 1}`]);
    });

    test('draining all nodes changes the leader once, or twice if the first node has the leader', async () => {
      for (const order of listOrders(setUp(size, leader).pods)) {
        const { etcd, replacePod } = setUp(size, leader);
        for (const pod of order) await replacePod(pod);
        const changes = order[0] === `etcd-${leader}` ? 2 : 1;
        expect({ order, changes: etcd.moves.length }).toEqual({ order, changes });
      }
    });
  },
);

test('prefers an updated pod to a newer one that a rollback has made outdated', async () => {
  const { etcd, setTemplate, replacePod } = setUp(3, 0);
  setTemplate('new');
  await replacePod('etcd-2');
  setTemplate('old');
  await replacePod('etcd-0');
  expect(etcd.moves).toEqual(['etcd-1']);
});

test('takes the newest pod if the StatefulSet can’t be read', async () => {
  const { etcd, api, setTemplate, replacePod } = setUp(3, 0);
  setTemplate('new');
  api.fault = ({ plural }) => (plural === 'statefulsets' ? new ApiError('refused', '503') : null);
  await replacePod('etcd-0');
  expect(etcd.moves).toEqual(['etcd-2']);
});

test.each([
  ['karpenter.sh/disrupted', 'etcd-1'],
  ['karpenter.sh/disruption', 'etcd-1'],
  ['ToBeDeletedByClusterAutoscaler', 'etcd-1'],
  ['dedicated', 'etcd-2'],
])('with the taint %s on the node of etcd-2, leadership goes to %s', async (key, successor) => {
  const { etcd, api, replacePod } = setUp(3, 0);
  api.put({ ...nodeObject('node-of-etcd-2'), spec: { taints: [{ key, effect: 'NoSchedule' }] } });
  await replacePod('etcd-0');
  expect(etcd.moves).toEqual([successor]);
});
