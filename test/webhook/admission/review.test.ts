import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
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
import { endingAfterReserve, loadedGuard, sourceOf } from '../../fakes/guards.ts';
import { deletion, eviction } from '../../fakes/requests.ts';
import { judge, nowMs, outcome, outcomeOf, settled } from './reviewing.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Setup {
  readonly etcd: FakeEtcd;
  readonly source: GuardSource;
}

function clusterOf(size: number, policy: Partial<Policy> = {}): Setup {
  const pods = Array.from({ length: size }, (_, index) => `etcd-${index}`);
  const etcd = new FakeEtcd(pods);
  return { etcd, source: sourceOf(etcd, loadedGuard({ pods, policy })) };
}

/** The outcome, and how often a member had the whole 2 s that it may take. */
async function judgedBeside(
  { etcd, source }: Setup,
  reach: Readonly<Record<string, FakeMember['reach']>>,
  request: GuardedRequest,
): Promise<readonly [string, number]> {
  for (const [pod, how] of Object.entries(reach)) etcd.member(pod).reach = how;
  const startedAtMs = nowMs();
  const result = await settled(judge(source, request));
  return [outcome(result), Math.floor((nowMs() - startedAtMs) / 2_000)];
}

describe('the order of a review', () => {
  it('is ledger, etcd, proof, reservation', async () => {
    const { etcd, source } = clusterOf(3);
    const steps: string[] = [];
    const watched = throughLedger(source, {
      read: () => void steps.push('read'),
      reserve: () => void steps.push('reserve'),
    });
    etcd.hold = (call, at) => void (at === 'start' && steps.push(call));
    expect(await outcomeOf(watched, deletion('etcd-1'))).toBe('allow Spared');
    expect(steps).toEqual(['read', 'ask', 'prove', 'reserve']);
  });

  it('starts over from the ledger after a conflict', async () => {
    const { etcd, source } = clusterOf(5);
    const steps: string[] = [];
    const conflicts = ['conflict' as const];
    const watched = throughLedger(source, {
      read: () => void steps.push('read'),
      reserve: () => conflicts.pop(),
    });
    etcd.hold = (call, at) => void (at === 'start' && steps.push(call));
    expect(await outcomeOf(watched, deletion('etcd-1'))).toBe('allow Spared');
    expect(steps).toEqual(['read', 'ask', 'prove', 'read', 'ask', 'prove']);
  });

  it('decides without the EtcdGuard if it is gone after a conflict', async () => {
    const { source } = clusterOf(3);
    let reads = 0;
    const vanishing: GuardSource = {
      read: async (subject) => {
        const found = await conflicting(source).read(subject, 1_000);
        reads += 1;
        return reads === 1 ? found : { ...found, clusters: [] };
      },
    };
    expect(await outcomeOf(vanishing, deletion('etcd-1'))).toBe('allow NotGuarded');
  });

  it('refuses, with the cause, if the EtcdGuards can no longer be read after a conflict', async () => {
    const { source } = clusterOf(3);
    let reads = 0;
    const failing: GuardSource = {
      read: async (subject) => {
        reads += 1;
        if (reads > 1) throw new GuardSourceError('Refused. Try again.', { cause: new Error('no answer') });
        return conflicting(source).read(subject, 1_000);
      },
    };
    const { verdict } = await judge(failing, deletion('etcd-1'), 10_000);
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'Unverifiable' });
    expect(verdict.message).toMatch(/can spare etcd-1: no answer\.\nNext: retry/);
  });

  it('does not query etcd for a pod that is already terminating', async () => {
    const { etcd, source } = clusterOf(3);
    const metadata = { deletionTimestamp: '2026-01-01T00:00:00Z' };
    expect(await outcomeOf(source, deletion('etcd-0', { metadata }))).toBe('allow AlreadyGoing');
    expect(etcd.calls).toEqual([]);
  });
});

describe('a burst of deletions', () => {
  it.each([
    { size: 1, spares: 0 },
    { size: 2, spares: 0 },
    { size: 3, spares: 1 },
    { size: 5, spares: 2 },
    { size: 7, spares: 3 },
  ])('of $size members allows exactly $spares followers', async ({ size, spares }) => {
    const { etcd, source } = clusterOf(size);
    etcd.hold = () => passing(1);
    const requests = Array.from({ length: 50 }, (_, index) => deletion(`etcd-${index % size}`));
    const results = await settled(Promise.all(requests.map((one) => judge(source, one))));
    const gone = new Set(
      results.flatMap(({ verdict }, index) => (verdict.kind === 'allow' ? [`etcd-${index % size}`] : [])),
    );
    expect(gone.size).toBe(spares);
    expect(gone.has('etcd-0')).toBe(false);
    expect(results[0]?.verdict.reason).toBe('LeaderProtected');
  });

  it('allows one fewer for each member that is already down', async () => {
    const { etcd, source } = clusterOf(5);
    etcd.stop('etcd-4');
    const pods = ['etcd-1', 'etcd-2', 'etcd-3'];
    const results = await settled(Promise.all(pods.map((pod) => judge(source, deletion(pod)))));
    expect(results.filter(({ verdict }) => verdict.kind === 'allow')).toHaveLength(1);
  });

  it('is counted separately for each EtcdGuard', async () => {
    const etcd = new FakeEtcd(['a-0', 'a-1', 'a-2']);
    const pods = ['a-0', 'a-1', 'a-2'];
    const source = sourceOf(etcd, loadedGuard({ namespace: 'one', pods }), loadedGuard({ namespace: 'two', pods }));
    expect(await outcomeOf(source, deletion('a-1', { namespace: 'one' }))).toBe('allow Spared');
    expect(await outcomeOf(source, deletion('a-2', { namespace: 'two' }))).toBe('allow Spared');
    expect(await outcomeOf(source, deletion('a-2', { namespace: 'one' }))).toBe('deny QuorumAtRisk');
  });
});

describe('a repeated request', () => {
  it('is allowed for 60 s without a new entry, then refused, then allowed with a new entry', async () => {
    const { etcd, source } = clusterOf(3);
    let writes = 0;
    const watched = throughLedger(source, { reserve: () => void (writes += 1) });
    const request = deletion('etcd-1', { gracePeriodSeconds: 0 });
    expect(await outcomeOf(watched, request)).toBe('allow Spared');
    etcd.calls.length = 0;
    await vi.advanceTimersByTimeAsync(59_000);
    expect(await outcomeOf(watched, request)).toBe('allow Spared');
    expect(etcd.calls).toEqual(['ask', 'prove']);
    expect(writes).toBe(1);
    await vi.advanceTimersByTimeAsync(2_000);
    const { verdict } = await settled(judge(watched, request));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'QuorumAtRisk' });
    expect(verdict.message).toMatch(/allowed 61 s ago.*PodDisruptionBudget/);
    await vi.advanceTimersByTimeAsync(58_000);
    expect(await outcomeOf(watched, request)).toBe('deny QuorumAtRisk');
    await vi.advanceTimersByTimeAsync(2_000);
    expect(await outcomeOf(watched, request)).toBe('allow Spared');
    expect(writes).toBe(2);
  });

  it('is allowed with the same reason as the first time', async () => {
    const { etcd, source } = clusterOf(5);
    etcd.member('etcd-1').lagEntries = 5_000;
    etcd.member('etcd-1').reach = 'forbids';
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow NothingToLose');
    etcd.member('etcd-1').reach = 'answers';
    etcd.member('etcd-1').lagEntries = 0;
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow NothingToLose');
  });

  it('is refused if its pod has become the leader', async () => {
    const { etcd, source } = clusterOf(3);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
    etcd.lead('etcd-1');
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
  });

  it('that runs concurrently with the first is allowed too, and only one entry is written', async () => {
    const { source } = clusterOf(3);
    let writes = 0;
    const watched = throughLedger(source, { reserve: () => void (writes += 1) });
    const both = [judge(watched, deletion('etcd-1')), judge(watched, deletion('etcd-1'))];
    const outcomes = (await settled(Promise.all(both))).map(outcome);
    expect(outcomes).toEqual(['allow Spared', 'allow Spared']);
    // The second tried, met the conflict, and found its own pod's entry.
    expect(writes).toBe(2);
  });
});

describe('a dry run', () => {
  it('reserves nothing', async () => {
    const { source } = clusterOf(3);
    expect(await outcomeOf(source, deletion('etcd-1', { dryRun: true }))).toBe('allow Spared');
    expect(await outcomeOf(source, deletion('etcd-2'))).toBe('allow Spared');
    expect(await outcomeOf(source, deletion('etcd-1', { dryRun: true }))).toBe('deny QuorumAtRisk');
  });

  it('does not move leadership, but says that it would', async () => {
    const { etcd, source } = clusterOf(3);
    const { verdict } = await settled(judge(source, eviction('etcd-0', { dryRun: true })));
    expect(verdict).toMatchObject({ kind: 'allow', reason: 'Spared' });
    expect(verdict.warnings.join()).toMatch(/would be moved from etcd-0 to etcd-\d first/);
    expect(etcd.calls).toEqual(['ask', 'prove']);
    expect(etcd.leader).toBe('etcd-0');
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
  });
});

describe('a hand-off', () => {
  it("moves leadership, then allows the former leader's eviction as a follower", async () => {
    const { etcd, source } = clusterOf(3);
    const { verdict, handOff, view } = await settled(judge(source, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'allow', reason: 'Spared' });
    expect(handOff).toEqual({ kind: 'moved' });
    expect(etcd.moves).toEqual(['etcd-1']);
    expect(view?.leader).toEqual({ kind: 'confirmed', id: etcd.member('etcd-1').id });
  });

  it('is not made for a plain deletion, unless the policy says so', async () => {
    const denying = clusterOf(3);
    expect(await outcomeOf(denying.source, deletion('etcd-0'))).toBe('deny LeaderProtected');
    expect(denying.etcd.moves).toEqual([]);
    const moving = clusterOf(3, { leader: 'HandOff' });
    expect(await outcomeOf(moving.source, deletion('etcd-0'))).toBe('allow Spared');
    expect(moving.etcd.moves).toEqual(['etcd-1']);
  });

  it('is refused at once, and nothing moves, if the leader could not be spared', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.stop('etcd-2');
    const { verdict, handOff } = await settled(judge(source, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    expect(handOff).toEqual({ kind: 'not-attempted' });
    expect(etcd.calls).not.toContain('moveLeader');
  });

  it('picks the member that is least behind', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.member('etcd-1').lagEntries = 10;
    expect(await outcomeOf(source, eviction('etcd-0'))).toBe('allow Spared');
    expect(etcd.moves).toEqual(['etcd-2']);
  });

  const failures: readonly { whenMoved: MoveBehaviour; cause: RegExp }[] = [
    { whenMoved: 'fails', cause: /not leader/ },
    { whenMoved: 'hangs', cause: /MoveLeader at etcd-0: no answer within/ },
    { whenMoved: 'ignores', cause: /no new leader was confirmed in time/ },
  ];
  it.each(failures)('that $whenMoved is refused, and its entry is removed', async ({ whenMoved, cause }) => {
    const { etcd, source } = clusterOf(3);
    etcd.whenMoved = whenMoved;
    const startedAtMs = nowMs();
    const { verdict, handOff } = await settled(judge(source, eviction('etcd-0')));
    expect(nowMs() - startedAtMs).toBeLessThanOrEqual(9_510);
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    expect(verdict.message).toMatch(cause);
    expect(handOff).toMatchObject({ kind: 'failed' });
    expect(await outcomeOf(source, deletion('etcd-2'))).toBe('allow Spared');
  });

  it('whose answer was lost is refused, and the retry finds leadership moved', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.whenMoved = 'losesItsAnswer';
    expect(await outcomeOf(source, eviction('etcd-0'))).toBe('deny LeaderProtected');
    expect(await outcomeOf(source, eviction('etcd-0'))).toBe('allow Spared');
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  it('protects the candidate and the quorum while it is under way', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.whenMoved = 'ignores';
    const underWay = judge(source, eviction('etcd-0'));
    await vi.advanceTimersByTimeAsync(100);
    const candidate = await settled(judge(source, deletion('etcd-1')));
    expect(outcome(candidate)).toBe('deny LeaderProtected');
    expect(candidate.verdict.message).toMatch(/being handed to etcd-1/);
    expect(await outcomeOf(source, deletion('etcd-2'))).toBe('deny QuorumAtRisk');
    expect(await outcomeOf(source, deletion('etcd-0'))).toBe('deny LeaderProtected');
    await settled(underWay);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
  });

  it('keeps protecting the candidate until its entry expires', async () => {
    const { etcd, source } = clusterOf(3);
    expect(await outcomeOf(source, eviction('etcd-0'))).toBe('allow Spared');
    etcd.lead('etcd-2');
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
    await vi.advanceTimersByTimeAsync(150_000);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
  });

  it('moves once for two reviews of one eviction, and allows both', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.hold = () => passing(3);
    const both = [judge(source, eviction('etcd-0')), judge(source, eviction('etcd-0'))];
    const results = await settled(Promise.all(both));
    expect(results.map(outcome)).toEqual(['allow Spared', 'allow Spared']);
    expect(results.filter(({ handOff }) => handOff.kind === 'moved')).toHaveLength(1);
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  it('that was abandoned is started again once no review can still be running', async () => {
    const { etcd, source } = clusterOf(3);
    await settled(judge(endingAfterReserve(source), eviction('etcd-0')));
    expect(etcd.moves).toEqual([]);
    const early = await settled(judge(source, eviction('etcd-0')));
    expect(outcome(early)).toBe('deny LeaderProtected');
    expect(early.verdict.message).toMatch(/no new leader was confirmed in time/);
    await vi.advanceTimersByTimeAsync(20_000);
    // One that fails puts the entry back, which somebody may rely on.
    etcd.whenMoved = 'fails';
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
    expect(await outcomeOf(source, eviction('etcd-0'))).toBe('deny LeaderProtected');
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('deny LeaderProtected');
    etcd.whenMoved = 'moves';
    const both = [judge(source, eviction('etcd-0')), judge(source, eviction('etcd-0'))];
    expect((await settled(Promise.all(both))).map(outcome)).toEqual(['allow Spared', 'allow Spared']);
    expect(etcd.moves).toEqual(['etcd-1']);
  });

  it('that fails for two reviews at once refuses both and leaves no entry', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.whenMoved = 'ignores';
    const both = [judge(source, eviction('etcd-0')), judge(source, eviction('etcd-0'))];
    const results = await settled(Promise.all(both));
    expect(results.map(outcome)).toEqual(['deny LeaderProtected', 'deny LeaderProtected']);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
  });

  it('that races with a follower’s deletion lets only one of them succeed', async () => {
    const { etcd, source } = clusterOf(3);
    etcd.hold = () => passing(3);
    const both = [judge(source, eviction('etcd-0')), judge(source, deletion('etcd-2'))];
    const results = await settled(Promise.all(both));
    expect(results.filter(({ verdict }) => verdict.kind === 'allow')).toHaveLength(1);
  });

  it('is not started while the ledger can’t be written', async () => {
    const { etcd, source } = clusterOf(3);
    const failing = throughLedger(source, { reserve: failure });
    const { verdict, handOff } = await settled(judge(failing, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    expect(handOff).toEqual({ kind: 'failed', cause: 'the disk is full' });
    expect(etcd.calls).not.toContain('moveLeader');
  });

  it('removes an entry that was written too late', async () => {
    const { source } = clusterOf(3);
    const slow = throughLedger(source, { reserve: () => passing(11_000) });
    const { verdict } = await settled(judge(slow, eviction('etcd-0')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'LeaderProtected' });
    await vi.advanceTimersByTimeAsync(3_000);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
  });
});

describe('a ledger that fails', () => {
  it('refuses a deletion that needs a reservation', async () => {
    const { source } = clusterOf(3);
    const failing = throughLedger(source, { reserve: failure });
    const { verdict } = await settled(judge(failing, deletion('etcd-1')));
    expect(verdict).toMatchObject({ kind: 'deny', reason: 'Unverifiable' });
    expect(verdict.message).toMatch(/no reservation can be made: the disk is full/);
  });

  it("allows a follower's deletion under unknown: Allow, but not the leader's", async () => {
    const { source } = clusterOf(3, { unknown: 'Allow' });
    const failing = throughLedger(source, { reserve: failure });
    expect(await outcomeOf(failing, deletion('etcd-1'))).toBe('allow Unverifiable');
    expect(await outcomeOf(failing, deletion('etcd-0'))).toBe('deny LeaderProtected');
  });

  it('refuses a repeated request whose entry can’t be confirmed', async () => {
    const { source } = clusterOf(3);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
    const failing = throughLedger(source, { confirmReservation: failure });
    expect(await outcomeOf(failing, deletion('etcd-1'))).toBe('deny Unverifiable');
  });

  it('does not block the deletion of a learner, or of a pod under break-glass', async () => {
    const pods = ['etcd-0', 'etcd-1', 'etcd-2', 'etcd-3'];
    const etcd = new FakeEtcd(pods.slice(0, 3), ['etcd-3']);
    const source = sourceOf(etcd, loadedGuard({ pods }));
    const failing = throughLedger(source, { reserve: failure });
    expect(await outcomeOf(failing, deletion('etcd-3'))).toBe('allow Learner');
    const metadata = { annotations: { 'etcd-guard.io/break-glass': 'restore from backup' } };
    expect(await outcomeOf(failing, deletion('etcd-0', { metadata }))).toBe('allow BreakGlass');
  });
});

describe('unknown: Allow', () => {
  it('allows deletions that can’t be judged, but never of the leader or the last survivor', async () => {
    const { etcd, source } = clusterOf(3, { unknown: 'Allow' });
    etcd.member('etcd-1').reach = 'hangs';
    expect(await outcomeOf(source, deletion('etcd-0'))).toBe('deny LeaderProtected');
    etcd.member('etcd-2').reach = 'hangs';
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Unverifiable');
    etcd.stop('etcd-1');
    etcd.stop('etcd-2');
    expect(await outcomeOf(source, deletion('etcd-0'))).toBe('deny QuorumLost');
  });
});

describe('the deadline', () => {
  const timeouts = [1_000, 10_000, 30_000];

  it.each(timeouts)('of %i ms is met while every member hangs', async (timeoutMs) => {
    const { etcd, source } = clusterOf(5);
    for (const member of etcd.members) member.reach = 'hangs';
    const startedAtMs = nowMs();
    const result = await settled(judge(source, deletion('etcd-1'), timeoutMs));
    expect(outcome(result)).toBe('deny Unverifiable');
    expect(nowMs() - startedAtMs).toBeLessThan(timeoutMs);
  });

  it.each(timeouts)('of %i ms leaves time to decide while one member hangs', async (timeoutMs) => {
    const { etcd, source } = clusterOf(5);
    etcd.member('etcd-4').reach = 'hangs';
    const result = await settled(judge(source, deletion('etcd-1'), timeoutMs));
    expect(outcome(result)).toBe('allow Spared');
    const silent = await settled(judge(source, deletion('etcd-4'), timeoutMs));
    expect(outcome(silent)).toBe('allow NothingToLose');
    const oneTooMany = await settled(judge(source, deletion('etcd-2'), timeoutMs));
    expect(outcome(oneTooMany)).toBe('deny QuorumAtRisk');
  });

  it.each(timeouts)('of %i ms ends a run of conflicts', async (timeoutMs) => {
    const { etcd, source } = clusterOf(3);
    etcd.hold = () => passing(1);
    const startedAtMs = nowMs();
    const result = await settled(judge(conflicting(source), deletion('etcd-1'), timeoutMs));
    expect(outcome(result)).toBe('deny Unverifiable');
    expect(result.verdict.message).toMatch(/time ran out/);
    expect(nowMs() - startedAtMs).toBeLessThan(timeoutMs);
  });

  it.each(timeouts)('of %i ms ends a run of conflicts during a hand-off', async (timeoutMs) => {
    const { etcd, source } = clusterOf(3);
    etcd.hold = () => passing(1);
    const startedAtMs = nowMs();
    const result = await settled(judge(conflicting(source), eviction('etcd-0'), timeoutMs));
    expect(outcome(result)).toBe('deny LeaderProtected');
    expect(nowMs() - startedAtMs).toBeLessThan(timeoutMs);
    expect(etcd.moves).toEqual([]);
  });

  it('ends a run of conflicts over an optional entry', async () => {
    const { source } = clusterOf(3);
    const slow = throughLedger(source, { read: () => passing(1), reserve: () => 'conflict' });
    const metadata = { annotations: { 'etcd-guard.io/break-glass': 'restore from backup' } };
    expect(await outcomeOf(slow, deletion('etcd-0', { metadata }))).toBe('allow BreakGlass');
  });

  it('ends a review whose entry keeps changing', async () => {
    const { source } = clusterOf(3);
    expect(await outcomeOf(source, deletion('etcd-1'))).toBe('allow Spared');
    const flickering = throughLedger(source, {
      read: () => passing(1),
      confirmReservation: () => 'conflict',
    });
    expect(await outcomeOf(flickering, deletion('etcd-1'))).toBe('deny Unverifiable');
  });

  it('is met while the ledger hangs', async () => {
    const { source } = clusterOf(3);
    const hanging = throughLedger(source, { reserve: forever });
    const startedAtMs = nowMs();
    expect(await outcomeOf(hanging, deletion('etcd-1'))).toBe('deny Unverifiable');
    expect(nowMs() - startedAtMs).toBeLessThan(10_000);
  });

  it('is met with an error while reading the EtcdGuards hangs', async () => {
    const { source } = clusterOf(3);
    const hanging = throughLedger(source, { read: forever });
    const startedAtMs = nowMs();
    await expect(settled(judge(hanging, deletion('etcd-1')))).rejects.toThrow(/not read in time/);
    expect(nowMs() - startedAtMs).toBeLessThan(10_000);
  });

  it('is met while rereading the EtcdGuards after a conflict hangs', async () => {
    const { source } = clusterOf(3);
    let reads = 0;
    const hanging = throughLedger(source, {
      read: () => ((reads += 1) > 1 ? forever() : undefined),
      reserve: () => 'conflict',
    });
    expect(await outcomeOf(hanging, deletion('etcd-1'))).toBe('deny Unverifiable');
  });

  it('is not spent on hammering an API server whose reads fail', async () => {
    const { source } = clusterOf(3, { unknown: 'Allow' });
    let reads = 0;
    const failing = throughLedger(source, {
      async read() {
        await passing(1);
        if ((reads += 1) > 1) throw new GuardSourceError('no answer');
      },
      reserve: () => 'conflict',
    });
    expect(await outcomeOf(failing, deletion('etcd-1'))).toBe('allow Unverifiable');
    expect(reads).toBeLessThan(50);
  });

  it('that has passed before the review causes a refusal without querying etcd', async () => {
    const { etcd, source } = clusterOf(3);
    const deadline = createDeadline(10_000, nowMs() - 20_000, nowMs);
    const result = await reviewPodRequest(deletion('etcd-1'), { guards: source, nowMs }, deadline);
    expect(outcome(result)).toBe('deny Unverifiable');
    expect(etcd.calls).toEqual([]);
  });

  it('leaves no timer behind', async () => {
    const { source } = clusterOf(3);
    expect(await outcomeOf(source, eviction('etcd-0'))).toBe('allow Spared');
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe('while members hang, a review', () => {
  const [one, two] = [{ 'etcd-4': 'hangs' }, { 'etcd-3': 'hangs', 'etcd-4': 'hangs' }] as const;

  it.each([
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
    expect(await judgedBeside(clusterOf(5), hang, of)).toEqual([expected, 1]);
  });

  it("does not count on them when another member's proof times out", async () => {
    const hang = { 'etcd-3': 'servesNoRead', 'etcd-4': 'hangs' } as const;
    const judged = await judgedBeside(clusterOf(5), hang, deletion('etcd-1'));
    expect(judged).toEqual(['deny Unverifiable', 2]);
  });

  it('does not affect the next review, which queries them again', async () => {
    const cluster = clusterOf(3);
    const request = deletion('etcd-1');
    expect(await judgedBeside(cluster, { 'etcd-2': 'hangs' }, request)).toEqual(['deny QuorumAtRisk', 1]);
    expect(await judgedBeside(cluster, { 'etcd-2': 'answers' }, request)).toEqual(['allow Spared', 0]);
  });
});

describe('a review whose time runs out while it waits for a round', () => {
  it.each([{ finished: true }, { downCause: 'ContainersEnded', data: { kind: 'retained' } }] as const)(
    'does not mistake that for the silence of a pod with %o',
    async (facts) => {
      const { etcd, source } = clusterOf(3);
      etcd.member('etcd-1').reach = 'hangs';
      const readIn = (ms: number): GuardSource => ({
        async read(subject) {
          await passing(ms);
          const found = await source.read(subject, 1_000);
          return { ...found, target: { ...found.target, ...facts } };
        },
      });
      expect(await outcomeOf(readIn(8_500), deletion('etcd-1'))).toBe('deny Unverifiable');
      expect(await outcomeOf(readIn(0), deletion('etcd-1'))).toMatch(/KnownDown|NotRunningHere/);
    },
  );

  it('refuses based on the answers that did arrive, whatever the policy', async () => {
    const { etcd, source } = clusterOf(3, { unknown: 'Allow' });
    etcd.member('etcd-2').reach = 'hangs';
    const slow = throughLedger(source, { read: () => passing(7_500) });
    expect(await outcomeOf(slow, deletion('etcd-0'))).toBe('deny LeaderProtected');
    expect(await outcomeOf(slow, deletion('etcd-1'))).toBe('deny QuorumAtRisk');
  });

  it('checks the last answers against the ledger that it has read since', async () => {
    const { etcd, source } = clusterOf(3, { unknown: 'Allow' });
    const overtaken = throughLedger(source, {
      async reserve() {
        await judge(source, deletion('etcd-2'));
        etcd.hold = forever;
      },
    });
    expect(await outcomeOf(overtaken, deletion('etcd-1'))).toBe('deny QuorumAtRisk');
  });

  it("keeps the last answers, so that unknown: Allow does not allow the leader's eviction", async () => {
    const { etcd, source } = clusterOf(3, { unknown: 'Allow' });
    etcd.hold = () => (etcd.calls.length > 1 ? forever() : undefined);
    expect(await outcomeOf(conflicting(source), eviction('etcd-0'))).toBe('deny LeaderProtected');
  });
});

interface Interception {
  read?: () => Promise<void> | void;
  reserve?: () => Promise<void> | 'conflict' | void;
  confirmReservation?: () => Promise<void> | 'conflict' | void;
}

/** The same source, with something done before each access to its ledger. */
function throughLedger(source: GuardSource, before: Interception): GuardSource {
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

function conflicting(source: GuardSource): GuardSource {
  return throughLedger(source, { reserve: () => 'conflict' });
}

function failure(): never {
  throw new Error('the disk is full');
}

function forever(): Promise<void> {
  return new Promise(() => undefined);
}

function passing(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function ending(pod: string, inMs: number): GuardedRequest {
  return eviction(pod, { activeDeadlineAtMs: nowMs() + inMs });
}

describe('a running pod that gets a deadline', () => {
  it('is reviewed like an eviction if the deadline ends it now', async () => {
    const { source } = clusterOf(3);
    expect(await outcomeOf(source, ending('etcd-1', -1_000))).toBe('allow Spared');
    expect(await outcomeOf(source, ending('etcd-2', 5_000))).toBe('deny QuorumAtRisk');
  });

  it('is refused if the deadline ends it later, when etcd may need it', async () => {
    const { source } = clusterOf(3);
    const result = await settled(judge(source, ending('etcd-1', 60_000)));
    expect(outcome(result)).toBe('deny Unverifiable');
    expect(result.verdict.message).toContain(
      ': this activeDeadlineSeconds would end the pod later, without a check (evict the pod at that time instead).\n',
    );
  });
});
