import { assert, bigInt, property } from 'fast-check';
import { describe, expect, test } from 'vitest';
import { buildRows, type PodRow } from '../../../src/addons/page/rows.ts';
import { buildHeadline, formatLag } from '../../../src/addons/page/messages.ts';
import { buildObservation } from './observations.ts';

const ROW: PodRow = {
  name: 'etcd-1',
  isPod: true,
  role: 'Follower',
  health: 'Healthy',
  lag: null,
  unhealthyReason: null,
  isOnlyLagging: false,
  verdict: null,
};

test('says that any pod of a suspended EtcdGuard may be deleted', () => {
  const observed = buildObservation({ verdicts: [['allow', 'Suspended']] });
  const { guard } = observed;
  const rows = buildRows(observed);
  expect(buildHeadline(observed, rows)[1]).not.toContain('any of its pods');
  const [, mayGo] = buildHeadline({ ...observed, guard: { ...guard, suspended: true } }, rows);
  expect(mayGo).toBe('It is being shut down (spec.suspend): any of its pods may be deleted.');
});

describe('the lag of a member', () => {
  test.each([
    [9n, 'up to date'],
    [10n, 'about 10 behind'],
    [123n, 'about 120 behind'],
    [995n, 'about 1,000 behind'],
    [1_234_567n, 'about 1,200,000 behind'],
  ])('of %s is shown as "%s"', (lag, words) => {
    expect(formatLag({ ...ROW, lag })).toBe(words);
  });

  test('is rounded as Intl.NumberFormat would round it', () => {
    const twoDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 });
    assert(
      property(bigInt({ min: 10n, max: 2n ** 64n }), (lag) => {
        expect(formatLag({ ...ROW, lag })).toBe(`about ${twoDigits.format(lag)} behind`);
      }),
    );
  });
});
