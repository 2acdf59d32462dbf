import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { onlyVoter, FULL_DESIGN } from './only-voter.ts';

const LIMIT = 1_000;

test('allows deleting a silent pod unchecked only if neither the status nor a pod shows a second voter', () => {
  expect(explore(onlyVoter(FULL_DESIGN), LIMIT).counterexample).toBeNull();
});

test.each(['readsStatus', 'listsPods'])('without %s, one of two voters is deleted unchecked', (part) => {
  const { counterexample } = explore(onlyVoter({ ...FULL_DESIGN, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toBe('one of two voters goes unjudged');
});
