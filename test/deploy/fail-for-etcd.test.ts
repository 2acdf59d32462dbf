import { expect, test } from 'vitest';
import { NEED_NOT_WAIT, WAITS_FOR_GUARD } from '../../src/kubernetes/guards/protection.ts';
import { matchConditions } from '../harness/guard/match-conditions.ts';

// test/e2e/outage-requests.test.ts has what a real API server makes of these conditions.

test.each(['pods', 'claims'])('a request matches either %s or its other half, never both', (half) => {
  const conditions = matchConditions(half);
  const last = conditions.at(-1);
  expect(last?.name).toBe(WAITS_FOR_GUARD);
  expect(matchConditions(`other-${half}`)).toEqual([
    ...conditions.slice(0, -1),
    { name: NEED_NOT_WAIT, expression: `!(${last?.expression})` },
  ]);
});
