import { expect, test } from 'vitest';
import { dataInPods, FULL_DESIGN } from './data-in-pods.ts';
import { explore } from './explore.ts';

const LIMIT = 10_000;

test("under quorum: Warn, a quorum on emptyDirs keeps its data until the pods' owner is deleted", () => {
  const { counterexample, states } = explore(dataInPods(FULL_DESIGN), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(100);
});

test.each([
  ['checksData', 'a quorum loses its data'],
  ['checksDataAtZero', 'a quorum loses its data'],
  ['checksPrecondition', 'a quorum loses its data'],
  ['exemptsCollector', 'the uninstall of an only member hangs'],
])('without %s, %s', (part, wrong) => {
  const { counterexample } = explore(dataInPods({ ...FULL_DESIGN, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toBe(wrong);
});
