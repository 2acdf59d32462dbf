import { describe, expect, test } from 'vitest';
import { check, type PromiseName } from './check.ts';
import type { Event, EventOf, Untimed } from './history.ts';

const MEMBERS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** A time long after everything has started. */
const LATER = 100_000;

type Line = readonly [t: number, event: Untimed];

/** Returns a history in which three members and two replicas run from time 0, and etcd-0 leads. */
function healthyHistory(): readonly Line[] {
  return [
    [0, { kind: 'voters', sets: [MEMBERS] }],
    ...MEMBERS.flatMap((member): Line[] => [
      [0, { kind: 'process', member, state: 'started' }],
      [900, { kind: 'belief', member, leader: 'etcd-0', term: 2 }],
    ]),
    [0, { kind: 'replica', replica: 0, state: 'started' }],
    [0, { kind: 'replica', replica: 1, state: 'started' }],
  ];
}

function review(pod: string, t: number, more: Partial<EventOf<'review'>> = {}): Line {
  const { t: _, ...event }: EventOf<'review'> = {
    t,
    kind: 'review',
    id: `of-${pod}-at-${t}`,
    from: t - 100,
    timeoutMs: 10_000,
    replica: 0,
    operation: 'delete',
    pod,
    uid: `${pod}-1`,
    user: 'alice',
    dryRun: false,
    outcome: 'allow',
    reason: 'Spared',
    message: '',
    ...more,
  };
  return [t, event];
}

/** Returns the events in which a pod is deleted, and its replacement restarts the member. */
function replacement(pod: string, from: number): readonly Line[] {
  const uid = `${pod}-1`;
  return [
    [from, { kind: 'pod', name: pod, uid, state: 'terminating' }],
    [from + 50, { kind: 'process', member: pod, state: 'ended' }],
    [from + 100, { kind: 'pod', name: pod, uid, state: 'gone' }],
    [from + 200, { kind: 'process', member: pod, state: 'started' }],
    [from + 900, { kind: 'belief', member: pod, leader: 'etcd-0', term: 2 }],
  ];
}

/** Returns the review of a DELETE of the pod's PVC. */
function slip(pod: string, t: number, more: Partial<EventOf<'review'>> = {}): Line {
  const claim = { operation: 'claim', uid: `claim-${pod}`, reason: 'NothingToLose' } as const;
  return review(pod, t, { ...claim, ...more });
}

function claimState(state: EventOf<'claim'>['state'], member: string, t: number): Line {
  return [t, { kind: 'claim', member, uid: `claim-${member}`, state }];
}

function listBrokenPromises(...lines: readonly Line[]): readonly PromiseName[] {
  const events = [...healthyHistory(), ...lines].map(([t, event]): Event => ({ t, ...event }));
  return check(events, true).violations.map(({ promise }) => promise);
}

function belief(member: string, leader: string | null, t: number): Line {
  return [t, { kind: 'belief', member, leader, term: 3 }];
}

function process(member: string, state: EventOf<'process'>['state'], t: number): Line {
  return [t, { kind: 'process', member, state }];
}

function election(t: number): readonly Line[] {
  return MEMBERS.map((member) => belief(member, 'etcd-1', t));
}

function readBack(...pairs: [string, string][]): Line {
  return [LATER + 1, { kind: 'found', pairs }];
}

function livenessLine(more: Partial<EventOf<'liveness'>>): Line {
  const { t, ...event }: EventOf<'liveness'> = {
    t: LATER,
    kind: 'liveness',
    round: 0,
    tookMs: 9_000,
    withinMs: 60_000,
    deleted: ['etcd-1', 'etcd-2'],
    left: [],
    leaderRefused: 2,
    trouble: '',
    ...more,
  };
  return [t, event];
}

describe('the leader check', () => {
  test('reports an allowed deletion of the leader', () => {
    expect(listBrokenPromises(review('etcd-0', LATER))).toContain('leader');
    expect(listBrokenPromises(review('etcd-1', LATER))).toEqual([]);
    expect(listBrokenPromises(review('etcd-0', LATER, { outcome: 'deny' }))).toEqual([]);
    expect(listBrokenPromises(review('etcd-0', LATER, { dryRun: true }))).toEqual([]);
  });

  test('takes the leader that a quorum names, even if one member disagrees', () => {
    const alone = belief('etcd-1', 'etcd-1', LATER - 500);
    expect(listBrokenPromises(alone, review('etcd-0', LATER))).toEqual(['leader']);
    expect(listBrokenPromises(alone, review('etcd-1', LATER))).toEqual([]);
  });

  test('reports only a member that was leader during the whole review', () => {
    const events = (t: number): Event[] =>
      [...healthyHistory(), ...election(t), review('etcd-1', LATER)].map(([at, event]) => ({
        t: at,
        ...event,
      }));
    expect(check(events(LATER - 1_000), true)).toMatchObject({
      violations: [{ promise: 'leader' }],
      electedMeanwhile: 0,
    });
    expect(check(events(LATER - 50), true)).toMatchObject({ violations: [], electedMeanwhile: 1 });
  });

  test('accepts the deletion of a dead leader that followers still name', () => {
    const dead = process('etcd-0', 'ended', LATER - 200);
    expect(listBrokenPromises(dead, review('etcd-0', LATER, { reason: 'KnownDown' }))).toEqual([]);
    expect(listBrokenPromises(review('etcd-0', LATER, { reason: 'KnownDown' }))).toContain('leader');
  });

  test('treats a paused leader as the leader while all members name it', () => {
    const paused = process('etcd-0', 'paused', LATER - 200);
    expect(listBrokenPromises(paused, review('etcd-0', LATER))).toContain('leader');
  });
});

describe('the quorum check', () => {
  test('reports two members whose deletions were allowed at the same time', () => {
    expect(listBrokenPromises(review('etcd-1', LATER), review('etcd-2', LATER + 300))).toEqual(['quorum']);
    expect(listBrokenPromises(review('etcd-1', LATER), review('etcd-1', LATER + 300))).toEqual([]);
  });

  test('accepts a second deletion only after the first member is back', () => {
    const first = [review('etcd-1', LATER), ...replacement('etcd-1', LATER + 100)];
    expect(listBrokenPromises(...first, review('etcd-2', LATER + 1_200))).toEqual([]);
    expect(listBrokenPromises(...first, review('etcd-2', LATER + 900))).toEqual(['quorum']);
  });

  test('accepts a second deletion only after the first approval has expired', () => {
    const first = review('etcd-1', LATER);
    expect(listBrokenPromises(first, review('etcd-2', LATER + 60_500))).toEqual([]);
    expect(listBrokenPromises(first, review('etcd-2', LATER + 59_500))).toEqual(['quorum']);
  });

  test('reports a second deletion while the first pod is still terminating', () => {
    const going: Line = [LATER + 100, { kind: 'pod', name: 'etcd-1', uid: 'etcd-1-1', state: 'terminating' }];
    expect(listBrokenPromises(review('etcd-1', LATER), going, review('etcd-2', LATER + 90_000))).toEqual(['quorum']);
  });

  test('accepts a second deletion once something else has refused the first', () => {
    const first = review('etcd-1', LATER);
    const exit = (code: number): Line => [
      LATER + 200,
      {
        kind: 'request',
        from: LATER - 200,
        actor: 'actor 0 (alice)',
        what: 'delete',
        pod: 'etcd-1',
        code,
        message: '',
      },
    ];
    expect(listBrokenPromises(first, exit(409), review('etcd-2', LATER + 400))).toEqual([]);
    expect(listBrokenPromises(first, exit(409), review('etcd-2', LATER + 150))).toEqual(['quorum']);
    expect(listBrokenPromises(first, exit(200), review('etcd-2', LATER + 400))).toEqual(['quorum']);
    expect(listBrokenPromises(first, exit(0), review('etcd-2', LATER + 400))).toEqual(['quorum']);
  });

  test('reports a deletion while a pending eviction may still remove the next pod of the same name', () => {
    const eviction = review('etcd-1', LATER, { operation: 'eviction', user: 'bob' });
    const others = [review('etcd-1', LATER), ...replacement('etcd-1', LATER + 100)];
    const next = review('etcd-2', LATER + 5_000);
    expect(listBrokenPromises(...others, next)).toEqual([]);
    expect(listBrokenPromises(eviction, ...others, next)).toEqual(['quorum']);
    const over: Line = [
      LATER + 4_000,
      {
        kind: 'request',
        from: LATER - 200,
        actor: 'actor 1 (bob)',
        what: 'evict',
        pod: 'etcd-1',
        code: 404,
        message: '',
      },
    ];
    expect(listBrokenPromises(eviction, ...others, over, next)).toEqual([]);
  });

  test.each<[string, (t: number) => Line, (t: number) => Line]>([
    ['dead', (t) => process('etcd-2', 'ended', t), (t) => belief('etcd-2', 'etcd-0', t)],
    ['paused', (t) => process('etcd-2', 'paused', t), (t) => process('etcd-2', 'resumed', t)],
    [
      'cut off',
      (t) => [t, { kind: 'link', member: 'etcd-2', state: 'cut' }],
      (t) => [t, { kind: 'link', member: 'etcd-2', state: 'joined' }],
    ],
    ['without a leader', (t) => belief('etcd-2', null, t), (t) => belief('etcd-2', 'etcd-0', t)],
  ])('reports a deletion if another member was %s during the whole review', (how, fail, mend) => {
    expect(listBrokenPromises(fail(LATER - 1_000), review('etcd-1', LATER))).toEqual(['quorum']);
    // etcd-guard can't foresee a failure that happens after the review has begun.
    expect(listBrokenPromises(fail(LATER - 50), review('etcd-1', LATER))).toEqual([]);
    const started = how === 'dead' ? [process('etcd-2', 'started', LATER - 700)] : [];
    const mended = [fail(LATER - 1_000), ...started, mend(LATER - 500)];
    expect(listBrokenPromises(...mended, review('etcd-1', LATER))).toEqual([]);
  });

  test('accepts the deletion of a member as KnownDown only if it really is down', () => {
    const dead = process('etcd-1', 'ended', LATER - 1_000);
    const down = { reason: 'KnownDown' };
    expect(listBrokenPromises(dead, review('etcd-1', LATER, down))).toEqual([]);
    expect(listBrokenPromises(review('etcd-1', LATER, down))).toEqual(['quorum']);
    // The second request is allowed under the first one's entry, and gets its reason.
    const back = [process('etcd-1', 'started', LATER + 100), belief('etcd-1', 'etcd-0', LATER + 200)];
    const again = review('etcd-1', LATER + 1_000, down);
    expect(listBrokenPromises(dead, review('etcd-1', LATER, down), ...back, again)).toEqual([]);
    const other = process('etcd-2', 'ended', LATER + 300);
    expect(listBrokenPromises(dead, review('etcd-1', LATER, down), ...back, other, again)).toEqual(['quorum']);
    const slowed: Line = [LATER - 1_000, { kind: 'link', member: 'etcd-1', state: 'slowed' }];
    expect(listBrokenPromises(slowed, review('etcd-1', LATER, down))).toEqual([]);
  });

  test('uses the voters at the time of the review, and either list during a membership change', () => {
    const more = [...MEMBERS, 'etcd-3'];
    const fourth: Line[] = [
      process('etcd-3', 'started', 0),
      [900, { kind: 'belief', member: 'etcd-3', leader: 'etcd-0', term: 2 }],
      [LATER - 2_000, { kind: 'voters', sets: [MEMBERS, more] }],
    ];
    const settled: Line = [LATER - 1_000, { kind: 'voters', sets: [more] }];
    const both = [review('etcd-1', LATER), review('etcd-3', LATER + 300)];
    expect(listBrokenPromises(...fourth, ...both)).toEqual([]);
    expect(listBrokenPromises(...fourth, settled, ...both)).toEqual(['quorum']);
  });
});

describe('the PVC check', () => {
  const down = process('etcd-1', 'ended', LATER - 1_000);

  test('accepts a deletion if the member is down and a quorum of the others is up', () => {
    expect(listBrokenPromises(down, slip('etcd-1', LATER))).toEqual([]);
    expect(listBrokenPromises(slip('etcd-1', LATER))).toEqual(['claims']);
    expect(listBrokenPromises(process('etcd-1', 'ending', LATER - 20), slip('etcd-1', LATER))).toEqual([]);
    expect(listBrokenPromises(slip('etcd-1', LATER, { from: LATER - 2_100 }))).toEqual([]);
    expect(listBrokenPromises(slip('etcd-1', LATER, { reason: 'NotGuarded' }))).toEqual(['claims']);
    expect(listBrokenPromises(slip('etcd-1', LATER, { reason: 'NotAMember' }))).toEqual([]);
    expect(listBrokenPromises(slip('etcd-1', LATER, { outcome: 'deny' }))).toEqual([]);
    const other = process('etcd-2', 'ended', LATER - 1_000);
    expect(listBrokenPromises(down, other, slip('etcd-1', LATER))).toEqual(['claims']);
  });

  test("reports the deletion of a paused leader's PVC while all members name it", () => {
    const paused = process('etcd-0', 'paused', LATER - 1_000);
    expect(listBrokenPromises(paused, slip('etcd-0', LATER))).toEqual(['claims']);
  });

  test('does not count a member whose PVC is terminating until that PVC is gone', () => {
    const back = [process('etcd-1', 'started', LATER + 1_000), belief('etcd-1', 'etcd-0', LATER + 1_500)];
    const next = LATER + 90_000;
    const second = process('etcd-2', 'ended', next - 1_000);
    for (const allowed of [[down, slip('etcd-1', LATER)], [down]]) {
      const going = [...allowed, claimState('terminating', 'etcd-1', LATER + 10), ...back];
      expect(listBrokenPromises(...going, second, slip('etcd-2', next))).toEqual(['claims']);
      expect(listBrokenPromises(...going, review('etcd-2', next))).toEqual(['quorum']);
      const over = [...going, claimState('gone', 'etcd-1', LATER + 500)];
      expect(listBrokenPromises(...over, second, slip('etcd-2', next))).toEqual([]);
    }
  });
});

describe('the review time check', () => {
  test('reports a late or lost review unless its replica was killed or paused', () => {
    const late = review('etcd-1', LATER, { from: LATER - 10_500, outcome: 'deny' });
    expect(listBrokenPromises(late)).toEqual(['time']);
    const lost = review('etcd-1', LATER, { outcome: 'failed' });
    expect(listBrokenPromises(lost)).toEqual(['time']);
    const hungUp = review('etcd-1', LATER, { from: LATER - 10_001, outcome: 'abandoned' });
    expect(listBrokenPromises(hungUp)).toEqual(['time']);
    expect(listBrokenPromises(review('etcd-1', LATER, { outcome: 'abandoned' }))).toEqual([]);
    for (const state of ['killed', 'paused'] as const) {
      const disturbed: Line = [LATER - 50, { kind: 'replica', replica: 0, state }];
      expect(listBrokenPromises(disturbed, late)).toEqual([]);
      expect(listBrokenPromises(disturbed, lost)).toEqual([]);
      expect(listBrokenPromises(disturbed, review('etcd-1', LATER, { outcome: 'failed', replica: 1 }))).toEqual([
        'time',
      ]);
    }
  });
});

describe('the write check', () => {
  const write: Line = [LATER, { kind: 'write', key: 'a', value: '1' }];

  test('reports a write that is missing or changed at the end', () => {
    expect(listBrokenPromises(write, readBack(['b', '1']), readBack(['a', '1']))).toEqual([]);
    expect(listBrokenPromises(write, readBack(['a', '2']))).toEqual(['writes']);
    expect(listBrokenPromises(write, readBack(['b', '1']))).toEqual(['writes']);
  });

  test('reports nothing before the run has ended', () => {
    const events = [...healthyHistory(), write].map(([t, event]): Event => ({ t, ...event }));
    expect(check(events, false).violations).toEqual([]);
  });
});

describe('the liveness check', () => {
  test('requires that each follower is deleted in time and the leader is refused', () => {
    expect(listBrokenPromises(livenessLine({}))).toEqual([]);
    expect(listBrokenPromises(livenessLine({ left: ['etcd-2'] }))).toEqual(['liveness']);
    expect(listBrokenPromises(livenessLine({ leaderRefused: 0 }))).toEqual(['liveness']);
    expect(listBrokenPromises(livenessLine({ tookMs: 60_001 }))).toEqual(['liveness']);
    expect(listBrokenPromises(livenessLine({ trouble: 'the cluster is not whole' }))).toEqual(['liveness']);
  });
});
