import { expect, test } from 'vitest';
import type { Write } from '../driver/writer.ts';
import { expectEveryWrite, expectSnapshot, expectWritesTo, findDifferences } from './promises.ts';
import type { Contents } from './promises.ts';

const WRITES: Write[] = [
  { key: 'before', value: 'v', sentMs: 1, acknowledged: { clusterId: 'old', atMs: 2 } },
  { key: 'during', value: 'v', sentMs: 9, acknowledged: { clusterId: 'old', atMs: 11 } },
  { key: 'after', value: 'v', sentMs: 21, acknowledged: { clusterId: 'old', atMs: 22 } },
  { key: 'unanswered', value: 'v', sentMs: 30 },
  { key: 'since', value: 'v', sentMs: 40, acknowledged: { clusterId: 'new', atMs: 41 } },
];
const EXPECTATIONS = {
  '--from': expectEveryWrite,
  '--snapshot': expectSnapshot({ fromMs: 10, toMs: 20 }, 'old'),
  '--undo': expectWritesTo('old'),
};

function buildMember(clusterId: string, keys: string): Contents {
  return { member: 'etcd-0', clusterId, values: new Map(keys.split(' ').map((key) => [key, 'v'])) };
}

test.for([
  ['--from', 'new', 'before during after since', ''],
  ['--from', 'new', 'before during after unanswered since', ''],
  ['--from', 'new', 'before since', 'etcd-0 lacks acknowledged writes (2, first during)'],
  ['--from', 'new', 'before during after since probe', 'etcd-0 has values that no client wrote (1, first probe)'],
  ['--snapshot', 'new', 'before since', ''],
  ['--snapshot', 'new', 'before during since', ''],
  ['--snapshot', 'new', 'during', 'etcd-0 lacks acknowledged writes (2, first before)'],
  ['--snapshot', 'old', 'before during after', 'etcd-0 has writes that its source lacks (1, first after)'],
  ['--undo', 'old', 'before during after', ''],
  ['--undo', 'old', 'before during', 'etcd-0 lacks acknowledged writes (1, first after)'],
  ['--undo', 'new', 'before during after since', 'etcd-0 has writes that its source lacks (1, first since)'],
] as const)('after %s, the %s cluster with "%s" gets the finding "%s"', ([flag, clusterId, keys, finding]) => {
  expect(findDifferences([buildMember(clusterId, keys)], WRITES, EXPECTATIONS[flag]).join()).toBe(finding);
});

test('members of different clusters are found, though their keys agree', () => {
  const members = [buildMember('old', 'before'), buildMember('new', 'before')];
  expect(findDifferences(members, WRITES.slice(0, 1), expectEveryWrite)).toEqual([
    'the members are in different clusters',
  ]);
});
