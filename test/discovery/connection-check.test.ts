import { expect, test } from 'vitest';
import { classifyAnswers } from '../../src/discovery/connection-check.ts';
import type { MemberView } from '../../src/decision/cluster-view.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import type { Answer } from '../../src/decision/situation.ts';
import { classifyError } from '../../src/etcd/failure.ts';

function refusedWith(message: string): Answer {
  return { kind: 'error', cause: classifyError(new Error(message)).cause };
}

test.each([
  ['Failed to connect', 'settings-rejected'],
  [
    '14 UNAVAILABLE: No connection established. Last error: Error: write EPROTO 80:error:0A00010B:SSL routines:ssl3_get_record:wrong version number',
    'settings-rejected',
  ],
  [
    '14 UNAVAILABLE: No connection established. Last error: Client network socket disconnected before secure TLS connection was established',
    'settings-rejected',
  ],
  ['14 UNAVAILABLE: No connection established. Last error: self-signed certificate', 'settings-rejected'],
  ['2 UNKNOWN: etcdserver: authentication failed, invalid user ID or password', 'settings-rejected'],
  ['14 UNAVAILABLE: etcdserver: no leader', 'inconclusive'],
  ['8 RESOURCE_EXHAUSTED: too many gRPC requests of this user', 'inconclusive'],
])('a member that answers "%s" is %s', (message, kind) => {
  const answers = new Map([['etcd-0', refusedWith(message)]]);
  const view = { memberListState: 'no-quorum', voters: 0, healthyVoters: 0, members: [] } as const;
  expect(classifyAnswers(view, answers, [{ pod: 'etcd-0', address: '10.0.0.1:2379' }]).kind).toBe(kind);
});

function listMember(host: string, fields: Partial<MemberView>): MemberView {
  return {
    id: parseMemberId('1'),
    name: host,
    learner: false,
    peerUrls: [`http://${host}:2380`],
    pods: [],
    health: 'Unknown',
    problem: null,
    lag: null,
    isOnlyLagging: false,
    isDisrupted: false,
    dataAtRisk: null,
    namesItselfLeader: false,
    ...fields,
  };
}

test.each([
  ['etcd-3.etcd.shop.svc.cluster.local', {}, ['etcd-3']],
  ['etcd-3.etcd', {}, ['etcd-3']],
  ['10.0.0.9', { name: '' }, ['10.0.0.9']],
  ['10.0.0.9', {}, []],
  ['etcd-3.etcd.bank.svc.cluster.local', {}, []],
  ['etcd-3.etcd.shop.svc.other.local', {}, []],
  ['etcd-3.etcd', { learner: true }, []],
])('a member without a pod at %s (%j) counts as absent: %j', (host, fields, absentVoters) => {
  const members = [
    listMember('etcd-0.etcd.shop.svc.cluster.local', { pods: ['etcd-0'] }),
    listMember('10.0.0.1', { pods: ['etcd-1'] }),
    listMember(host, fields),
  ];
  const view = { memberListState: 'agreed', voters: 3, healthyVoters: 2, members } as const;
  expect(classifyAnswers(view, new Map(), [])).toMatchObject({ absentVoters });
});
