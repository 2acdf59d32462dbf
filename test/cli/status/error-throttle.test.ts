import { expect, test } from 'vitest';
import { ErrorThrottle } from '../../../src/cli/status/watch.ts';

test('prints an error at once, when it changes, when it comes back, and every ten seconds', () => {
  const trouble = new ErrorThrottle();
  const told = (
    [
      [0, null],
      [1_000, 'refused'],
      [2_000, 'refused'],
      [3_000, 'no answer'],
      [12_000, 'no answer'],
      [13_000, 'no answer'],
      [14_000, 'no answer'],
      [23_000, 'no answer'],
      [24_000, null],
      [25_000, 'no answer'],
      [60_000, null],
    ] as const
  ).filter(([atMs, words]) => trouble.shouldPrint(words, atMs));
  expect(told.map(([atMs]) => atMs)).toEqual([1_000, 3_000, 13_000, 23_000, 25_000]);
});

test('treats an error as repeated when only the frames of its stack trace differ', () => {
  const throttle = new ErrorThrottle();
  expect(throttle.shouldPrint('x is undefined\n    at poll', 0)).toBe(true);
  expect(throttle.shouldPrint('x is undefined\n    at poll\n    at runNextTicks', 1_000)).toBe(false);
});
