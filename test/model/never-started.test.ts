import { describe, expect, test } from 'vitest';
import { explore, walk } from './explore.ts';
import { FULL_DESIGN, neverStarted, type Surroundings } from './never-started.ts';

const LIMIT = 10_000;
const DATA_IS_LOST = 'a pod is deleted with its data';
const REVIEW = ['reads the record', 'reads the pod', 'asks the member', 'reads the Node'].map(
  (step) => `the review ${step}`,
);

describe.each([1, 2, 3, 5])('with %i voters', (voters) => {
  const model = neverStarted(FULL_DESIGN, { voters });

  test('a pod is deleted only if it had no data when the request came, and is reserved', () => {
    expect(explore(model, LIMIT).counterexample).toBeNull();
  });

  test('a pod in which nothing has run can be deleted', () => {
    expect(walk(model, REVIEW).verdict).toMatchObject({ isAllowed: true });
  });
});

describe.each<Surroundings>([{ voters: 2 }, { voters: 3 }, { voters: 5 }, { voters: 3, onPvc: true }])(
  'a member that completes the quorum of %o',
  (cluster) => {
    const surroundings = { ...cluster, completesQuorum: true } as const;

    test('is not deleted, however late its kubelet reports', () => {
      expect(explore(neverStarted(FULL_DESIGN, surroundings), LIMIT).counterexample).toBeNull();
    });

    test('is deleted by a review that ignores the leader that the others name', () => {
      const { counterexample } = explore(neverStarted({ ...FULL_DESIGN, leader: false }, surroundings), LIMIT);
      expect(counterexample).toEqual(['the pod: runs', ...REVIEW, 'a voter that the quorum needs is deleted']);
    });

    test('can be deleted until it has started', () => {
      expect(walk(neverStarted(FULL_DESIGN, surroundings), REVIEW).verdict).toMatchObject({ isAllowed: true });
    });
  },
);

test.each(['record', 'initContainers', 'lastState', 'answer', 'node'])(
  'a review that ignores the %s deletes a pod with its data',
  (part) => {
    const { counterexample } = explore(neverStarted({ ...FULL_DESIGN, [part]: false }, { voters: 1 }), LIMIT);
    expect(counterexample?.at(-1)).toBe(DATA_IS_LOST);
  },
);

test('a start that nothing shows yet is the risk that the specification names', () => {
  const { counterexample } = explore(neverStarted(FULL_DESIGN, { voters: 1, hiddenStarts: true }), LIMIT);
  expect(counterexample?.at(-1)).toBe(DATA_IS_LOST);
});
