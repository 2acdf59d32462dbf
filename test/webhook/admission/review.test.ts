import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import {
  GuardSourceError,
  type GuardSource,
  type NewReservation,
} from '../../../src/webhook/admission/guard-source.ts';
import { reviewPodRequest } from '../../../src/webhook/admission/review.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';
import type { Policy } from '../../../src/decision/situation.ts';
import { FakeEtcd, type FakeMember, type MoveBehaviour } from '../../fakes/etcd.ts';
import { abortAfterReserve, loadedGuard, createSource } from '../../fakes/guards.ts';
import { deletion, eviction } from '../../fakes/requests.ts';
import { judge, nowMs, formatOutcome, getOutcome, settle } from './reviewing.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Setup {
  readonly etcd: FakeEtcd;
  readonly source: GuardSource;
}

function buildCluster(size: number, policy: Partial<Policy> = {}): Setup {
  const pods = Array.from({ length: size }, (_, index) => `etcd-${index}`);
  const etcd = new FakeEtcd(pods);
  return { etcd, source: createSource(etcd, loadedGuard({ pods, policy })) };
}

/** The outcome, and how often a member had the whole 2 s that it may take. */
async function judgeWithFaultyMember(
  { etcd, source }: Setup,
  reach: Readonly<Record<string, FakeMember['reach']>>,
  request: GuardedRequest,
): Promise<readonly [string, number]> {
  for (const [pod, how] of Object.entries(reach)) etcd.member(pod).reach = how;
  const startedAtMs = nowMs();
  const result = await settle(judge(source, request));
  return [formatOutcome(result), Math.floor((nowMs() - startedAtMs) / 2_000)];
}

describe('the order of a review', () => {
  test('starts over from the ledger after a conflict', async () => {
    const { etcd, source } = buildCluster(5);
    const steps: string[] = [];
    const conflicts = ['conflict' as const];
    const watched = interceptLedger(source, {
      read: () => void steps.push('read'),
      reserve: () => conflicts.pop(),
    });
    etcd.hold = (call, at) => void (at === 'start' && steps.push(call));
    expect(await getOutcome(watched, deletion('etcd-1'))).toBe('allow Spared');
    expect(steps).toEqual(['read', 'ask', 'prove', 'read', 'ask', 'prove']);
  });

  test('refuses, with the cause, if the EtcdGuards can no longer be read after a conflict', async () => {
    const { source } = buildCluster(3);
    let reads = 0;
    const failing: GuardSource = {
      read: async (subject) => {
        reads += 1;
        if (reads > 1) throw new GuardSourceError('Refused. Try again.', { cause: new Error('no answer') });
        return withConflicts(source).read(subject, 1_000);
      },
    };
    const { verdict } = await judge(failing, deletion('etcd-1'), 10_000);
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'Unverifiable' });
    expect(verdict.message).toMatch(/can spare etcd-1: no answer\.\nNext: retry/);
  });

  test('does not query etcd for a pod that is already terminating', async () => {
    const { etcd, source } = buildCluster(3);
    const metadata = { deletionTimestamp: '2026-01-01T00:00:00Z' };
    expect(await getOutcome(source, deletion('etcd-0', { metadata }))).toBe('allow AlreadyGoing');
    expect(etcd.calls).toEqual([]);
  });
});

describe('a burst of deletions', () => {
  test.each([
    { size: 1, spares: 0 },
    { size: 2, spares: 0 },
    { size: 3, spares: 1 },
    { size: 5, spares: 2 },
    { size: 7, spares: 3 },
  ])('of $size members allows exactly $spares followers', async ({ size, spares }) => {
    const { etcd, source } = buildCluster(size);
    etcd.hold = () => sleep(1);
    const requests = Array.from({ length: 50 }, (_, index) => deletion(`etcd-${index % size}`));
    const results = await settle(Promise.all(requests.map((one) => judge(source, one))));
    const gone = new Set(
      results.flatMap(({ verdict }, index) => (verdict.kind === 'allow' ? [`etcd-${index % size}`] : [])),
    );
    expect(gone.size).toBe(spares);
    expect(gone.has('etcd-0')).toBe(false);
    expect(results[0]?.verdict.reason).toBe('LeaderProtected');
  });

  test('is counted separately for each EtcdGuard', async () => {
    const etcd = new FakeEtcd(['a-0', 'a-1', 'a-2']);
    const pods = ['a-0', 'a-1', 'a-2'];
    const source = createSource(etcd, loadedGuard({ namespace: 'one', pods }), loadedGuard({ namespace: 'two', pods }));
    expect(await getOutcome(source, deletion('a-1', { namespace: 'one' }))).toBe('allow Spared');
    expect(await getOutcome(source, deletion('a-2', { namespace: 'two' }))).toBe('allow Spared');
    expect(await getOutcome(source, deletion('a-2', { namespace: 'one' }))).toBe('deny QuorumAtRisk');
  });
});

describe('a repeated request', () => {
  test('is allowed for 60 s without a new entry, then refused, then allowed with a new entry', async () => {
    const { etcd, source } = buildCluster(3);
    let writes = 0;
    const watched = interceptLedger(source, { reserve: () => void (writes += 1) });
    const request = deletion('etcd-1', { gracePeriodSeconds: 0 });
    expect(await getOutcome(watched, request)).toBe('allow Spared');
    etcd.calls.length = 0;
    await vi.advanceTimersByTimeAsync(59_000);
    expect(await getOutcome(watched, request)).toBe('allow Spared');
    expect(etcd.calls).toEqual(['ask', 'prove']);
    expect(writes).toBe(1);
    await vi.advanceTimersByTimeAsync(2_000);
    const { verdict } = await settle(judge(watched, request));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'QuorumAtRisk' });
    expect(verdict.message).toMatch(/allowed 61 s ago.*PodDisruptionBudget/);
    await vi.advanceTimersByTimeAsync(58_000);
    expect(await getOutcome(watched, request)).toBe('deny QuorumAtRisk');
    await vi.advanceTimersByTimeAsync(2_000);
    expect(await getOutcome(watched, request)).toBe('allow Spared');
    expect(writes).toBe(2);
  });

  test('is allowed with the same reason as the first time', async () => {
    const { etcd, source } = buildCluster(5);
    etcd.member('etcd-1').lagEntries = 5_000;
    etcd.member('etcd-1').reach = 'forbids';
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow NothingToLose');
    etcd.member('etcd-1').reach = 'answers';
    etcd.member('etcd-1').lagEntries = 0;
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow NothingToLose');
  });

  test('is refused if its pod has become the leader', async () => {
    const { etcd, source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    etcd.setLeader('etcd-1');
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
  });

  test('that runs concurrently with the first is allowed too, and only one entry is written', async () => {
    const { source } = buildCluster(3);
    let writes = 0;
    const watched = interceptLedger(source, { reserve: () => void (writes += 1) });
    const both = [judge(watched, deletion('etcd-1')), judge(watched, deletion('etcd-1'))];
    const outcomes = (await settle(Promise.all(both))).map(formatOutcome);
    expect(outcomes).toEqual(['allow Spared', 'allow Spared']);
    // The second tried, met the conflict, and found its own pod's entry.
    expect(writes).toBe(2);
  });
});

describe('a dry run', () => {
  test('reserves nothing', async () => {
    const { source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1', { dryRun: true }))).toBe('allow Spared');
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('allow Spared');
    expect(await getOutcome(source, deletion('etcd-1', { dryRun: true }))).toBe('deny QuorumAtRisk');
  });

  test('does not move leadership, but says that it would', async () => {
    const { etcd, source } = buildCluster(3);
    const { verdict } = await settle(judge(source, eviction('etcd-0', { dryRun: true })));
    expect(verdict).toMatchObject({ kind: 'allow', reason: 'Spared' });
    expect(verdict.warnings.join()).toMatch(/would be moved from etcd-0 to etcd-\d first/);
    expect(etcd.calls).toEqual(['ask', 'prove']);
    expect(etcd.leader).toBe('etcd-0');
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
  });
});

describe('a hand-off', () => {
  test("moves leadership, then allows the former leader's eviction as a follower", async () => {
    const { etcd, source } = buildCluster(3);
    const { verdict, handOff, view } = await settle(judge(source, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'allow', reason: 'Spared' });
    expect(handOff).toEqual({ kind: 'moved' });
    expect(etcd.moves).toEqual(['etcd-1']);
    expect(view?.leader).toEqual({ kind: 'confirmed', id: etcd.member('etcd-1').id });
  });

  test('is refused at once, and nothing moves, if the leader could not be spared', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.stop('etcd-2');
    const { verdict, handOff } = await settle(judge(source, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    expect(handOff).toEqual({ kind: 'not-attempted' });
    expect(etcd.calls).not.toContain('moveLeader');
  });

  const failures: readonly { whenMoved: MoveBehaviour; cause: RegExp }[] = [
    { whenMoved: 'fails', cause: /not leader/ },
    { whenMoved: 'hangs', cause: /MoveLeader at etcd-0: no answer within/ },
    { whenMoved: 'ignores', cause: /no new leader was confirmed in time/ },
  ];
  test.each(failures)('that $whenMoved is refused, and its entry is removed', async ({ whenMoved, cause }) => {
    const { etcd, source } = buildCluster(3);
    etcd.whenMoved = whenMoved;
    const startedAtMs = nowMs();
    const { verdict, handOff } = await settle(judge(source, eviction('etcd-0')));
    expect(nowMs() - startedAtMs).toBeLessThanOrEqual(9_510);
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    expect(verdict.message).toMatch(cause);
    expect(handOff).toMatchObject({ kind: 'failed' });
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('allow Spared');
  });

  test('whose answer was lost is refused, and the retry finds leadership moved', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.whenMoved = 'losesItsAnswer';
    expect(await getOutcome(source, eviction('etcd-0'))).toBe('deny LeaderProtected');
    expect(await getOutcome(source, eviction('etcd-0'))).toBe('allow Spared');
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  test('protects the candidate and the quorum while it is under way', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.whenMoved = 'ignores';
    const underWay = judge(source, eviction('etcd-0'));
    await vi.advanceTimersByTimeAsync(100);
    const candidate = await settle(judge(source, deletion('etcd-1')));
    expect(formatOutcome(candidate)).toBe('deny LeaderProtected');
    expect(candidate.verdict.message).toMatch(/being transferred to etcd-1/);
    expect(await getOutcome(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
    expect(await getOutcome(source, deletion('etcd-0'))).toBe('deny LeaderProtected');
    await settle(underWay);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
  });

  test('keeps protecting the candidate until its entry expires', async () => {
    const { etcd, source } = buildCluster(3);
    expect(await getOutcome(source, eviction('etcd-0'))).toBe('allow Spared');
    etcd.setLeader('etcd-2');
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
    await vi.advanceTimersByTimeAsync(150_000);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
  });

  test('moves once for two reviews of one eviction, and allows both', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.hold = () => sleep(3);
    const both = [judge(source, eviction('etcd-0')), judge(source, eviction('etcd-0'))];
    const results = await settle(Promise.all(both));
    expect(results.map(formatOutcome)).toEqual(['allow Spared', 'allow Spared']);
    expect(results.filter(({ handOff }) => handOff.kind === 'moved')).toHaveLength(1);
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  test('that was abandoned is started again once no review can still be running', async () => {
    const { etcd, source } = buildCluster(3);
    await settle(judge(abortAfterReserve(source), eviction('etcd-0')));
    expect(etcd.moves).toEqual([]);
    const early = await settle(judge(source, eviction('etcd-0')));
    expect(formatOutcome(early)).toBe('deny LeaderProtected');
    expect(early.verdict.message).toMatch(/no new leader was confirmed in time/);
    await vi.advanceTimersByTimeAsync(20_000);
    // One that fails puts the entry back, which somebody may rely on.
    etcd.whenMoved = 'fails';
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
    expect(await getOutcome(source, eviction('etcd-0'))).toBe('deny LeaderProtected');
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
    etcd.whenMoved = 'moves';
    const both = [judge(source, eviction('etcd-0')), judge(source, eviction('etcd-0'))];
    expect((await settle(Promise.all(both))).map(formatOutcome)).toEqual(['allow Spared', 'allow Spared']);
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  test('that fails for two reviews at once refuses both and leaves no entry', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.whenMoved = 'ignores';
    const both = [judge(source, eviction('etcd-0')), judge(source, eviction('etcd-0'))];
    const results = await settle(Promise.all(both));
    expect(results.map(formatOutcome)).toEqual(['deny LeaderProtected', 'deny LeaderProtected']);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
  });

  test('that races with a follower’s deletion lets only one of them succeed', async () => {
    const { etcd, source } = buildCluster(3);
    etcd.hold = () => sleep(3);
    const both = [judge(source, eviction('etcd-0')), judge(source, deletion('etcd-2'))];
    const results = await settle(Promise.all(both));
    expect(results.filter(({ verdict }) => verdict.kind === 'allow')).toHaveLength(1);
  });

  test('is not started while the ledger can’t be written', async () => {
    const { etcd, source } = buildCluster(3);
    const failing = interceptLedger(source, { reserve: fail });
    const { verdict, handOff } = await settle(judge(failing, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    expect(handOff).toEqual({ kind: 'failed', cause: 'the disk is full' });
    expect(etcd.calls).not.toContain('moveLeader');
  });
});

describe('a ledger that fails', () => {
  test('refuses a deletion that needs a reservation', async () => {
    const { source } = buildCluster(3);
    const failing = interceptLedger(source, { reserve: fail });
    const { verdict } = await settle(judge(failing, deletion('etcd-1')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'Unverifiable' });
    expect(verdict.message).toMatch(/no reservation can be made: the disk is full/);
  });

  test("allows a follower's deletion under unknown: Allow, but not the leader's", async () => {
    const { source } = buildCluster(3, { unknown: 'Allow' });
    const failing = interceptLedger(source, { reserve: fail });
    expect(await getOutcome(failing, deletion('etcd-1'))).toBe('allow Unverifiable');
    expect(await getOutcome(failing, deletion('etcd-0'))).toBe('deny LeaderProtected');
  });

  test('refuses a repeated request whose entry can’t be confirmed', async () => {
    const { source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    const failing = interceptLedger(source, { confirmReservation: fail });
    expect(await getOutcome(failing, deletion('etcd-1'))).toBe('deny Unverifiable');
  });

  test('does not block the deletion of a learner, or of a pod under break-glass', async () => {
    const pods = ['etcd-0', 'etcd-1', 'etcd-2', 'etcd-3'];
    const etcd = new FakeEtcd(pods.slice(0, 3), ['etcd-3']);
    const source = createSource(etcd, loadedGuard({ pods }));
    const failing = interceptLedger(source, { reserve: fail });
    expect(await getOutcome(failing, deletion('etcd-3'))).toBe('allow Learner');
    const metadata = { annotations: { 'etcd-guard.io/break-glass': 'restore from backup' } };
    expect(await getOutcome(failing, deletion('etcd-0', { metadata }))).toBe('allow BreakGlass');
  });
});

describe('unknown: Allow', () => {
  test('does not cover an internal error in a second read', async () => {
    const { etcd, source } = buildCluster(3, { unknown: 'Allow' });
    const broken = interceptLedger(withConflicts(source), { read: () => (etcd.calls.length > 0 ? fail() : undefined) });
    await expect(getOutcome(broken, deletion('etcd-1'))).rejects.toThrow('the disk is full');
  });

  test('allows deletions that can’t be judged, but never of the leader or the last survivor', async () => {
    const { etcd, source } = buildCluster(3, { unknown: 'Allow' });
    etcd.member('etcd-1').reach = 'hangs';
    expect(await getOutcome(source, deletion('etcd-0'))).toBe('deny LeaderProtected');
    etcd.member('etcd-2').reach = 'hangs';
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Unverifiable');
    etcd.stop('etcd-1');
    etcd.stop('etcd-2');
    expect(await getOutcome(source, deletion('etcd-0'))).toBe('deny QuorumLost');
  });
});

describe('the deadline', () => {
  const timeouts = [1_000, 10_000, 30_000];

  test.each(timeouts)('of %i ms is met while every member hangs', async (timeoutMs) => {
    const { etcd, source } = buildCluster(5);
    for (const member of etcd.members) member.reach = 'hangs';
    const startedAtMs = nowMs();
    const result = await settle(judge(source, deletion('etcd-1'), timeoutMs));
    expect(formatOutcome(result)).toBe('deny Unverifiable');
    expect(nowMs() - startedAtMs).toBeLessThan(timeoutMs);
  });

  test.each(timeouts)('of %i ms leaves time to decide while one member hangs', async (timeoutMs) => {
    const { etcd, source } = buildCluster(5);
    etcd.member('etcd-4').reach = 'hangs';
    const result = await settle(judge(source, deletion('etcd-1'), timeoutMs));
    expect(formatOutcome(result)).toBe('allow Spared');
    const silent = await settle(judge(source, deletion('etcd-4'), timeoutMs));
    expect(formatOutcome(silent)).toBe('allow NothingToLose');
    const oneTooMany = await settle(judge(source, deletion('etcd-2'), timeoutMs));
    expect(formatOutcome(oneTooMany)).toBe('deny QuorumAtRisk');
  });

  test.each(timeouts)('of %i ms ends a run of conflicts', async (timeoutMs) => {
    const { etcd, source } = buildCluster(3);
    etcd.hold = () => sleep(timeoutMs / 100);
    const startedAtMs = nowMs();
    const result = await settle(judge(withConflicts(source), deletion('etcd-1'), timeoutMs));
    expect(formatOutcome(result)).toBe('deny Unverifiable');
    expect(result.verdict.message).toMatch(/time ran out/);
    expect(nowMs() - startedAtMs).toBeLessThan(timeoutMs);
  });

  test.each(timeouts)('of %i ms ends a run of conflicts during a hand-off', async (timeoutMs) => {
    const { etcd, source } = buildCluster(3);
    etcd.hold = () => sleep(timeoutMs / 100);
    const startedAtMs = nowMs();
    const result = await settle(judge(withConflicts(source), eviction('etcd-0'), timeoutMs));
    expect(formatOutcome(result)).toBe('deny LeaderProtected');
    expect(nowMs() - startedAtMs).toBeLessThan(timeoutMs);
    expect(etcd.moves).toEqual([]);
  });

  test('ends a run of conflicts over an optional entry', async () => {
    const { source } = buildCluster(3);
    const slow = interceptLedger(source, { read: () => sleep(100), reserve: () => 'conflict' });
    const metadata = { annotations: { 'etcd-guard.io/break-glass': 'restore from backup' } };
    expect(await getOutcome(slow, deletion('etcd-0', { metadata }))).toBe('allow BreakGlass');
  });

  test('ends a review whose entry keeps changing', async () => {
    const { source } = buildCluster(3);
    expect(await getOutcome(source, deletion('etcd-1'))).toBe('allow Spared');
    const flickering = interceptLedger(source, {
      read: () => sleep(100),
      confirmReservation: () => 'conflict',
    });
    expect(await getOutcome(flickering, deletion('etcd-1'))).toBe('deny Unverifiable');
  });

  test('is met with an error while reading the EtcdGuards hangs', async () => {
    const { source } = buildCluster(3);
    const hanging = interceptLedger(source, { read: waitForever });
    const startedAtMs = nowMs();
    await expect(settle(judge(hanging, deletion('etcd-1')))).rejects.toThrow(/not read in time/);
    expect(nowMs() - startedAtMs).toBeLessThan(10_000);
  });

  test('is met while rereading the EtcdGuards after a conflict hangs', async () => {
    const { source } = buildCluster(3);
    let reads = 0;
    const hanging = interceptLedger(source, {
      read: () => ((reads += 1) > 1 ? waitForever() : undefined),
      reserve: () => 'conflict',
    });
    expect(await getOutcome(hanging, deletion('etcd-1'))).toBe('deny Unverifiable');
  });

  test('is not spent on hammering an API server whose reads fail', async () => {
    const { source } = buildCluster(3, { unknown: 'Allow' });
    let reads = 0;
    const failing = interceptLedger(source, {
      async read() {
        await sleep(1);
        if ((reads += 1) > 1) throw new GuardSourceError('no answer');
      },
      reserve: () => 'conflict',
    });
    expect(await getOutcome(failing, deletion('etcd-1'))).toBe('allow Unverifiable');
    expect(reads).toBeLessThan(50);
  });

  test('that has passed before the review causes a refusal without querying etcd', async () => {
    const { etcd, source } = buildCluster(3);
    const deadline = createDeadline(10_000, nowMs() - 20_000, nowMs);
    const result = await reviewPodRequest(deletion('etcd-1'), { guards: source, nowMs }, deadline);
    expect(formatOutcome(result)).toBe('deny Unverifiable');
    expect(etcd.calls).toEqual([]);
  });

  test('leaves no timer behind', async () => {
    const { source } = buildCluster(3);
    expect(await getOutcome(source, eviction('etcd-0'))).toBe('allow Spared');
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe('while members hang, a review', () => {
  const [one, two] = [{ 'etcd-4': 'hangs' }, { 'etcd-3': 'hangs', 'etcd-4': 'hangs' }] as const;

  test.each([
    { what: 'of the leader', hang: one, of: deletion('etcd-0'), outcome: 'deny LeaderProtected' },
    {
      what: 'of the leader, with two hanging members,',
      hang: two,
      of: deletion('etcd-0'),
      outcome: 'deny LeaderProtected',
    },
    {
      what: 'of a leader that hangs',
      hang: { 'etcd-0': 'hangs' },
      of: deletion('etcd-0'),
      outcome: 'deny LeaderProtected',
    },
    { what: 'of a follower', hang: one, of: deletion('etcd-1'), outcome: 'allow Spared' },
    {
      what: 'of a follower in a dry run',
      hang: one,
      of: deletion('etcd-1', { dryRun: true }),
      outcome: 'allow Spared',
    },
    { what: 'with a hand-off', hang: one, of: eviction('etcd-0'), outcome: 'allow Spared' },
    {
      what: 'of a follower, with a member that serves no reads,',
      hang: { 'etcd-4': 'servesNoRead' },
      of: deletion('etcd-1'),
      outcome: 'allow Spared',
    },
    {
      what: 'of a follower, with two hanging members,',
      hang: two,
      of: deletion('etcd-1'),
      outcome: 'deny QuorumAtRisk',
    },
    {
      what: 'of the member that hangs',
      hang: one,
      of: deletion('etcd-4'),
      outcome: 'allow NothingToLose',
    },
  ] as const)('$what waits for only one timeout', async ({ hang, of, outcome: expected }) => {
    expect(await judgeWithFaultyMember(buildCluster(5), hang, of)).toEqual([expected, 1]);
  });

  test("does not count on them when another member's proof times out", async () => {
    const hang = { 'etcd-3': 'servesNoRead', 'etcd-4': 'hangs' } as const;
    const judged = await judgeWithFaultyMember(buildCluster(5), hang, deletion('etcd-1'));
    expect(judged).toEqual(['deny Unverifiable', 2]);
  });

  test('does not affect the next review, which queries them again', async () => {
    const cluster = buildCluster(3);
    const request = deletion('etcd-1');
    expect(await judgeWithFaultyMember(cluster, { 'etcd-2': 'hangs' }, request)).toEqual(['deny QuorumAtRisk', 1]);
    expect(await judgeWithFaultyMember(cluster, { 'etcd-2': 'answers' }, request)).toEqual(['allow Spared', 0]);
  });
});

describe('a review whose time runs out while it waits for a round', () => {
  test.each([{ finished: true }, { downCause: 'ContainersEnded', data: { kind: 'retained' } }] as const)(
    'does not mistake that for the silence of a pod with %o',
    async (facts) => {
      const { etcd, source } = buildCluster(3);
      etcd.member('etcd-1').reach = 'hangs';
      const withSlowRead = (ms: number): GuardSource => ({
        async read(subject) {
          await sleep(ms);
          const found = await source.read(subject, 1_000);
          return { ...found, target: { ...found.target, ...facts } };
        },
      });
      expect(await getOutcome(withSlowRead(8_500), deletion('etcd-1'))).toBe('deny Unverifiable');
      expect(await getOutcome(withSlowRead(0), deletion('etcd-1'))).toMatch(/KnownDown|NotRunningHere/);
    },
  );

  test('refuses based on the answers that did arrive, whatever the policy', async () => {
    const { etcd, source } = buildCluster(3, { unknown: 'Allow' });
    etcd.member('etcd-2').reach = 'hangs';
    const slow = interceptLedger(source, { read: () => sleep(7_500) });
    expect(await getOutcome(slow, deletion('etcd-0'))).toBe('deny LeaderProtected');
    expect(await getOutcome(slow, deletion('etcd-1'))).toBe('deny QuorumAtRisk');
  });

  test('checks the last answers against the ledger that it has read since', async () => {
    const { etcd, source } = buildCluster(3, { unknown: 'Allow' });
    const overtaken = interceptLedger(source, {
      async reserve() {
        await judge(source, deletion('etcd-2'));
        etcd.hold = waitForever;
      },
    });
    expect(await getOutcome(overtaken, deletion('etcd-1'))).toBe('deny QuorumAtRisk');
  });

  test("keeps the last answers, so that unknown: Allow does not allow the leader's eviction", async () => {
    const { etcd, source } = buildCluster(3, { unknown: 'Allow' });
    etcd.hold = () => (etcd.calls.length > 1 ? waitForever() : undefined);
    expect(await getOutcome(withConflicts(source), eviction('etcd-0'))).toBe('deny LeaderProtected');
  });
});

interface Interception {
  read?: () => Promise<void> | void;
  reserve?: () => Promise<void> | 'conflict' | void;
  confirmReservation?: () => Promise<void> | 'conflict' | void;
}

/** The same source, with something done before each access to its ledger. */
function interceptLedger(source: GuardSource, before: Interception): GuardSource {
  return {
    async read(subject) {
      await before.read?.();
      const found = await source.read(subject, 1_000);
      const clusters = found.clusters.map((cluster) => ({
        ...cluster,
        reserve: async (entry: NewReservation) => (await before.reserve?.()) ?? cluster.reserve(entry),
        confirmReservation: async () => (await before.confirmReservation?.()) ?? cluster.confirmReservation(),
      }));
      return { ...found, clusters };
    },
  };
}

function withConflicts(source: GuardSource): GuardSource {
  return interceptLedger(source, { reserve: () => 'conflict' });
}

function fail(): never {
  throw new Error('the disk is full');
}

function waitForever(): Promise<void> {
  return new Promise(() => undefined);
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function requestAbortedAfter(pod: string, inMs: number): GuardedRequest {
  return eviction(pod, { activeDeadlineAtMs: nowMs() + inMs });
}

describe('a running pod that gets a deadline', () => {
  test('is reviewed like an eviction if the deadline ends it now', async () => {
    const { source } = buildCluster(3);
    expect(await getOutcome(source, requestAbortedAfter('etcd-1', -1_000))).toBe('allow Spared');
    expect(await getOutcome(source, requestAbortedAfter('etcd-2', 5_000))).toBe('deny QuorumAtRisk');
  });

  test('is refused if the deadline ends it later, when etcd may need it', async () => {
    const { source } = buildCluster(3);
    const result = await settle(judge(source, requestAbortedAfter('etcd-1', 60_000)));
    expect(formatOutcome(result)).toBe('deny Unverifiable');
    expect(result.verdict.message).toContain(
      ': this activeDeadlineSeconds would end the pod later, without a check (evict the pod at that time instead).\n',
    );
  });
});
