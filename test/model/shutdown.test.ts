import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { shutdown, FULL_DESIGN } from './shutdown.ts';

const LIMIT = 200_000;

test("allows unchecked deletions only with the StatefulSet's, and counts them if that is undone", () => {
  const { counterexample, states } = explore(shutdown(FULL_DESIGN, false), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(500);
});

test.each([
  ['readsLive', 'it goes unchecked, though its etcd is to run'],
  ['reserves', 'it is spared, though another one goes'],
  ['reservesForOperator', 'it is spared, though another one goes'],
])('without %s, a pod is wrongly allowed: %s', (part, wrong) => {
  const { counterexample } = explore(shutdown({ ...FULL_DESIGN, [part]: false }, false), LIMIT);
  expect(counterexample?.at(-1)).toBe(wrong);
});

test('keeps the data of a quorum on emptyDirs, but only because each pod is checked', () => {
  expect(explore(shutdown(FULL_DESIGN, true), LIMIT).counterexample).toBeNull();
  const { counterexample } = explore(shutdown({ ...FULL_DESIGN, checksData: false }, true), LIMIT);
  expect(counterexample?.at(-1)).toBe('a quorum loses its data');
});
