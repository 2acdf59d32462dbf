import { assert, describe, expect, test } from 'vitest';
import { areAllPodsGoing, hasLiveStatefulSet, readPodFromTemplate } from '../../src/claims/claim-pods.ts';
import { toLivePod } from '../../src/kubernetes/members/live-pod.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { podObject, statefulSetObject } from '../fakes/kubernetes-objects.ts';
import { createApiWithStatefulSet } from '../fakes/stateful-set-lifecycles.ts';

const remainingMs = () => 1_000;

describe.each([
  { lifecycle: 'Live', isShutDown: false, needsClaim: true },
  { lifecycle: 'Deleting', isShutDown: true, needsClaim: false },
  { lifecycle: 'Orphaning', isShutDown: false, needsClaim: false },
  { lifecycle: 'Replaced', isShutDown: false, needsClaim: true },
  { lifecycle: 'Gone', isShutDown: true, needsClaim: false },
] as const)('with a StatefulSet that is $lifecycle', ({ lifecycle, isShutDown, needsClaim }) => {
  const api = createApiWithStatefulSet(lifecycle);

  test(`the PVC of a running pod counts as shut down: ${isShutDown}`, async () => {
    const pod = toLivePod(podObject('etcd-0', { owner: 'etcd' }));
    assert(pod !== null);
    expect(await areAllPodsGoing([pod], api, remainingMs)).toBe(isShutDown);
  });

  test(`a PVC without a pod is expected to get one: ${needsClaim}`, async () => {
    const nextPod = await readPodFromTemplate('default', 'data-etcd-0', api, remainingMs);
    expect(nextPod?.name).toBe(needsClaim ? 'etcd-0' : undefined);
    expect(await hasLiveStatefulSet('default', 'data-etcd-0', api, remainingMs)).toBe(needsClaim);
  });
});

test('the pod that is about to use a PVC has the label that the StatefulSet controller will add', async () => {
  const template = { metadata: { labels: { app: 'etcd' } } };
  const spec = { replicas: 3, template, volumeClaimTemplates: [{ metadata: { name: 'data' } }] };
  const api = new FakeKubernetes({ ...statefulSetObject('etcd', 3), spec });
  const pod = await readPodFromTemplate('default', 'data-etcd-2', api, () => 1_000);
  expect(pod?.labels).toEqual({ app: 'etcd', 'statefulset.kubernetes.io/pod-name': 'etcd-2' });
});
