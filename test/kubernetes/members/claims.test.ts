import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  claimObject,
  guardObject,
  nodeObject,
  podObject,
  statefulSetObject,
} from '../../fakes/kubernetes-objects.ts';
import { putNeighbours, recordCalls } from '../../fakes/neighbours.ts';
import { buildDeletion, reviewPod } from '../guards/reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const WAITING = { containerStatuses: [{ name: 'etcd', state: { waiting: { reason: 'x' } } }] };

/** etcd-0 leads. */
let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;

beforeEach(() => {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(
    guardObject(),
    statefulSetObject('etcd', 3),
    ...PODS.map((pod) => podObject(pod, { spec: claimingSpec(pod), owner: 'etcd' })),
    ...PODS.map((pod) => claimObject(`data-${pod}`)),
    ...PODS.map((pod) => nodeObject(`node-of-${pod}`)),
  );
  reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
});
afterEach(() => reader.close());

/** Its container waits to be started again, and its member is silent. */
function crash(pod: string): void {
  api.put(podObject(pod, { spec: claimingSpec(pod), owner: 'etcd', status: WAITING }));
  etcd.stop(pod);
}

function end(pod: string): void {
  const status = { phase: 'Failed', containerStatuses: [] };
  api.put(podObject(pod, { spec: claimingSpec(pod), owner: 'etcd', status }));
  etcd.stop(pod);
}

async function judge(pod: string) {
  return (await reviewPod(new KubernetesSource(reader), buildDeletion(api.at('Pod', pod)))).verdict;
}

async function getVerdict(pod: string): Promise<string> {
  const { kind, reason } = await judge(pod);
  return `${kind} ${reason}`;
}

const POD = { kind: 'Pod', name: 'etcd-2', uid: 'uid-of-etcd-2' };
const SET = { kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-set-etcd' };

describe.each([
  ['is being deleted', () => api.put(claimObject('data-etcd-2', { terminating: true }))],
  ['has lost its volume', () => api.put(claimObject('data-etcd-2', { phase: 'Lost' }))],
  ['is gone', () => api.remove('PersistentVolumeClaim', 'data-etcd-2')],
  ['belongs to its pod (whenScaled: Delete)', () => api.put(claimObject('data-etcd-2', { owner: POD }))],
  [
    'belongs to a StatefulSet that is gone (whenDeleted: Delete)',
    () => {
      api.put(claimObject('data-etcd-2', { owner: SET }));
      api.remove('StatefulSet', 'etcd');
    },
  ],
  [
    'can’t be read',
    () => {
      api.fault = ({ verb, plural, name }) => {
        const fails = verb === 'list' || name === 'data-etcd-2';
        const isOfClaims = plural === 'persistentvolumeclaims';
        return isOfClaims && fails ? new ApiError('timeout', 'no answer') : null;
      };
    },
  ],
])('when the PVC with a member’s data %s', (_, lose) => {
  test('allows deleting the member while it is down only if a quorum of the others has its data', async () => {
    crash('etcd-2');
    crash('etcd-1');
    lose();
    expect(await getVerdict('etcd-2')).toBe('deny QuorumLost');
    etcd.start('etcd-1');
    expect(await getVerdict('etcd-2')).toBe('allow NothingToLose');
  });

  test('refuses to delete its ended pod while no quorum can be verified', async () => {
    for (const pod of PODS) end(pod);
    lose();
    expect(await getVerdict('etcd-1')).toBe('allow NotRunningHere');
    expect(await getVerdict('etcd-2')).toBe('deny Unverifiable');
  });

  test('refuses to delete the member when the quorum needs it, even with quorum: Warn', async () => {
    api.put(guardObject({ spec: { policy: { quorum: 'Warn' } } }));
    lose();
    etcd.stop('etcd-1');
    expect(await getVerdict('etcd-2')).toBe('deny QuorumAtRisk');
  });

  test('refuses to delete the member when pods can’t be read, even with unknown: Allow', async () => {
    api.put(guardObject({ spec: { policy: { unknown: 'Allow' } } }));
    lose();
    const { fault } = api;
    api.fault = (call) => (call.plural === 'pods' ? new ApiError('timeout', 'busy') : fault(call));
    expect(await getVerdict('etcd-2')).toBe('deny Unverifiable');
    expect(await getVerdict('etcd-1')).toBe('allow Unverifiable');
  });
});

test('allows deleting a healthy follower whose PVC is being deleted, with a warning of data loss', async () => {
  api.put(claimObject('data-etcd-2', { terminating: true }));
  const { kind, reason, warnings } = await judge('etcd-2');
  expect([kind, reason]).toEqual(['allow', 'Spared']);
  expect(warnings).toContain(
    'etcd-2 keeps its data on PVC data-etcd-2, which is being deleted: the data is deleted with the pod, unless the volume is retained.',
  );
});

test('does not count on a member whose PVC is being deleted, but allows deleting that member', async () => {
  api.put(claimObject('data-etcd-1', { terminating: true }));
  const { kind, message } = await judge('etcd-2');
  expect(kind).toBe('deny');
  expect(message).toContain('etcd-1 would lose its data with its pod (on PVC data-etcd-1, which is being deleted).');
  expect(await getVerdict('etcd-1')).toBe('allow Spared');
});

test('treats a PVC owned by an existing StatefulSet as outliving its pod', async () => {
  crash('etcd-2');
  crash('etcd-1');
  api.put(claimObject('data-etcd-2', { owner: SET }));
  expect(await getVerdict('etcd-2')).toBe('allow KnownDown');
});

test('treats PVCs owned by a StatefulSet of another API group as outliving their pods', async () => {
  const owner = { ...SET, apiVersion: 'apps.kruise.io/v1beta1' };
  api.remove('StatefulSet', 'etcd');
  for (const pod of PODS) api.put(claimObject(`data-${pod}`, { owner }));
  expect(await getVerdict('etcd-2')).toBe('allow Spared');
});

test('ignores a terminating PVC that holds only a backup', async () => {
  const spec = claimingSpec('etcd-2');
  const volumes = [...spec.volumes, { name: 'backup', persistentVolumeClaim: { claimName: 'backup' } }];
  const [etcdContainer] = spec.containers;
  const volumeMounts = [...(etcdContainer?.volumeMounts ?? []), { name: 'backup', mountPath: '/backup' }];
  const containers = [{ ...etcdContainer, volumeMounts }];
  crash('etcd-1');
  crash('etcd-2');
  api.put(podObject('etcd-2', { spec: { ...spec, volumes, containers }, status: WAITING }));
  api.put(claimObject('backup', { terminating: true }));
  expect(await getVerdict('etcd-2')).toBe('allow KnownDown');
});

test('does not take a PVC for surviving without the permission to read it', async () => {
  crash('etcd-2');
  crash('etcd-1');
  api.fault = ({ plural }) => (plural === 'persistentvolumeclaims' ? new ApiError('forbidden', 'no such right') : null);
  expect(await getVerdict('etcd-2')).toMatch(/^deny /);
});

test('lists the PVCs without the label that only the pods of a StatefulSet get', async () => {
  const label = 'statefulset.kubernetes.io/pod-name';
  const selector = { matchLabels: { app: 'etcd' }, matchExpressions: [{ key: label, operator: 'Exists' }] };
  api.put(guardObject({ spec: { selector } }));
  for (const pod of PODS) {
    api.put(podObject(pod, { spec: claimingSpec(pod), owner: 'etcd', labels: { app: 'etcd', [label]: pod } }));
    api.put(claimObject(`data-${pod}`, { labels: { app: 'etcd' } }));
  }
  expect(await getVerdict('etcd-2')).toBe('allow Spared');
  const claimCalls = api.calls.filter(({ plural }) => plural === 'persistentvolumeclaims');
  expect(new Set(claimCalls.filter(({ verb }) => verb === 'list').map(({ name }) => name))).toEqual(
    new Set(['app=etcd']),
  );
});

test('reviews a pod with no more API calls beside 100 other EtcdGuards, and reads none of their PVCs', async () => {
  api.put(guardObject({ status: { voters: 3 } }));
  api.put(podObject('db-0', { labels: { app: 'db' } }));
  const review = async () => [
    await recordCalls(api, () => getVerdict('etcd-0')),
    await recordCalls(api, () => getVerdict('db-0')),
  ];
  const alone = await review();
  expect(alone.map(({ calls }) => calls.length)).toEqual([7, 1]);
  putNeighbours(api, 100);
  expect(await review()).toEqual(alone);
  const claimCalls = api.calls.filter(({ plural }) => plural === 'persistentvolumeclaims');
  expect(new Set(claimCalls.map(({ name }) => name))).toEqual(
    new Set(['app=etcd', ...PODS.map((pod) => `data-${pod}`)]),
  );
});

test.each([
  ['StatefulSet', () => ({ ...SET, uid: 'earlier' })],
  ['pod', (name: string) => ({ ...POD, name, uid: 'earlier' })],
])('advises only the removal of the owner if the PVCs belong to an earlier %s', async (_, getOwner) => {
  for (const pod of PODS) api.put(claimObject(`data-${pod}`, { owner: getOwner(pod) }));
  const { message } = await judge('etcd-1');
  expect(message).toMatch(/Next: .*\n {2}kubectl patch pvc data-etcd-0 data-etcd-1 data-etcd-2 -n default .*\n\[/);
});

test('does not offer to keep a PVC of a deleted owner that is Terminating already', async () => {
  api.put(claimObject('data-etcd-2', { owner: { ...SET, uid: 'earlier' }, terminating: true }));
  expect((await judge('etcd-1')).message).toContain('Next: replace etcd-2 first');
});

test.each([
  ['ContainerCreating', 'has to wait: etcd-2 is starting.'],
  ['PodInitializing', 'has to wait: etcd-2 is starting.'],
  ['ImagePullBackOff', 'see why etcd-2 has not started'],
])('says of a replaced pod in %s: "%s"', async (reason, words) => {
  const status = { containerStatuses: [{ name: 'etcd', state: { waiting: { reason } } }] };
  api.put(podObject('etcd-2', { spec: claimingSpec('etcd-2'), owner: 'etcd', status }));
  etcd.stop('etcd-2');
  expect((await judge('etcd-1')).message).toContain(words);
});
