import { expect, test } from 'vitest';
import { HEALING, NEED_NOT_WAIT, NOT_HEALING, WAITS_FOR_GUARD } from '../../src/kubernetes/guards/protection.ts';
import { matchConditions } from '../harness/guard/match-conditions.ts';

// test/e2e/late-guard.test.ts has what a real API server makes of these conditions.

test.each([
  ['pods.auto', WAITS_FOR_GUARD, 'other-pods.auto', NEED_NOT_WAIT],
  ['claims.auto', WAITS_FOR_GUARD, 'other-claims.auto', NEED_NOT_WAIT],
  ['claims', WAITS_FOR_GUARD, 'other-claims', NEED_NOT_WAIT],
  ['other-pods', HEALING, 'pods', NOT_HEALING],
])('a request matches either %s (%s) or %s (%s), never both', (half, name, otherHalf, negatedName) => {
  const conditions = matchConditions(half);
  const last = conditions.at(-1);
  expect(last?.name).toBe(name);
  expect(matchConditions(otherHalf)).toEqual([
    ...conditions.slice(0, -1),
    { name: negatedName, expression: `!(${last?.expression})` },
  ]);
});
