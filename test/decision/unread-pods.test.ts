import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decide, getClusterView } from '../../src/decision/decide.ts';
import { allMembersAnswer } from '../../src/decision/cluster-view.ts';
import type { Situation } from '../../src/decision/situation.ts';
import { decideNaively } from './naive.ts';
import { scenes, type Scene } from './random-situation.ts';
import { countCases } from '../fuzz/random.ts';

const RUNS = countCases(20_000);
/** More steps than any request takes. */
const STEPS = 8;

/** The situation once etcd has answered, or given its proof, or has not taken a hand-off. */
function applyStep(
  step: { readonly kind: string; readonly pods?: readonly string[] },
  situation: Situation,
  { answers, proof }: Scene,
): Situation {
  if (step.kind === 'ask') return { ...situation, answers };
  if (step.kind === 'handOff') {
    return { ...situation, handOff: { kind: 'failed', cause: 'not here' } };
  }
  const given = [...proof].filter(([pod]) => step.pods?.includes(pod));
  return { ...situation, proof: new Map(given) };
}

/** By the second implementation, with all pods. */
function getVerdict(scene: Scene): 'allow' | 'deny' {
  let { situation } = scene;
  for (let step = 0; step < STEPS; step += 1) {
    const decision = decideNaively(situation);
    if (decision.kind === 'allow' || decision.kind === 'deny') return decision.kind;
    situation = applyStep(decision, situation, scene);
  }
  throw new Error('no verdict');
}

/** By the pods that are known by name; null: it has to be decided again by all. */
function getVerdictByNamedPods(scene: Scene): 'allow' | 'deny' | null {
  let { situation } = scene;
  for (let step = 0; step < STEPS; step += 1) {
    const decision = decide(situation);
    const view = getClusterView(situation);
    if (view !== null && !allMembersAnswer(view, scene.answers.get(situation.target.name))) return null;
    if (decision.kind === 'allow' || decision.kind === 'deny') return decision.kind;
    situation = applyStep(decision, situation, scene);
  }
  throw new Error('no verdict');
}

/** The same cluster without these pods; the target and what the ledger names are always read. */
function without(hidden: ReadonlySet<string>, { situation, answers, proof }: Scene): Scene {
  const filterVisible = <T>(all: ReadonlyMap<string, T>): ReadonlyMap<string, T> =>
    new Map([...all].filter(([pod]) => !hidden.has(pod)));
  const pods = situation.pods.filter(({ name }) => !hidden.has(name));
  return { situation: { ...situation, pods }, answers: filterVisible(answers), proof: filterVisible(proof) };
}

/** Alarms are replicated: every member reports them, not only a hidden one. */
function withSharedAlarms(scene: Scene): Scene {
  const statuses = [...scene.answers.values()].filter((answer) => answer.kind === 'status');
  const corrupt = [...new Set(statuses.flatMap((answer) => answer.corrupt))];
  const answers = new Map(
    [...scene.answers].map(([pod, answer]) => [pod, answer.kind === 'status' ? { ...answer, corrupt } : answer]),
  );
  return { ...scene, answers };
}

test('a conclusive verdict from some of the pods equals the verdict from all of them', () => {
  const held = { allow: 0, deny: 0, again: 0 };
  fc.assert(
    fc.property(scenes, fc.nat({ max: 127 }), (random, mask) => {
      const scene = withSharedAlarms(random);
      const { pods, reservations, target } = scene.situation;
      const read = new Set([target.name, ...reservations.map(({ pod }) => pod)]);
      const others = pods.filter(({ name }) => !read.has(name));
      const hidden = others.filter((_, index) => ((mask >> index) & 1) === 1);
      const verdict = getVerdictByNamedPods(without(new Set(hidden.map(({ name }) => name)), scene));
      held[verdict ?? 'again'] += 1;
      expect([null, getVerdict(scene)]).toContain(verdict);
    }),
    { numRuns: RUNS },
  );
  // Most reviews need no list, and those with a hidden member do.
  expect(held.allow).toBeGreaterThan(RUNS / 50);
  expect(held.deny).toBeGreaterThan(RUNS / 50);
  expect(held.again).toBeGreaterThan(RUNS / 50);
}, 600_000);
