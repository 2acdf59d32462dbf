import { describe, expect, test } from 'vitest';
import { decide } from '../../src/decision/decide.ts';
import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import type { Answer, ListedMember, Situation } from '../../src/decision/situation.ts';
import type { Verdict } from '../../src/decision/verdict.ts';

const IDS: readonly MemberId[] = ['8211f1d0f64f3269', '91bc3c398fb3c146', '2943212f5e2cf73'].map(parseMemberId);
const LEADER = parseMemberId('2943212f5e2cf73');

const MEMBERS: readonly ListedMember[] = IDS.map((id, i) => ({
  id,
  name: `etcd-${i}`,
  learner: false,
  clientAddresses: [`etcd-${i}.etcd.default.svc:2379`],
  hosts: [`etcd-${i}.etcd.default.svc`],
}));

function healthy(id: MemberId): Answer {
  return {
    kind: 'status',
    id,
    clusterId: 'ef37ad9dc622a7c4',
    memberList: MEMBERS,
    leader: LEADER,
    term: 7n,
    raftIndex: 4711n,
    appliedIndex: 4711n,
    corrupt: [],
    noSpace: [],
  };
}

/** The cluster of the README: three members, etcd-2 leads, all is well and proven. */
function situation(target: string, changes: Partial<Situation> = {}): Situation {
  const answers = IDS.map((id, i): [string, Answer] => [`etcd-${i}`, healthy(id)]);
  return {
    nowMs: 0,
    request: {
      operation: 'delete',
      dryRun: false,
      user: { name: 'jane', groups: [] },
      preconditionUid: null,
    },
    target: {
      namespace: 'default',
      name: target,
      uid: 'a',
      terminating: false,
      mirror: false,
      unscheduled: false,
      finished: false,
      breakGlass: null,
      downCause: null,
      data: { kind: 'retained' },
      hasEtcdLabel: true,
    },
    guards: [
      {
        namespace: 'default',
        name: 'etcd',
        policy: {
          leader: 'Deny',
          handOff: ['Evictions', 'Controllers'],
          quorum: 'Enforce',
          unknown: 'Deny',
          maxRaftLag: 1000,
        },
        access: { kind: 'client' },
      },
    ],
    pods: IDS.map((_, i) => ({
      name: `etcd-${i}`,
      address: `10.244.0.${i + 4}:2379`,
      hosts: [`10.244.0.${i + 4}`, `etcd-${i}`],
      terminating: false,
      cordoned: false,
    })),
    reservations: [],
    answers: new Map(answers),
    proof: new Map(
      IDS.map((id, i) => [
        `etcd-${i}`,
        {
          served: true,
          statusAfterRead: { id, clusterId: 'ef37ad9dc622a7c4', leader: LEADER, raftIndex: 4711n },
          cause: null,
        },
      ]),
    ),
    handOff: { kind: 'not-attempted' },
    obstacle: null,
    ...changes,
  };
}

function getVerdict(input: Situation): Verdict {
  const decision = decide(input);
  if (decision.kind !== 'allow' && decision.kind !== 'deny') {
    throw new Error(`no verdict but ${decision.kind}`);
  }
  return decision;
}

function without(...silent: readonly [string, Answer][]): Partial<Situation> {
  return { answers: new Map([...(situation('etcd-0').answers ?? []), ...silent]) };
}

const ELSEWHERE = [
  'Voters without a pod count as down; they may run elsewhere, which is not supported. If they do, or if etcd is being removed, suspend the EtcdGuard. Warning: this denial may be what keeps etcd running, and a suspended EtcdGuard checks nothing:',
  `  kubectl patch etcdguard etcd -n default --type=merge -p '{"spec":{"suspend":true}}'`,
];

describe('the message of a verdict', () => {
  test('for a needed member names the member whose pod is gone', () => {
    const { pods } = situation('etcd-0');
    const gone = { pods: pods.filter(({ name }) => name !== 'etcd-1') };
    const silent = new Map(situation('etcd-0').answers ?? []);
    silent.delete('etcd-1');
    expect(getVerdict(situation('etcd-0', { ...gone, answers: silent })).message).toBe(
      [
        "etcd-0 can't be deleted: etcd-1 has no pod that EtcdGuard default/etcd selects.",
        'Without etcd-0, etcd cluster default/etcd would keep 1 healthy voter and needs 2.',
        "Next: unless a pod is about to be created, check the EtcdGuard's selector and the pods' labels, or undo a scale-down.",
        'Only if it is permanently lost, remove it from etcd: see docs/repair/members.md#a-member-will-never-come-back.',
        ...ELSEWHERE,
        '[member 8211f1d0f64f3269, term 7; 2/3 voters healthy, quorum 2]',
      ].join('\n'),
    );
  });

  test('for a silent leader advises a retry, and prints no etcdctl command', () => {
    const silent = without(['etcd-2', { kind: 'silent', cause: { kind: 'Timeout', ms: 3000 } }]);
    expect(getVerdict(situation('etcd-2', silent)).message).toBe(
      [
        "etcd-2 leads etcd cluster default/etcd, say the others, but doesn't answer (no answer within 3.0 s).",
        'Next: retry in a few seconds: if it is down, they elect another. If it remains the leader, check the network between it and etcd-guard.',
        '[member 2943212f5e2cf73, term 7; 2/3 voters healthy, quorum 2]',
      ].join('\n'),
    );
  });
});

describe('break-glass that is not in force', () => {
  const NOON = Date.parse('2026-01-15T12:00:00Z');

  function refusal(breakGlass: Situation['target']['breakGlass'], nowMs = NOON): string {
    const { target } = situation('etcd-2');
    const changes = { nowMs, target: { ...target, breakGlass } };
    return getVerdict(situation('etcd-2', changes)).message;
  }

  const EXPIRED = { reason: 'disk is gone', until: '2026-01-15T12:00:00Z' };

  test('is said to have ended, and gets a command with a new expiry', () => {
    expect(refusal(EXPIRED)).toContain('it ended at 2026-01-15T12:00:00Z.');
    expect(refusal(EXPIRED)).toContain('break-glass-until=2026-01-15T12:15:00Z');
    expect(refusal(EXPIRED, NOON + 300_000)).toContain('break-glass-until=2026-01-15T12:20:00Z');
  });

  test('gives the retries of five minutes the same denial, so that a controller writes one Event for them', () => {
    expect(refusal(EXPIRED, NOON + 299_999)).toBe(refusal(EXPIRED));
  });

  test('has a long annotation truncated in the message', () => {
    const message = refusal({ reason: 'disk is gone', until: 'soon '.repeat(50_000) });
    expect(message).toContain(` is "${'soon '.repeat(12)}soo…", not an RFC 3339 time`);
    expect(message.length).toBeLessThan(800);
  });
});

describe('text from outside', () => {
  const NASTY = 'one\ntwo\r\n\u001B[31mred\u0007\u2028three\u202Efour\u0085 five';
  const BROKEN = /one\n|two\s*\n|(?!\n)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

  test('neither breaks the line nor reaches a terminal as control codes', () => {
    const silent = without(['etcd-1', { kind: 'silent', cause: { kind: 'Other', text: NASTY } }]);
    const { message } = getVerdict(situation('etcd-0', silent));
    expect(message).toContain('(10.244.0.5:2379: one two [31mred three four five)');
    expect(message).not.toMatch(BROKEN);
  });

  test.each([
    ['the cause of a failed proof', { proof: new Map([['etcd-1', unserved()]]) }],
    ['the cause of a failed hand-off', { handOff: { kind: 'failed' as const, cause: NASTY } }],
    ['the cause of a failed reservation', { obstacle: { kind: 'LedgerUnavailable' as const, cause: NASTY } }],
    [
      'the reason of a break-glass',
      { target: { ...situation('etcd-2').target, breakGlass: { reason: NASTY, until: null } } },
    ],
    ['a uid', { request: { ...situation('etcd-2').request, preconditionUid: NASTY } }],
  ])('is sanitised in %s', (_, changes) => {
    for (const target of ['etcd-0', 'etcd-2']) {
      const facts = { ...situation(target, changes) };
      const { message, warnings } = getVerdict({
        ...facts,
        target: { ...facts.target, name: target },
      });
      expect([message, ...warnings].join(' ')).not.toMatch(BROKEN);
    }
  });

  function unserved() {
    return { served: false, statusAfterRead: null, cause: { kind: 'Other', text: NASTY } as const };
  }
});

test('a review that is out of time, and could not read the node, says only once to retry', () => {
  const { target } = situation('etcd-0');
  const verdict = decide(
    situation('etcd-0', {
      target: { ...target, node: 'node-0', isNodeUnread: true },
      answers: new Map(),
      proof: null,
      obstacle: { kind: 'OutOfTime' },
    }),
  );
  const message = verdict.kind === 'deny' ? verdict.message : '';
  expect(message).toContain('Its node node-0 could not be read');
  expect(message.match(/retry/gi)).toHaveLength(1);
});
