import { expect, test } from 'vitest';
import { toLivePod } from '../../src/kubernetes/members/live-pod.ts';
import { parseStatefulSet } from '../../src/objects/kinds.ts';
import { parsePod } from '../../src/objects/pod.ts';
import { findNextDeletion } from '../../src/status/next-deletion.ts';
import { podObject, statefulSetObject } from '../fakes/kubernetes-objects.ts';

/** `pods` has a word for each ordinal: its revision, then `?` if it is not Ready or `!` if it is terminating. */
function findNext(pods: string, spec: object = {}, rest: object = {}): string | undefined {
  const livePods = pods.split(' ').flatMap((word, ordinal) => {
    if (word === '-') return [];
    const pod = podObject(`etcd-${ordinal}`, {
      owner: word === 'foreign' ? 'other' : 'etcd',
      labels: { 'controller-revision-hash': word.slice(0, 3) },
      terminating: word.endsWith('!'),
      status: { conditions: [{ type: 'Ready', status: word.endsWith('?') ? 'False' : 'True' }] },
    });
    return toLivePod(parsePod(pod)) ?? [];
  });
  const set = {
    ...statefulSetObject('etcd', 3),
    spec: { replicas: 3, ...spec },
    status: { updateRevision: 'new' },
    ...rest,
  };
  return findNextDeletion(parseStatefulSet(set), livePods)?.name;
}

const PARALLEL = { podManagementPolicy: 'Parallel' };
const PARTITION = { updateStrategy: { rollingUpdate: { partition: 2 } } };

/** Returns a spec as it is stored if the feature MaxUnavailableStatefulSet is on. */
function limitTo(maxUnavailable: number | string, partition = 0): object {
  return { ...PARALLEL, updateStrategy: { rollingUpdate: { maxUnavailable, partition } } };
}

test.each<[string, object, string | undefined]>([
  ['new new new', {}, undefined],
  ['old old old', {}, 'etcd-2'],
  ['old old new', {}, 'etcd-1'],
  ['old old old!', {}, undefined],
  ['old old -', {}, undefined],
  ['old old new?', {}, undefined],
  ['old? old old', {}, undefined],
  ['old? old old', PARALLEL, 'etcd-2'],
  ['new? old old', PARALLEL, 'etcd-2'],
  ['new? old old', limitTo(1), undefined],
  ['old? old old', limitTo(1), 'etcd-0'],
  ['old! old old', limitTo(1), undefined],
  ['- old old', limitTo(1), undefined],
  ['old old new', limitTo(1), 'etcd-1'],
  ['old? old old', limitTo(1, 1), undefined],
  ['new? old old', limitTo(2), 'etcd-2'],
  ['new? old old', limitTo('67%'), 'etcd-2'],
  ['new? old old', limitTo('66%'), undefined],
  ['old old old', limitTo('1%'), 'etcd-2'],
  ['new old old', PARALLEL, 'etcd-2'],
  ['- old old?', PARALLEL, 'etcd-2'],
  ['old old new?', PARALLEL, undefined],
  ['old old old!', PARALLEL, undefined],
  ['old old -', PARALLEL, undefined],
  ['old old old', PARTITION, 'etcd-2'],
  ['old old new', PARTITION, undefined],
  ['old old old', { updateStrategy: { rollingUpdate: { partition: 4 } } }, undefined],
  ['old old old', { updateStrategy: { type: 'OnDelete' } }, undefined],
  ['old old -', { updateStrategy: { type: 'Recreate' } }, 'etcd-1'],
  ['- old old old', { ordinals: { start: 1 } }, 'etcd-3'],
  ['new new new new', { ordinals: { start: 1 } }, 'etcd-0'],
  ['new new new new new', {}, 'etcd-4'],
  ['new new new new new!', {}, undefined],
  ['new new new foreign', {}, undefined],
  ['old old old', { replicas: 2_000_000_000 }, undefined],
])('with the pods %s and the spec %j, the controller deletes %s next', (pods, spec, next) => {
  expect(findNext(pods, spec)).toBe(next);
});

test('all pods are outdated while the controller has not recorded the new revision', () => {
  const metadata = { ...statefulSetObject('etcd', 3).metadata, generation: 2 };
  const findAt = (observedGeneration: number) =>
    findNext('old old old', {}, { metadata, status: { updateRevision: 'old', observedGeneration } });
  expect([findAt(1), findAt(2)]).toEqual(['etcd-2', undefined]);
});

test('a StatefulSet that is being deleted, or that no controller has seen, deletes nothing', () => {
  const { metadata } = statefulSetObject('etcd', 3);
  const deleted = { metadata: { ...metadata, deletionTimestamp: '2030-01-31T12:00:00Z' } };
  expect(findNext('old old old', {}, deleted)).toBeUndefined();
  expect(findNext('old old old', {}, { status: {} })).toBeUndefined();
});
