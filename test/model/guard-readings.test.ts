import { describe, expect, it } from 'vitest';
import { explore } from './explore.ts';
import { GUARD_READINGS, guardReadings, type GuardReadings } from './guard-readings.ts';

const LIMIT = 200_000;

describe('two reviews while guards are edited, explored to the end', () => {
  it.each<[string, Partial<GuardReadings>]>([
    ['the guard that the cache shows is read by a GET', {}],
    ['all are listed', { guardsReadBy: 'list' }],
  ])('agree on the ledger, and miss no guard: %s', (_, readings) => {
    const { counterexample, states } = explore(guardReadings({ ...GUARD_READINGS, ...readings }), LIMIT);
    expect(counterexample).toBeNull();
    expect(states).toBeGreaterThan(10_000);
  });

  it.each<[Partial<GuardReadings>, RegExp]>([
    [{ listsWhatChanged: false }, /^both are let go, each by the ledger of another guard$/],
    [{ listsBeforeNotGuarded: false }, /finds no guard, though one selected the pod all along$/],
  ])('would not without %j', (readings, what) => {
    const { counterexample } = explore(guardReadings({ ...GUARD_READINGS, ...readings }), LIMIT);
    expect(counterexample?.at(-1)).toMatch(what);
  });
});

function explored(readings: Partial<GuardReadings> = {}) {
  return explore(guardReadings({ ...GUARD_READINGS, ...readings }, { suspends: true }), LIMIT);
}

describe('a review while guards are edited and suspended, explored to the end', () => {
  it('lets a pod go as suspended only if every guard of it was, at one moment', () => {
    const { counterexample, states } = explored();
    expect(counterexample).toBeNull();
    expect(states).toBeGreaterThan(1_000);
  });

  it('would not without a LIST before that', () => {
    const { counterexample } = explored({ listsBeforeSuspended: false });
    expect(counterexample?.at(-1)).toMatch(/is let go as suspended, which no guard was/);
  });
});
