import type { IMember, IStatusResponse } from 'etcd3';
import { describe, expect, test } from 'vitest';

import { parseIdentity, parseMemberList, parseStatus } from '../../src/etcd/member-answer.ts';

const STATUS: IStatusResponse = {
  header: {
    member_id: '628170',
    cluster_id: '18446744073709551615',
    revision: '1',
    raft_term: '3',
  },
  version: '3.5.9',
  dbSize: '1',
  leader: '17',
  raftIndex: '9007199254740993',
  raftTerm: '4',
  raftAppliedIndex: '9007199254740992',
  errors: [],
  dbSizeInUse: '1',
  isLearner: false,
};

function member(changes: Partial<IMember> = {}): IMember {
  return {
    ID: '17',
    name: 'etcd-0',
    peerURLs: ['http://etcd-0.etcd:2380'],
    clientURLs: ['http://10.0.0.1:2379'],
    isLearner: false,
    ...changes,
  };
}

describe('parseStatus', () => {
  test('keeps the precision of 64-bit numbers', () => {
    expect(parseStatus(STATUS)).toEqual({
      kind: 'status',
      id: '995ca',
      clusterId: 'ffffffffffffffff',
      memberList: null,
      leader: '11',
      term: 4n,
      raftIndex: 9_007_199_254_740_993n,
      appliedIndex: 9_007_199_254_740_992n,
      corrupt: [],
      noSpace: [],
    });
  });

  test('returns no leader when etcd reports 0', () => {
    const status = { ...STATUS, leader: '0', errors: ['etcdserver: no leader'] };
    expect(parseStatus(status)?.leader).toBeNull();
  });

  test('reads alarms in each spelling that etcd has used', () => {
    const errors = [
      'memberID:17 alarm:NOSPACE ',
      'memberID:255  alarm:CORRUPT',
      'memberID:1 alarm:NEW',
      'etcdserver: no leader',
    ];
    expect(parseStatus({ ...STATUS, errors })).toMatchObject({
      noSpace: ['11'],
      corrupt: ['ff'],
    });
  });

  test.each([
    ['alarm:CORRUPT ', true],
    ['memberID:0  alarm:CORRUPT', true],
    ['memberID:255 alarm:CORRUPT ', undefined],
    ['alarm:NOSPACE ', undefined],
  ])('tells from %j whether a CORRUPT alarm names no member', (error, isUnnamed) => {
    expect(parseStatus({ ...STATUS, errors: [error] })?.hasCorruptAlarmWithoutMember).toBe(isUnnamed);
  });

  test.each([
    ['3.3.27', 9_007_199_254_740_993n],
    ['3.4.0', 0n],
    ['3.10.0', 0n],
    ['4.0.0', 0n],
  ])('reads an applied index of 0 from etcd %s as %s', (version, appliedIndex) => {
    const status = { ...STATUS, version, raftAppliedIndex: '0' };
    expect(parseStatus(status)?.appliedIndex).toBe(appliedIndex);
  });

  test.each([
    ['names no member', { ...STATUS.header, member_id: '0' }],
    ['has no header at all', null],
  ])('rejects an answer that %s', (_what, header) => {
    const status: IStatusResponse = JSON.parse(JSON.stringify({ ...STATUS, header }));
    expect(parseStatus(status)).toBeNull();
    expect(parseIdentity(status)).toBeNull();
  });

  test('ignores an alarm with an impossible member id', () => {
    const errors = ['20', '40', '0'].map((digits) => `memberID:${'9'.repeat(Number(digits))} alarm:CORRUPT`);
    const read = parseStatus({
      ...STATUS,
      errors: [...errors, 'memberID:17 alarm:CORRUPT'],
    });
    expect(read?.corrupt).toEqual(['11']);
  });
});

describe('parseMemberList', () => {
  test('takes hosts and addresses from the URLs', () => {
    const urls = {
      peerURLs: ['https://ETCD-0.etcd.default.svc:2380', 'http://[FE80::1]:2380', 'nonsense'],
      clientURLs: ['https://10.0.0.1', 'http://[fe80::1]:2379', 'http://h', 'unix://sock:1', ''],
    };
    expect(parseMemberList([member({ ...urls, isLearner: true })])).toEqual([
      {
        id: '11',
        name: 'etcd-0',
        learner: true,
        peerUrls: ['https://etcd-0.etcd.default.svc:2380', 'http://[fe80::1]:2380'],
        clientAddresses: ['10.0.0.1:443', '[fe80::1]:2379', 'h:80'],
        hosts: ['etcd-0.etcd.default.svc', 'fe80::1', '10.0.0.1', 'h'],
      },
    ]);
  });

  test('drops URLs with shell metacharacters', () => {
    const peerURLs = ['http://$(reboot):2380', 'http://a;b:2380', "http://a'b:2380", 'http://a:1'];
    const [listed] = parseMemberList([member({ peerURLs })]) ?? [];
    expect(listed?.peerUrls).toEqual(['http://a:1']);
  });

  test.each([
    ['has a member without an id', [member(), member({ ID: '0' })]],
    ['has one member twice', [member(), member({ ID: '18' }), member({ name: 'etcd-1' })]],
    ['has more than 100 members', Array.from({ length: 101 }, (_, nth) => member({ ID: String(nth + 1) }))],
  ])('rejects a list that %s', (_what, list) => {
    expect(parseMemberList(list)).toBeNull();
  });
});
