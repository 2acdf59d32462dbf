import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isLeader } from '../../src/decision/cluster-view.ts';
import { decide, getClusterView } from '../../src/decision/decide.ts';
import type { MemberId } from '../../src/decision/member-id.ts';
import { REASONS, type Situation } from '../../src/decision/situation.ts';
import type { Decision } from '../../src/decision/verdict.ts';
import { decideNaively, type Core } from './naive.ts';
import {
  dataInPodScenes,
  deletedOwnerScenes,
  founderScenes,
  lostNodeScenes,
  metricsScenes,
  neverStartedScenes,
  scenes,
  smallScenes,
  strandedFounderScenes,
  type Scene,
} from './random-situation.ts';
import { countCases } from '../fuzz/random.ts';
import { FUZZ_TIMES } from '../harness/runner/tier.ts';

/** Each run compares three situations. */
const RUNS = countCases(20_000);

/** The part of a decision that does not depend on wording. */
function toCore(decision: Decision): Core {
  switch (decision.kind) {
    case 'allow': {
      const { kind, reason, member, reserve } = decision;
      return { kind, reason, member, reserve };
    }
    case 'deny': {
      const { kind, reason, member } = decision;
      return { kind, reason, member };
    }
    case 'handOff':
      return { kind: 'handOff', reason: decision.reason, to: decision.to.id };
    case 'prove':
      return { kind: 'prove', pods: decision.pods };
    case 'ask':
      return { kind: 'ask' };
  }
}

/** Which member a pod is does not matter before row `known-down`, nor does the order of a proof. */
function toComparable(core: Core): Core {
  if (core.kind === 'prove') return { ...core, pods: core.pods.toSorted() };
  const early = 'member' in core && REASONS.indexOf(core.reason) < REASONS.indexOf('KnownDown');
  return early ? { ...core, member: null } : core;
}

/** The same request before etcd is asked, after, and with a proof. */
function listStages({ situation, answers, proof }: Scene): readonly Situation[] {
  if (situation.guards.length !== 1) return [situation];
  return [situation, { ...situation, answers }, { ...situation, answers, proof }];
}

test('the decision agrees with its naive second implementation', () => {
  const seen = new Map<string, number>();
  let renewals = 0;
  fc.assert(
    fc.property(scenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        const naive = toComparable(decideNaively(situation));
        const what = 'reason' in real ? `${real.kind} ${real.reason}` : real.kind;
        const isStale = situation.reservations.some(({ isForTarget, ageMs }) => isForTarget && ageMs > 60_000);
        if (isStale && what === 'allow Spared') renewals += 1;
        seen.set(what, (seen.get(what) ?? 0) + 1);
        expect(real).toEqual(naive);
      }
    }),
    { numRuns: RUNS },
  );
  if (FUZZ_TIMES > 1) process.stdout.write(`${formatTable(seen)}\n`);
  expect(renewals).toBeGreaterThan(RUNS / 2_000);
  for (const reason of REASONS) {
    const times = (seen.get(`allow ${reason}`) ?? 0) + (seen.get(`deny ${reason}`) ?? 0);
    expect(times, `${reason} among ${RUNS} random clusters`).toBeGreaterThan(RUNS / 2_000);
  }
}, 600_000);

test('both implementations agree on a sole voter that hangs', () => {
  let allowed = 0;
  fc.assert(
    fc.property(smallScenes, ({ situation, answers }) => {
      const guards = situation.guards.map((guard) => ({
        ...guard,
        policy: { ...guard.policy, quorum: 'Warn' as const, unknown: 'Deny' as const },
      }));
      if (guards.length !== 1) return;
      const asked = { ...situation, guards, answers };
      const real = toComparable(toCore(decide(asked)));
      if (real.kind === 'allow' && real.reason === 'Unverifiable') allowed += 1;
      expect(real).toEqual(toComparable(decideNaively(asked)));
    }),
    { numRuns: countCases(3_000) },
  );
  expect(allowed).toBeGreaterThan(10);
}, 600_000);

test('both implementations agree on data that is lost with its pod under quorum: Warn', () => {
  const seen = new Set<string>();
  fc.assert(
    fc.property(dataInPodScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        if ('reason' in real) seen.add(`${real.kind} ${real.reason}`);
        expect(real).toEqual(toComparable(decideNaively(situation)));
      }
    }),
    { numRuns: countCases(3_000) },
  );
  expect([...seen]).toEqual(expect.arrayContaining(['allow QuorumAtRisk', 'deny QuorumAtRisk', 'allow Suspended']));
}, 600_000);

test('both implementations agree on pods that have founded their own clusters', () => {
  let allowed = 0;
  fc.assert(
    fc.property(founderScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        const isByRule = situation.guards[0]?.policy.unknown === 'Deny' && situation.pods.length > 1;
        if (isByRule && real.kind === 'allow' && real.reason === 'Unverifiable') allowed += 1;
        expect(real).toEqual(toComparable(decideNaively(situation)));
      }
    }),
    { numRuns: countCases(1_500) },
  );
  expect(allowed).toBeGreaterThan(10);
}, 600_000);

test('both implementations agree on a lost node beside several clusters', () => {
  let allowed = 0;
  fc.assert(
    fc.property(strandedFounderScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        const isByRule = situation.guards[0]?.policy.unknown === 'Deny';
        if (isByRule && real.kind === 'allow' && real.reason === 'Unverifiable') allowed += 1;
        expect(real).toEqual(toComparable(decideNaively(situation)));
      }
    }),
    { numRuns: countCases(1_500) },
  );
  expect(allowed).toBeGreaterThan(10);
}, 600_000);

test('both implementations agree on a lost node', () => {
  const seen = new Set<string>();
  fc.assert(
    fc.property(lostNodeScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        const isFreed = real.kind === 'allow' && real.reason === 'KnownDown';
        if (isFreed && situation.target.downCause === null) seen.add(`freed with ${situation.target.data.kind} data`);
        if (real.kind === 'prove' && real.pods.length === 1) seen.add('read');
        expect(real).toEqual(toComparable(decideNaively(situation)));
      }
    }),
    { numRuns: countCases(1_500) },
  );
  expect(seen).toEqual(new Set(['freed with retained data', 'freed with unknown data', 'read']));
}, 600_000);

test('both implementations agree on a lost node beside PVCs that have a deleted owner', () => {
  let allowed = 0;
  fc.assert(
    fc.property(deletedOwnerScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        if (real.kind === 'allow' && real.reason === 'NothingToLose') allowed += 1;
        expect(real).toEqual(toComparable(decideNaively(situation)));
      }
    }),
    { numRuns: countCases(3_000) },
  );
  expect(allowed).toBeGreaterThan(10);
}, 600_000);

test('both implementations agree on a pod that has never started', () => {
  const sizes = new Set<number>();
  fc.assert(
    fc.property(neverStartedScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        const afterStart = decide({ ...situation, target: { ...situation.target, hasNothingEverRun: false } });
        if (real.kind === 'allow' && afterStart.kind === 'deny') sizes.add(situation.pods.length);
        expect(real).toEqual(toComparable(decideNaively(situation)));
      }
    }),
    { numRuns: countCases(3_000) },
  );
  expect([...sizes]).toEqual(expect.arrayContaining([1, 2, 3, 5]));
}, 600_000);

test('both implementations agree on an etcd cluster that is asked by its metrics', () => {
  const seen = new Set<string>();
  fc.assert(
    fc.property(metricsScenes, (scene) => {
      for (const situation of listStages(scene)) {
        const real = toComparable(toCore(decide(situation)));
        expect(real).toEqual(toComparable(decideNaively(situation)));
        expect(real.kind).not.toBe('handOff');
        if (!('member' in real) || situation.request.dryRun) continue;
        seen.add(`${describeTargetByMetrics(situation, real.member)}: ${real.reason}`);
      }
    }),
    { numRuns: countCases(3_000) },
  );
  const ofLeader = ['leader: LeaderProtected', 'leader: Spared', 'leader: QuorumAtRisk'];
  const ofOthers = ['other: Spared', 'other: Unverifiable', 'foreign: Unverifiable'];
  expect([...seen]).toEqual(expect.arrayContaining([...ofLeader, ...ofOthers, 'leader is going: NothingToLose']));
}, 600_000);

function describeTargetByMetrics(situation: Situation, member: MemberId | null): string {
  const view = getClusterView(situation);
  if (isLeader(view, member)) return 'leader';
  if (view?.foreignPods?.includes(situation.target.name)) return 'foreign';
  return view?.members.some(({ id, isDisrupted }) => isDisrupted && isLeader(view, id)) ? 'leader is going' : 'other';
}

function formatTable(seen: ReadonlyMap<string, number>): string {
  const rows = [...seen].toSorted(([, a], [, b]) => b - a);
  return rows.map(([what, times]) => `${String(times).padStart(8)}  ${what}`).join('\n');
}
