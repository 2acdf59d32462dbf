import { describe, expect, test } from 'vitest';
import { findMemberRow } from './member-table.ts';

const TABLE = `
|  ID  |  STATUS   |  NAME   |        PEER ADDRS        |       CLIENT ADDRS       | IS LEARNER |
| 70a4 |   started | etcd-10 | http://etcd-10.etcd:2380 | http://etcd-10.etcd:2379 |      false |
|  b88 | unstarted |         |  http://etcd-1.etcd:2380 |                          |      false |
`;

describe.each(['|', '│'])('a member list whose columns are separated by %s', (separator) => {
  const table = TABLE.replaceAll('|', separator);

  test.each([
    ['etcd-10', { id: '70a4', status: 'started', peerUrl: 'http://etcd-10.etcd:2380' }],
    ['etcd-1', { id: 'b88', status: 'unstarted', peerUrl: 'http://etcd-1.etcd:2380' }],
  ])('gives the row of %s', (pod, row) => {
    expect(findMemberRow(table, pod)).toStrictEqual(row);
  });

  test('fails for a pod that it lacks', () => {
    expect(() => findMemberRow(table, 'etcd-2')).toThrow('lacks etcd-2');
  });
});
