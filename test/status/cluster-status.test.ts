import { expect, test } from 'vitest';
import { buildClusterView } from '../../src/decision/cluster-view.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import type { Answer } from '../../src/decision/situation.ts';
import { describeMissingMemberList } from '../../src/decision/messages/format.ts';
import { policy } from '../../src/kubernetes/guards/schema.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';

/** A cluster of one, with one id for the member and the cluster. */
function alone(id: string): Answer {
  const member = parseMemberId(id);
  return {
    kind: 'status',
    id: member,
    clusterId: id,
    leader: member,
    term: 2n,
    raftIndex: 10n,
    appliedIndex: 10n,
    corrupt: [],
    noSpace: [],
    memberList: [{ id: member, name: id, learner: false, clientAddresses: [], hosts: [] }],
  };
}

function getReachable(answers: Readonly<Record<string, Answer>>) {
  const pods = Object.keys(answers).map((name) => ({
    name,
    address: null,
    hosts: [],
    terminating: false,
    cordoned: false,
  }));
  const answered = { pods, answers: new Map(Object.entries(answers)) };
  const guard = { namespace: 'default', name: 'etcd', policy: policy.parse({}), access: { kind: 'client' } as const };
  const view = buildClusterView({ guard, pods, reservations: [] }, answered.answers);
  const status = buildClusterStatus({ view, ...answered }, buildGuardingCondition(pods.length), '2030-01-31T12:00:00Z');
  return status.conditions[0];
}

test('Reachable says why there is no member list, in the same words as a refusal', () => {
  expect(getReachable({ 'etcd-0': alone('a1'), 'etcd-1': alone('a2') })).toMatchObject({
    status: 'False',
    reason: 'SeveralMemberLists',
    message: expect.stringContaining(
      `${describeMissingMemberList('conflicting')?.replace('several', 'two')} (etcd-0 for cluster id a1; etcd-1 for cluster id a2)`,
    ),
  });
  const silent: Answer = { kind: 'silent', cause: { kind: 'ConnectionRefused' } };
  expect(getReachable({ 'etcd-0': silent })).toMatchObject({
    status: 'False',
    reason: 'NoAgreedMemberList',
    message: `${describeMissingMemberList('no-quorum')}; etcd-0: connection refused`,
  });
});

test('reports a terminating PVC first, even while the EtcdGuard is suspended', () => {
  const losing = 'on PVC data-etcd-0, which is being deleted';
  const pods = [{ name: 'etcd-0', dataAtRisk: losing }, { name: 'etcd-1' }];
  const suspended = { status: 'False', reason: 'Suspended', message: '' } as const;
  const now = '2030-01-31T12:00:00Z';
  const { reason, conditions } = buildClusterStatus({ failure: 'not asked', pods }, suspended, now);
  expect(reason).toBe('ClaimTerminating');
  expect(conditions.find(({ type }) => type === 'DataKept')).toMatchObject({
    status: 'False',
    message: expect.stringContaining(`etcd-0 (${losing})`),
  });
  const [, well] = pods;
  const kept = buildClusterStatus({ failure: 'not asked', pods: well ? [well] : [] }, suspended, now);
  expect(kept.reason).toBe('Suspended');
  expect(kept.conditions.map(({ type }) => type)).not.toContain('DataKept');
});
