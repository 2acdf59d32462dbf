import { expect, it } from 'vitest';
import { explore } from './explore.ts';
import { shutdown, WHOLE } from './shutdown.ts';

const LIMIT = 200_000;

it("allows unchecked deletions only with the StatefulSet's, and counts them if that is undone", () => {
  const { counterexample, states } = explore(shutdown(WHOLE), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(500);
});

it.each([
  ['readsLive', 'it goes unchecked, though its etcd is to run'],
  ['reserves', 'it is spared, though another one goes'],
  ['reservesForOperator', 'it is spared, though another one goes'],
])('without %s, a pod is wrongly allowed: %s', (part, wrong) => {
  const { counterexample } = explore(shutdown({ ...WHOLE, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toBe(wrong);
});
