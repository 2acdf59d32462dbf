import { describe, expect, it } from 'vitest';
import { claimDeletions, PROTOCOL, type Protocol } from './claim-deletions.ts';
import { explore } from './explore.ts';

const LIMIT = 3_000_000;

describe('two claims and a pod at the same moment', { timeout: 900_000 }, () => {
  it('never cost more than one of three voters its data', () => {
    const { counterexample, states } = explore(claimDeletions(PROTOCOL), LIMIT);
    expect(counterexample).toBeNull();
    expect(states).toBeGreaterThan(10_000);
  });

  it.each<[string, Partial<Protocol>]>([
    ['the ledger is written whatever is in it by now', { compareAndSwap: false }],
    ['claims are read before the ledger', { ledgerFirst: false }],
    ['a claim that was allowed to go is not written down', { reservesClaims: false }],
    ['a member whose claim is Terminating is relied on', { knowsTerminating: false }],
    ['only reviews of claims know of claims', { podsKnowClaims: false }],
    ['a claim whose pod is absent is not judged', { judgesUnusedClaims: false }],
  ])('do so if %s', (_, change) => {
    const { counterexample } = explore(claimDeletions({ ...PROTOCOL, ...change }), LIMIT);
    expect(counterexample).not.toBeNull();
  });
});
