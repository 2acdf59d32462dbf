import { describe, expect, test } from 'vitest';
import { claimDeletions, PROTOCOL, type Protocol } from './claim-deletions.ts';
import { explore } from './explore.ts';

const LIMIT = 3_000_000;

describe('concurrent deletions of two PVCs and a pod', { timeout: 900_000 }, () => {
  test('never destroy the data of more than one of three voters', () => {
    const { counterexample, states } = explore(claimDeletions(PROTOCOL), LIMIT);
    expect(counterexample).toBeNull();
    expect(states).toBeGreaterThan(10_000);
  });

  test.each([
    ['protected', 'checksProtectedReservation'],
    ['unprotected', 'checksProtection'],
  ] as const)('stay safe if a PVC has a deleted owner and is %s, but not without %s', (orphan, part) => {
    expect(explore(claimDeletions(PROTOCOL, orphan), LIMIT).counterexample).toBeNull();
    expect(explore(claimDeletions({ ...PROTOCOL, [part]: false }, orphan), LIMIT).counterexample).not.toBeNull();
  });

  test.each<[string, Partial<Protocol>]>([
    ['the ledger is written without compare-and-swap', { compareAndSwap: false }],
    ['PVCs are read before the ledger', { ledgerFirst: false }],
    ['an allowed PVC deletion is not reserved', { reservesClaims: false }],
    ['a member whose PVC is Terminating counts as healthy', { knowsTerminating: false }],
    ['reviews of pods ignore PVCs', { podsKnowClaims: false }],
    ['a PVC whose pod is absent is not reviewed', { judgesUnusedClaims: false }],
  ])('destroy too much data if %s', (_, change) => {
    const { counterexample } = explore(claimDeletions({ ...PROTOCOL, ...change }), LIMIT);
    expect(counterexample).not.toBeNull();
  });
});
