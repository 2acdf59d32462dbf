import { describe, expect, test } from 'vitest';
import { fromRanges, toRanges, type Event, type EventOf, type Ranges } from './history.ts';
import { findLosses, judge } from './judge.ts';

const ALL: Ranges = [[1, 10]];

/** Builds a census of ten acknowledged writes. A claim's name is its uid. */
function census(t: number, kept: Record<string, Ranges>, deleted: Record<string, Ranges> = {}): Event {
  const claims = Object.entries({ ...kept, ...deleted }).map(([name, writes]) => ({
    name,
    uid: name,
    deleted: name in deleted,
    writes,
  }));
  return { kind: 'census', t, acknowledged: ALL, claims };
}

function deletion(name: string, t: number, fields: Partial<EventOf<'request'>> = {}): Event {
  const request = {
    from: t - 1,
    user: 'alice',
    resource: 'claim',
    dryRun: false,
    outcome: 'allowed',
    message: '',
  } as const;
  return { kind: 'request', t, name, uid: name, ...request, ...fields };
}

function wipe(name: string, t: number): Event {
  return { kind: 'wipe', t, name, uid: name, writes: ALL };
}

function listCauses(...events: Event[]): string[] {
  return findLosses(events).map(({ cause, writes }) => `${cause} ${writes}`);
}

const FAILED_OPEN = { outcome: 'failedOpen' } as const;
const BOTH_DELETED = census(50, { c: [] }, { a: ALL, b: ALL });

describe('data losses', () => {
  test('are not reported while each write is on a remaining PVC', () => {
    expect(listCauses(deletion('a', 10), census(50, { b: [[1, 4]], c: [[5, 10]] }, { a: ALL }))).toEqual([]);
  });

  test('count the writes that only a deleted PVC has', () => {
    expect(listCauses(deletion('a', 10), census(50, { b: [[1, 7]] }, { a: ALL }))).toEqual(['allowed 3']);
  });

  test('are reported even if etcd copies the writes afterwards', () => {
    const events = [deletion('a', 10), census(11, { b: [] }, { a: ALL }), census(50, { b: ALL }, { a: ALL })];
    expect(listCauses(...events)).toEqual(['allowed 10']);
  });

  test('are reported once, and again if the writes were restored in between', () => {
    const first = [deletion('a', 10), census(11, { b: [] }, { a: ALL }), census(12, { b: [] }, { a: ALL })];
    expect(listCauses(...first)).toHaveLength(1);
    expect(listCauses(...first, census(20, { b: ALL }), deletion('b', 30), BOTH_DELETED)).toHaveLength(2);
  });

  test.each<[string, Event[], string]>([
    ['a review that failed open', [deletion('a', 10), deletion('b', 20, FAILED_OPEN)], 'failedOpen'],
    [
      'an allowed deletion after a review that failed open',
      [deletion('a', 10, FAILED_OPEN), deletion('b', 20)],
      'allowed',
    ],
    [
      'a review that failed open during the last one',
      [deletion('a', 10, FAILED_OPEN), deletion('b', 20, { from: 5 })],
      'failedOpen',
    ],
    [
      'the first deletion of a PVC, not a repeated one',
      [deletion('a', 10), deletion('b', 20), deletion('b', 30, FAILED_OPEN)],
      'allowed',
    ],
    [
      'a deletion, not a dry run',
      [deletion('a', 10), deletion('b', 15, { ...FAILED_OPEN, dryRun: true }), deletion('b', 20)],
      'allowed',
    ],
    ['an allowed deletion after a wipe', [wipe('c', 5), deletion('a', 10), deletion('b', 20)], 'allowed'],
    ['a wipe after the allowed deletions', [deletion('a', 10), deletion('b', 20), wipe('c', 30)], 'wiped'],
    [
      'an allowed deletion, not a wipe after the census',
      [deletion('a', 10), deletion('b', 20), wipe('c', 60)],
      'allowed',
    ],
    ['nothing if a deletion was not recorded', [deletion('a', 10)], 'unexplained'],
  ])('are blamed on %s', (_, events, cause) => {
    expect(listCauses(...events, BOTH_DELETED)).toEqual([`${cause} 10`]);
  });

  test('are blamed on the deletion of the last copy, not on a later one of an empty PVC', () => {
    const events = [deletion('a', 10), deletion('b', 20, FAILED_OPEN), census(50, {}, { a: ALL, b: [] })];
    expect(listCauses(...events)).toEqual(['allowed 10']);
  });
});

describe('a run', () => {
  const begin: Event = { kind: 'begin', t: 0, seed: 1, tokens: 'jwt', required: ['noSpace'] };
  const parts: Record<string, Event> = {
    'no write was acknowledged': census(40, { b: ALL }, { a: ALL }),
    'no deletion of a claim was denied': deletion('b', 5, { outcome: 'denied', uid: null }),
    'no deletion of a claim was allowed': deletion('a', 10),
    'no deletion of a pod was allowed': deletion('etcd-0', 10, { resource: 'pod', uid: null }),
    'the fault noSpace was not met': { kind: 'fault', t: 20, fault: 'noSpace', detail: '' },
  };
  const whole = [begin, ...Object.values(parts)];

  test('passes if it did every required step and lost nothing', () => {
    expect(judge(whole).violations).toEqual([]);
  });

  test.each(Object.keys(parts))('fails if %s', (violation) => {
    expect(judge(whole.filter((event) => event !== parts[violation])).violations).toEqual([violation]);
  });

  test('fails if an allowed deletion lost data', () => {
    expect(judge([...whole, deletion('b', 45), BOTH_DELETED]).violations).toEqual([
      expect.stringMatching(/^10 acknowledged writes had no copy left .* the deletion of b /),
    ]);
  });

  test('fails if writes vanish without a cause', () => {
    expect(judge([...whole, census(50, { b: [] })]).violations).toEqual([
      expect.stringContaining('no recorded request'),
    ]);
  });

  test('fails if a review that failed open lost data', () => {
    expect(judge([...whole, deletion('b', 45, FAILED_OPEN), BOTH_DELETED]).violations).toEqual([
      expect.stringContaining('the deletion of b (failedOpen'),
    ]);
  });

  test("passes if the loss was caused by the test's own wipe", () => {
    const { losses, violations } = judge([...whole, wipe('b', 45), census(50, { b: [] }, { a: ALL })]);
    expect({ losses: losses.length, violations }).toEqual({ losses: 1, violations: [] });
  });

  test('fails if etcd could not be repaired', () => {
    const repair: Event = { kind: 'repair', t: 60, tookMs: 1, problem: 'all is denied' };
    expect(judge([...whole, repair]).violations).toEqual(['no repair at t=60: all is denied']);
  });
});

test('ranges keep the gaps between writes', () => {
  expect(toRanges([10, 2, 1, 9, 4])).toEqual([
    [1, 2],
    [4, 4],
    [9, 10],
  ]);
  expect(
    fromRanges([
      [1, 2],
      [9, 10],
    ]),
  ).toEqual([1, 2, 9, 10]);
});
