import { expect, it } from 'vitest';
import { explore } from './explore.ts';
import { onlyVoter, WHOLE } from './only-voter.ts';

const LIMIT = 1_000;

it('allows deleting a silent pod unchecked only if neither the status nor a pod shows a second voter', () => {
  expect(explore(onlyVoter(WHOLE), LIMIT).counterexample).toBeNull();
});

it.each(['readsStatus', 'listsPods'])('without %s, one of two voters is deleted unchecked', (part) => {
  const { counterexample } = explore(onlyVoter({ ...WHOLE, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toBe('one of two voters goes unjudged');
});
