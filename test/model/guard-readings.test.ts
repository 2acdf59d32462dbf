import { describe, expect, test } from 'vitest';
import { explore } from './explore.ts';
import { GUARD_READINGS, guardReadings, type GuardReadings } from './guard-readings.ts';

const LIMIT = 200_000;

describe('two reviews while EtcdGuards are edited, explored exhaustively', () => {
  test.each<[string, Partial<GuardReadings>]>([
    ['the cached EtcdGuard is read with a GET', {}],
    ['all EtcdGuards are listed', { guardsReadBy: 'list' }],
  ])('agree on the ledger, and miss no EtcdGuard: %s', (_, readings) => {
    const { counterexample, states } = explore(guardReadings({ ...GUARD_READINGS, ...readings }), LIMIT);
    expect(counterexample).toBeNull();
    expect(states).toBeGreaterThan(10_000);
  });

  test.each<[Partial<GuardReadings>, RegExp]>([
    [{ listsWhatChanged: false }, /^both are let go, each by the ledger of another guard$/],
    [{ listsBeforeNotGuarded: false }, /finds no guard, though one selected the pod all along$/],
  ])('have a counterexample with %j', (readings, what) => {
    const { counterexample } = explore(guardReadings({ ...GUARD_READINGS, ...readings }), LIMIT);
    expect(counterexample?.at(-1)).toMatch(what);
  });
});

function exploreWith(readings: Partial<GuardReadings> = {}) {
  return explore(guardReadings({ ...GUARD_READINGS, ...readings }, { suspends: true }), LIMIT);
}

describe('a review while EtcdGuards are edited and suspended, explored exhaustively', () => {
  test('allows a deletion as suspended only if all EtcdGuards of the pod were suspended at the same moment', () => {
    const { counterexample, states } = exploreWith();
    expect(counterexample).toBeNull();
    expect(states).toBeGreaterThan(1_000);
  });

  test('has a counterexample without a LIST before that decision', () => {
    const { counterexample } = exploreWith({ listsBeforeSuspended: false });
    expect(counterexample?.at(-1)).toMatch(/is let go as suspended, which no guard was/);
  });
});
