import { describe, expect, it } from 'vitest';
import { check, type PromiseName } from './check.ts';
import type { Event, EventOf, Untimed } from './history.ts';

const MEMBERS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** When everything has run for a while. */
const LATER = 100_000;

type Line = readonly [t: number, event: Untimed];

/** Three members that run and take etcd-0 for their leader, and two replicas, since the moment 0. */
function peace(): readonly Line[] {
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

/** The pod goes, and another one of its name runs its member again. */
function replaced(pod: string, from: number): readonly Line[] {
  const uid = `${pod}-1`;
  return [
    [from, { kind: 'pod', name: pod, uid, state: 'terminating' }],
    [from + 50, { kind: 'process', member: pod, state: 'ended' }],
    [from + 100, { kind: 'pod', name: pod, uid, state: 'gone' }],
    [from + 200, { kind: 'process', member: pod, state: 'started' }],
    [from + 900, { kind: 'belief', member: pod, leader: 'etcd-0', term: 2 }],
  ];
}

/** The DELETE of its claim. */
function slip(pod: string, t: number, more: Partial<EventOf<'review'>> = {}): Line {
  const claim = { operation: 'claim', uid: `claim-${pod}`, reason: 'NothingToLose' } as const;
  return review(pod, t, { ...claim, ...more });
}

function claimIs(state: EventOf<'claim'>['state'], member: string, t: number): Line {
  return [t, { kind: 'claim', member, uid: `claim-${member}`, state }];
}

function broken(...lines: readonly Line[]): readonly PromiseName[] {
  const events = [...peace(), ...lines].map(([t, event]): Event => ({ t, ...event }));
  return check(events, true).violations.map(({ promise }) => promise);
}

function belief(member: string, leader: string | null, t: number): Line {
  return [t, { kind: 'belief', member, leader, term: 3 }];
}

function process(member: string, state: EventOf<'process'>['state'], t: number): Line {
  return [t, { kind: 'process', member, state }];
}

function elected(t: number): readonly Line[] {
  return MEMBERS.map((member) => belief(member, 'etcd-1', t));
}

function found(...pairs: [string, string][]): Line {
  return [LATER + 1, { kind: 'found', pairs }];
}

function calm(more: Partial<EventOf<'liveness'>>): Line {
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
  it('reports an allowed deletion of the leader', () => {
    expect(broken(review('etcd-0', LATER))).toContain('leader');
    expect(broken(review('etcd-1', LATER))).toEqual([]);
    expect(broken(review('etcd-0', LATER, { outcome: 'deny' }))).toEqual([]);
    expect(broken(review('etcd-0', LATER, { dryRun: true }))).toEqual([]);
  });

  it('takes the leader that a quorum names, even if one member disagrees', () => {
    const alone = belief('etcd-1', 'etcd-1', LATER - 500);
    expect(broken(alone, review('etcd-0', LATER))).toEqual(['leader']);
    expect(broken(alone, review('etcd-1', LATER))).toEqual([]);
  });

  it('reports only a member that was leader during the whole review', () => {
    const events = (t: number): Event[] =>
      [...peace(), ...elected(t), review('etcd-1', LATER)].map(([at, event]) => ({
        t: at,
        ...event,
      }));
    expect(check(events(LATER - 1_000), true)).toMatchObject({
      violations: [{ promise: 'leader' }],
      electedMeanwhile: 0,
    });
    expect(check(events(LATER - 50), true)).toMatchObject({ violations: [], electedMeanwhile: 1 });
  });

  it('accepts the deletion of a dead leader that followers still name', () => {
    const dead = process('etcd-0', 'ended', LATER - 200);
    expect(broken(dead, review('etcd-0', LATER, { reason: 'KnownDown' }))).toEqual([]);
    expect(broken(review('etcd-0', LATER, { reason: 'KnownDown' }))).toContain('leader');
  });

  it('treats a paused leader as the leader while all members name it', () => {
    const paused = process('etcd-0', 'paused', LATER - 200);
    expect(broken(paused, review('etcd-0', LATER))).toContain('leader');
  });
});

describe('the quorum check', () => {
  it('reports two members whose deletions were allowed at the same time', () => {
    expect(broken(review('etcd-1', LATER), review('etcd-2', LATER + 300))).toEqual(['quorum']);
    expect(broken(review('etcd-1', LATER), review('etcd-1', LATER + 300))).toEqual([]);
  });

  it('accepts a second deletion only after the first member is back', () => {
    const first = [review('etcd-1', LATER), ...replaced('etcd-1', LATER + 100)];
    expect(broken(...first, review('etcd-2', LATER + 1_200))).toEqual([]);
    expect(broken(...first, review('etcd-2', LATER + 900))).toEqual(['quorum']);
  });

  it('accepts a second deletion only after the first approval has expired', () => {
    const first = review('etcd-1', LATER);
    expect(broken(first, review('etcd-2', LATER + 60_500))).toEqual([]);
    expect(broken(first, review('etcd-2', LATER + 59_500))).toEqual(['quorum']);
  });

  it('reports a second deletion while the first pod is still terminating', () => {
    const going: Line = [LATER + 100, { kind: 'pod', name: 'etcd-1', uid: 'etcd-1-1', state: 'terminating' }];
    expect(broken(review('etcd-1', LATER), going, review('etcd-2', LATER + 90_000))).toEqual(['quorum']);
  });

  it('accepts a second deletion once something else has refused the first', () => {
    const first = review('etcd-1', LATER);
    const ends = (code: number): Line => [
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
    expect(broken(first, ends(409), review('etcd-2', LATER + 400))).toEqual([]);
    expect(broken(first, ends(409), review('etcd-2', LATER + 150))).toEqual(['quorum']);
    expect(broken(first, ends(200), review('etcd-2', LATER + 400))).toEqual(['quorum']);
    expect(broken(first, ends(0), review('etcd-2', LATER + 400))).toEqual(['quorum']);
  });

  it('reports a deletion while a pending eviction may still remove the next pod of the same name', () => {
    const eviction = review('etcd-1', LATER, { operation: 'eviction', user: 'bob' });
    const others = [review('etcd-1', LATER), ...replaced('etcd-1', LATER + 100)];
    const next = review('etcd-2', LATER + 5_000);
    expect(broken(...others, next)).toEqual([]);
    expect(broken(eviction, ...others, next)).toEqual(['quorum']);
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
    expect(broken(eviction, ...others, over, next)).toEqual([]);
  });

  it.each<[string, (t: number) => Line, (t: number) => Line]>([
    ['dead', (t) => process('etcd-2', 'ended', t), (t) => belief('etcd-2', 'etcd-0', t)],
    ['paused', (t) => process('etcd-2', 'paused', t), (t) => process('etcd-2', 'resumed', t)],
    [
      'cut off',
      (t) => [t, { kind: 'link', member: 'etcd-2', state: 'cut' }],
      (t) => [t, { kind: 'link', member: 'etcd-2', state: 'joined' }],
    ],
    ['without a leader', (t) => belief('etcd-2', null, t), (t) => belief('etcd-2', 'etcd-0', t)],
  ])('reports a deletion if another member was %s during the whole review', (how, fail, mend) => {
    expect(broken(fail(LATER - 1_000), review('etcd-1', LATER))).toEqual(['quorum']);
    // What fails later than the review begins no guard can foresee.
    expect(broken(fail(LATER - 50), review('etcd-1', LATER))).toEqual([]);
    const started = how === 'dead' ? [process('etcd-2', 'started', LATER - 700)] : [];
    const mended = [fail(LATER - 1_000), ...started, mend(LATER - 500)];
    expect(broken(...mended, review('etcd-1', LATER))).toEqual([]);
  });

  it('accepts the deletion of a member as KnownDown only if it really is down', () => {
    const dead = process('etcd-1', 'ended', LATER - 1_000);
    const down = { reason: 'KnownDown' };
    expect(broken(dead, review('etcd-1', LATER, down))).toEqual([]);
    expect(broken(review('etcd-1', LATER, down))).toEqual(['quorum']);
    // The second time it is allowed under the entry of the first, and given its reason.
    const back = [process('etcd-1', 'started', LATER + 100), belief('etcd-1', 'etcd-0', LATER + 200)];
    const again = review('etcd-1', LATER + 1_000, down);
    expect(broken(dead, review('etcd-1', LATER, down), ...back, again)).toEqual([]);
    const other = process('etcd-2', 'ended', LATER + 300);
    expect(broken(dead, review('etcd-1', LATER, down), ...back, other, again)).toEqual(['quorum']);
    const slowed: Line = [LATER - 1_000, { kind: 'link', member: 'etcd-1', state: 'slowed' }];
    expect(broken(slowed, review('etcd-1', LATER, down))).toEqual([]);
  });

  it('uses the voters at the time of the review, and either list during a membership change', () => {
    const more = [...MEMBERS, 'etcd-3'];
    const fourth: Line[] = [
      process('etcd-3', 'started', 0),
      [900, { kind: 'belief', member: 'etcd-3', leader: 'etcd-0', term: 2 }],
      [LATER - 2_000, { kind: 'voters', sets: [MEMBERS, more] }],
    ];
    const settled: Line = [LATER - 1_000, { kind: 'voters', sets: [more] }];
    const both = [review('etcd-1', LATER), review('etcd-3', LATER + 300)];
    expect(broken(...fourth, ...both)).toEqual([]);
    expect(broken(...fourth, settled, ...both)).toEqual(['quorum']);
  });
});

describe('the PVC check', () => {
  const down = process('etcd-1', 'ended', LATER - 1_000);

  it('accepts a deletion if the member is down and a quorum of the others is up', () => {
    expect(broken(down, slip('etcd-1', LATER))).toEqual([]);
    expect(broken(slip('etcd-1', LATER))).toEqual(['claims']);
    expect(broken(process('etcd-1', 'ending', LATER - 20), slip('etcd-1', LATER))).toEqual([]);
    expect(broken(slip('etcd-1', LATER, { from: LATER - 2_100 }))).toEqual([]);
    expect(broken(slip('etcd-1', LATER, { reason: 'NotGuarded' }))).toEqual(['claims']);
    expect(broken(slip('etcd-1', LATER, { reason: 'NotAMember' }))).toEqual([]);
    expect(broken(slip('etcd-1', LATER, { outcome: 'deny' }))).toEqual([]);
    const other = process('etcd-2', 'ended', LATER - 1_000);
    expect(broken(down, other, slip('etcd-1', LATER))).toEqual(['claims']);
  });

  it("reports the deletion of a paused leader's PVC while all members name it", () => {
    const paused = process('etcd-0', 'paused', LATER - 1_000);
    expect(broken(paused, slip('etcd-0', LATER))).toEqual(['claims']);
  });

  it('does not count a member whose PVC is terminating until that PVC is gone', () => {
    const back = [process('etcd-1', 'started', LATER + 1_000), belief('etcd-1', 'etcd-0', LATER + 1_500)];
    const next = LATER + 90_000;
    const second = process('etcd-2', 'ended', next - 1_000);
    for (const allowed of [[down, slip('etcd-1', LATER)], [down]]) {
      const going = [...allowed, claimIs('terminating', 'etcd-1', LATER + 10), ...back];
      expect(broken(...going, second, slip('etcd-2', next))).toEqual(['claims']);
      expect(broken(...going, review('etcd-2', next))).toEqual(['quorum']);
      const over = [...going, claimIs('gone', 'etcd-1', LATER + 500)];
      expect(broken(...over, second, slip('etcd-2', next))).toEqual([]);
    }
  });
});

describe('the review time check', () => {
  it('reports a late or lost review unless its replica was killed or paused', () => {
    const late = review('etcd-1', LATER, { from: LATER - 10_500, outcome: 'deny' });
    expect(broken(late)).toEqual(['time']);
    const lost = review('etcd-1', LATER, { outcome: 'failed' });
    expect(broken(lost)).toEqual(['time']);
    const hungUp = review('etcd-1', LATER, { from: LATER - 10_001, outcome: 'abandoned' });
    expect(broken(hungUp)).toEqual(['time']);
    expect(broken(review('etcd-1', LATER, { outcome: 'abandoned' }))).toEqual([]);
    for (const state of ['killed', 'paused'] as const) {
      const disturbed: Line = [LATER - 50, { kind: 'replica', replica: 0, state }];
      expect(broken(disturbed, late)).toEqual([]);
      expect(broken(disturbed, lost)).toEqual([]);
      expect(broken(disturbed, review('etcd-1', LATER, { outcome: 'failed', replica: 1 }))).toEqual(['time']);
    }
  });
});

describe('the write check', () => {
  const write: Line = [LATER, { kind: 'write', key: 'a', value: '1' }];

  it('reports a write that is missing or changed at the end', () => {
    expect(broken(write, found(['b', '1']), found(['a', '1']))).toEqual([]);
    expect(broken(write, found(['a', '2']))).toEqual(['writes']);
    expect(broken(write, found(['b', '1']))).toEqual(['writes']);
  });

  it('reports nothing before the run has ended', () => {
    const events = [...peace(), write].map(([t, event]): Event => ({ t, ...event }));
    expect(check(events, false).violations).toEqual([]);
  });
});

describe('the liveness check', () => {
  it('requires that each follower is deleted in time and the leader is refused', () => {
    expect(broken(calm({}))).toEqual([]);
    expect(broken(calm({ left: ['etcd-2'] }))).toEqual(['liveness']);
    expect(broken(calm({ leaderRefused: 0 }))).toEqual(['liveness']);
    expect(broken(calm({ tookMs: 60_001 }))).toEqual(['liveness']);
    expect(broken(calm({ trouble: 'the cluster is not whole' }))).toEqual(['liveness']);
  });
});
