import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { firstSight, FULL_DESIGN, type Parts } from './first-sight.ts';

const LIMIT = 100_000;

test('never allows a deletion unchecked once a quorum of its etcd was seen', () => {
  const { counterexample, states } = explore(firstSight(FULL_DESIGN), LIMIT);
  expect(counterexample).toBeNull();
  // Checks that the model doesn't pass just because nothing can happen.
  expect(states).toBeGreaterThan(500);
});

test.each<keyof Parts>(['recordsFirst', 'swaps', 'entersAnew'])('allows a deletion unchecked without %s', (part) => {
  const { counterexample } = explore(firstSight({ ...FULL_DESIGN, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toMatch(/^it goes unjudged, though /);
});
