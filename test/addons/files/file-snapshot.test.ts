import { expect, test } from 'vitest';
import { buildFileSnapshot } from '../../../src/addons/files/file-snapshot.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from './guards.ts';

const { guards } = createSource(
  new FakeEtcd(['etcd-0']),
  loadedGuard({ name: 'a', pods: ['etcd-0', 'etcd-1'] }),
  loadedGuard({ name: 'b', pods: ['etcd-1'] }),
  loadedGuard({ name: 'c', pods: ['etcd-2'] }),
  loadedGuard({ name: 'd', pods: ['etcd-2'], namespace: 'other' }),
);

test('reports EtcdGuards that name the same pod as overlapping', () => {
  expect(guards.map(({ overlappingGuards }) => overlappingGuards)).toEqual([['b'], ['a'], [], []]);
  const found = guards.map((one) => buildFileSnapshot(one).accepted);
  expect(found.map(({ reason }) => reason)).toEqual([
    'OverlapsAnotherGuard',
    'OverlapsAnotherGuard',
    'Accepted',
    'Accepted',
  ]);
  expect(found[0]?.message).toContain('EtcdGuard b has some of its pods too');
});
