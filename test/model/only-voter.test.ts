import { expect, it } from 'vitest';
import { explore } from './explore.ts';
import { onlyVoter, WHOLE } from './only-voter.ts';

const LIMIT = 1_000;

it('lets a silent pod go unjudged only if neither the status nor a pod shows a second voter', () => {
  expect(explore(onlyVoter(WHOLE), LIMIT).counterexample).toBeNull();
});

it.each(['readsStatus', 'listsPods'])('without %s one of two voters goes unjudged', (part) => {
  const { counterexample } = explore(onlyVoter({ ...WHOLE, [part]: false }), LIMIT);
  expect(counterexample?.at(-1)).toBe('one of two voters goes unjudged');
});
