import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { FULL_DESIGN, spareClaims } from './spare-claims.ts';

const LIMIT = 200_000;

test('the PVCs that the policy keeps during an outage have every acknowledged write', () => {
  const { counterexample, states } = explore(spareClaims(FULL_DESIGN), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(1_000);
});

test.each(Object.keys(FULL_DESIGN))('without %s, a write is lost', (part) => {
  const { counterexample } = explore(spareClaims({ ...FULL_DESIGN, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toBe('an acknowledged write is on no PVC that is kept');
});
