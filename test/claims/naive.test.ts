import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decideClaim, ROWS, type ClaimSituation } from '../../src/claims/table.ts';
import { scenes, type Scene } from '../decision/random-situation.ts';
import { decideClaimNaively, type Core } from './naive.ts';
import { countCases } from '../fuzz/random.ts';

/** Each run compares three situations. */
const RUNS = countCases(20_000);

function oneIn(n: number): fc.Arbitrary<boolean> {
  return fc.nat(n - 1).map((at) => at === 0);
}

/** The pods that use the PVC: usually one, rarely several. */
const claims = fc.record({
  terminating: oneIn(40),
  hasNoVolume: oneIn(40),
  isVolumeLost: oneIn(10),
  lost: oneIn(40),
  shared: oneIn(20),
  unused: oneIn(6),
  shutDown: oneIn(20),
  isProtected: oneIn(3),
  memberRemoved: oneIn(3),
});

function buildSituation(scene: Scene, claim: typeof claims extends fc.Arbitrary<infer T> ? T : never) {
  const { target, pods, ...rest } = scene.situation;
  const others = claim.shared ? pods.slice(0, 2).map(({ name }) => name) : [];
  const { namespace, name, breakGlass } = target;
  const { terminating, hasNoVolume, lost } = claim;
  const users = [...new Set([name, ...others])];
  const { dataRecord } = pods.find((pod) => pod.name === name) ?? {};
  const isUnused = claim.unused && dataRecord !== undefined;
  return {
    ...rest,
    // Stand-ins have no data.
    guards: rest.guards.filter(({ membersRunOnNodes }) => membersRunOnNodes !== true),
    pods: pods.filter(({ pending }) => pending !== true),
    reservations: rest.reservations.filter(({ isForTarget }) => !isForTarget),
    claim: {
      namespace,
      name: `data-${name}`,
      terminating,
      hasNoVolume,
      isVolumeLost: claim.isVolumeLost,
      dataAlreadyLost: lost,
      breakGlass,
      pods: isUnused ? [name] : users,
      ...(dataRecord && { dataRecord }),
      ...(target.customOwner && { customOwner: target.customOwner }),
      ...(isUnused && { unused: true as const }),
      ...(claim.shutDown && { shutDown: true as const }),
      protectedBy: claim.isProtected ? { namespace, name: 'etcd', managedBy: null } : undefined,
      memberRemoved: claim.memberRemoved,
      noSignOfEtcd: target.noSignOfEtcd === true,
    },
  } satisfies ClaimSituation;
}

function toCore(situation: ClaimSituation): Core {
  const decision = decideClaim(situation);
  if (decision.kind === 'ask') return decision;
  if (decision.kind === 'prove') return { ...decision, pods: decision.pods.toSorted() };
  const { kind, reason, reserve } = decision;
  return { kind, reason, reserve };
}

test('the PVC decision agrees with its naive second implementation', () => {
  const seen = new Map<string, number>();
  fc.assert(
    fc.property(scenes, claims, (scene, claim) => {
      const asked = buildSituation(scene, claim);
      const { answers, proof } = scene;
      for (const situation of [asked, { ...asked, answers }, { ...asked, answers, proof }]) {
        const real = toCore(situation);
        const naive = decideClaimNaively(situation);
        const what = 'reason' in real ? real.reason : real.kind;
        seen.set(what, (seen.get(what) ?? 0) + 1);
        expect(real).toEqual(naive.kind === 'prove' ? { ...naive, pods: naive.pods.toSorted() } : naive);
      }
    }),
    { numRuns: RUNS },
  );
  for (const reason of [...ROWS.map((row) => row.reason), 'DeletionProtected']) {
    expect(seen.get(reason) ?? 0, `${reason} among ${RUNS} clusters`).toBeGreaterThan(RUNS / 2_000);
  }
}, 600_000);
