import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { FULL_DESIGN, spareClaims, type Size } from './spare-claims.ts';

const LIMIT = 200_000;
const ONLY_VOTERS: Size = { learners: 0, writes: 2 };
const WITH_LEARNER: Size = { learners: 1, writes: 1 };

test.each([ONLY_VOTERS, WITH_LEARNER])('the PVCs that the policy keeps have every acknowledged write: %j', (size) => {
  const { counterexample, states } = explore(spareClaims(FULL_DESIGN, size), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(1_000);
});

test.each(Object.keys(FULL_DESIGN))('without %s, a write is lost', (part) => {
  const size = part.includes('Learner') ? WITH_LEARNER : ONLY_VOTERS;
  const { counterexample } = explore(spareClaims({ ...FULL_DESIGN, [part]: false }, size), LIMIT);
  expect(counterexample?.at(-1)).toBe('an acknowledged write is on no PVC that is kept');
});
