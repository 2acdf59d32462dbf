import { expect, test } from 'vitest';
import { getRawLedger } from '../../../src/kubernetes/guards/guard-resource.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { podObject } from '../../fakes/kubernetes-objects.ts';
import { SET } from '../../faults/steps.ts';
import { GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { buildDeletion, reviewPod } from './reviewing.ts';

test.each([
  ['no owner', [], true],
  [
    "the Service of a virtual cluster's syncer",
    [{ ...SET, apiVersion: 'v1', kind: 'Service', controller: true }],
    true,
  ],
  ['a StatefulSet', [{ ...SET, controller: true }], false],
])('a refusal offers suspend only if a terminating pod is not made anew: %s', async (_, ownerReferences, isOffered) => {
  const { api, reader } = new GuardedStatefulSet();
  api.merge('Pod', 'etcd-2', { metadata: { ownerReferences, deletionTimestamp: '2026-03-04T05:06:07Z' } });
  for (const pod of ['etcd-0', 'etcd-1']) {
    const { verdict } = await reviewPod(new KubernetesSource(reader), buildDeletion(api.at('Pod', pod)));
    expect(verdict.message).toContain('retry once etcd-2 is healthy again');
    expect(verdict.message.includes('{"spec":{"suspend":true}}')).toBe(isOffered);
  }
});

test('a review that reads pods by name keeps the reservation of one that has lost its labels', async () => {
  const guarded = new GuardedStatefulSet();
  guarded.api.put(podObject('etcd-3', { labels: {} }));
  guarded.reserve('etcd-3');
  await reviewPod(new KubernetesSource(guarded.reader, 'name'), buildDeletion(guarded.api.at('Pod', 'etcd-1')));
  expect(Object.keys(getRawLedger(guarded.api.at('EtcdGuard', 'etcd')))).toEqual(['uid-of-etcd-3', 'uid-of-etcd-1']);
});
