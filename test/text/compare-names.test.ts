import { expect, test } from 'vitest';
import { compareNames } from '../../src/text/compare-names.ts';

test('numbers in names are compared numerically', () => {
  const names = ['etcd-10', 'db-1', 'etcd-9', 'etcd', 'etcd-9-b', 'etcd-09a', 'etcd-1'];
  const ordered = ['db-1', 'etcd', 'etcd-1', 'etcd-9', 'etcd-9-b', 'etcd-09a', 'etcd-10'];
  expect(names.toSorted(compareNames)).toEqual(ordered);
});
