import { describe, expect, test } from 'vitest';
import { explore, walk } from './explore.ts';
import { FULL_DESIGN, neverStarted } from './never-started.ts';

const LIMIT = 10_000;
const DATA_IS_LOST = 'a pod is deleted with its data';

describe.each([1, 2, 3, 5])('with %i voters', (voters) => {
  const model = neverStarted(FULL_DESIGN, { voters });

  test('a pod is deleted only if it had no data when the request came, and is reserved', () => {
    expect(explore(model, LIMIT).counterexample).toBeNull();
  });

  test('a pod in which nothing has run can be deleted', () => {
    const steps = ['reads the record', 'reads the pod', 'asks the member', 'reads the Node'];
    const labels = steps.map((step) => `the review ${step}`);
    expect(walk(model, labels).verdict).toMatchObject({ isAllowed: true });
  });
});

test.each(Object.keys(FULL_DESIGN))('a review that ignores the %s deletes a pod with its data', (part) => {
  const { counterexample } = explore(neverStarted({ ...FULL_DESIGN, [part]: false }, { voters: 1 }), LIMIT);
  expect(counterexample?.at(-1)).toBe(DATA_IS_LOST);
});

test('a start that nothing shows yet is the risk that the specification names', () => {
  const { counterexample } = explore(neverStarted(FULL_DESIGN, { voters: 1, hiddenStarts: true }), LIMIT);
  expect(counterexample?.at(-1)).toBe(DATA_IS_LOST);
});
