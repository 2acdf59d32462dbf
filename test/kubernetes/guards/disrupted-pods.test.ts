import { describe, expect, test } from 'vitest';
import { parseMemberId } from '../../../src/decision/member-id.ts';
import {
  formatEntryTime,
  isSameEntry,
  getActiveEntries,
  toReservations,
  withNewTimestamp,
} from '../../../src/kubernetes/guards/resource-ledger.ts';
import type { LedgerEntry } from '../../../src/kubernetes/guards/guard-resource.ts';

const NOW_MS = Date.parse('2026-03-04T05:06:07.089Z');
const there = [{ uid: 'a', terminating: false }];

function entry(atMs: number, more: Partial<LedgerEntry> = {}): LedgerEntry {
  return { pod: 'etcd-1', time: formatEntryTime(atMs), by: 'kate', reason: 'Spared', ...more };
}

describe('a ledger entry', () => {
  test.each([
    [0, true],
    [60_000, true],
    [119_999, true],
    [120_000, false],
    // The clocks of two replicas: written a minute ahead, or read a minute behind.
    [-60_000, true],
    [-3_600_000, true],
  ])('that is %i ms old is active: %s', (ageMs, lives) => {
    const ledger = { a: entry(NOW_MS - ageMs) };
    expect(Object.keys(getActiveEntries(ledger, there, NOW_MS))).toEqual(lives ? ['a'] : []);
  });

  test('counts as just written when its time can’t be parsed', () => {
    const ledger = { a: entry(NOW_MS, { time: 'yesterday' }) };
    expect(getActiveEntries(ledger, there, NOW_MS)).toEqual(ledger);
    expect(toReservations(ledger, 'b', NOW_MS)[0]?.ageMs).toBe(0);
  });

  test('ends when its pod is terminating, gone or replaced by one of the same name', () => {
    const ledger = { a: entry(NOW_MS) };
    expect(getActiveEntries(ledger, [{ uid: 'a', terminating: true }], NOW_MS)).toEqual({});
    expect(getActiveEntries(ledger, [{ uid: 'b', terminating: false }], NOW_MS)).toEqual({});
  });
});

// A request lives 60 s and the webhooks behind it take 30 s at most.
const LONGEST_DELETION_MS = 90_000;

test.each([-30_000, -1_000, 0, 1_000, 29_999])(
  'an entry outlives the deletion that it allowed on a replica whose clock is %i ms off',
  (offMs) => {
    const ledger = { a: entry(NOW_MS) };
    const readAtMs = NOW_MS + LONGEST_DELETION_MS + offMs;
    expect(getActiveEntries(ledger, there, readAtMs)).toEqual(ledger);
  },
);

test.each([
  [-30_000, 0],
  [30_000, 31_000],
])('a replica whose clock is %i ms off sees an entry of a second ago as %i ms old', (offMs, age) => {
  const ledger = { a: entry(NOW_MS - 1_000) };
  expect(toReservations(ledger, 'a', NOW_MS + offMs)).toMatchObject([{ isForTarget: true, ageMs: age }]);
});

test('a reservation has pod, age, reason and successor, and is matched to the target by uid', () => {
  const handOffTo = parseMemberId('a2');
  const ledger = {
    a: entry(NOW_MS - 75_000, { handOffTo }),
    b: entry(NOW_MS + 30_000, { reason: 'FromTheFuture' }),
  };
  expect(toReservations(ledger, 'a', NOW_MS)).toEqual([
    {
      pod: 'etcd-1',
      isForTarget: true,
      ageMs: 75_000,
      expiresInMs: 45_000,
      reason: 'Spared',
      handOffTo,
    },
    {
      pod: 'etcd-1',
      isForTarget: false,
      ageMs: 0,
      expiresInMs: 120_000,
      reason: 'Spared',
      handOffTo: null,
    },
  ]);
});

describe('the identity of an entry', () => {
  test('comes from random digits below the milliseconds of its time', () => {
    expect(formatEntryTime(NOW_MS)).toMatch(/^2026-03-04T05:06:07\.089\d{6}Z$/);
    expect(Date.parse(formatEntryTime(NOW_MS))).toBe(NOW_MS);
    const times = Array.from({ length: 20 }, () => formatEntryTime(NOW_MS));
    expect(new Set(times).size).toBeGreaterThan(1);
  });

  test('differs between two entries written at the same moment for the same pod', () => {
    const [one, other] = [entry(NOW_MS), entry(NOW_MS)];
    expect([isSameEntry(one, { ...one }), isSameEntry(one, other)]).toEqual([true, false]);
    expect(isSameEntry(undefined, one)).toBe(false);
  });

  test('changes with a new timestamp, while age and content stay the same', () => {
    const one = entry(NOW_MS, { handOffTo: parseMemberId('a2') });
    const again = withNewTimestamp(one);
    expect(isSameEntry(one, again)).toBe(false);
    expect({ ...again, time: Date.parse(again.time) }).toEqual({ ...one, time: NOW_MS });
  });
});
