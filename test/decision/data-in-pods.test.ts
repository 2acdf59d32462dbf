import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isInForce } from '../../src/decision/etcd-access.ts';
import type { Policy, Situation } from '../../src/decision/situation.ts';
import { countCases } from '../fuzz/random.ts';
import { conclude } from './conclude.ts';
import { isOperator, listReadings, listVoters, majority, observe } from './naive.ts';
import { metricsScenes, scenes, smallScenes, type Scene } from './random-situation.ts';

/** What auto-protect writes, apart from `quorum`. */
const AUTOMATIC_POLICY: Omit<Policy, 'quorum'> = {
  leader: 'Deny',
  handOff: ['Evictions', 'Controllers', 'group:system:serviceaccounts'],
  unknown: 'AllowUntilSeen',
  shutdown: 'Allow',
  deletionProtection: true,
  maxRaftLag: 1000,
};

const DATA_LOSS = 'docs/limits.md#data-loss';
const ONLY_WARNED = 'docs/limits.md#what-only-gets-a-warning';

/** The requests that may lose the last copy, each with its limit in the manual. */
const EXCEPTIONS: readonly (readonly [name: string, limit: string, applies: (s: Situation) => boolean])[] = [
  ['break-glass', DATA_LOSS, ({ target }) => (target.breakGlass?.reason?.trim() ?? '') !== ''],
  ['a suspended EtcdGuard', DATA_LOSS, ({ guards }) => guards.every(({ suspended }) => suspended)],
  [
    'a deleted StatefulSet',
    ONLY_WARNED,
    ({ target }) => target.shutDown === true && !target.scaledToZero && !target.recreated,
  ],
  ['the garbage collector', ONLY_WARNED, ({ request }) => request.user.name.endsWith(':generic-garbage-collector')],
  [
    'the garbage collector under a shared account',
    ONLY_WARNED,
    ({ request }) =>
      request.user.name === 'system:kube-controller-manager' &&
      request.preconditionUid !== null &&
      request.hasPropagationPolicy === true,
  ],
  ["etcd's operator", ONLY_WARNED, isOperator],
  ['etcd was never reached, or its metrics are lost', DATA_LOSS, ({ guards }) => !guards.every(isInForce)],
];

/** A guarded pod that runs, and whose data is on an emptyDir, under auto-protect's policy for either size. */
const runningOnEmptyDir = fc
  .tuple(
    fc.oneof(smallScenes, scenes, metricsScenes),
    fc.constantFrom('Warn', 'Warn', 'Enforce'),
    fc.boolean(),
    fc.boolean(),
  )
  .filter(([{ situation }]) => situation.guards.length === 1 && !situation.guards[0]?.membersRunOnNodes)
  .map(([{ situation, ...scene }, quorum, namesUid, hasPolicy]): Scene => {
    const { request, target, guards } = situation;
    const running = { terminating: false, mirror: false, unscheduled: false, finished: false, downCause: null };
    return {
      ...scene,
      situation: {
        ...situation,
        request: {
          ...request,
          preconditionUid: namesUid ? target.uid : null,
          ...(hasPolicy && { hasPropagationPolicy: true }),
        },
        target: { ...target, ...running, data: { kind: 'lost', where: 'on an emptyDir' } },
        guards: guards.map((guard) => ({ ...guard, policy: { ...AUTOMATIC_POLICY, quorum } })),
      },
    };
  });

/** True if, whichever member the target runs, a quorum of the other voters answers with the agreed member list. */
function hasQuorumWithoutTarget({ situation, answers }: Scene): boolean {
  const [guard] = situation.guards;
  if (guard === undefined) return false;
  const observed = observe(situation, guard, answers);
  const voters = listVoters(observed.list ?? []);
  const answering = voters.filter((id) =>
    observed.heard.some(({ status }) => status.id === id && status.clusterId === observed.clusterId),
  );
  return listReadings(observed).every((own) => answering.filter((id) => id !== own).length >= majority(voters.length));
}

test("under auto-protect's policy, no running pod is deleted with its data unless the rest has a quorum", () => {
  const used = new Set<string>();
  let denials = 0;
  const property = fc.property(runningOnEmptyDir, (scene) => {
    if (hasQuorumWithoutTarget(scene)) return;
    const { verdict } = conclude(scene);
    const exceptions = EXCEPTIONS.filter(([, , applies]) => applies(scene.situation)).map(([name]) => name);
    denials += Number(verdict.kind === 'deny');
    if (verdict.kind === 'deny') return;
    expect(exceptions, `allowed as ${verdict.reason}`).not.toEqual([]);
    if (exceptions.length === 1) used.add(exceptions.join());
  });
  fc.assert(property, { numRuns: Math.max(4_000, countCases(6_000)) });
  expect(denials).toBeGreaterThan(1_000);
  // An exception that never decides alone hides nothing, and should be deleted.
  expect([...used].toSorted()).toEqual(EXCEPTIONS.map(([name]) => name).toSorted());
});
