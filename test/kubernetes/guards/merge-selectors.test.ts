import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { formatSelector, matchesLabels, type LabelSelector } from '../../../src/kubernetes/guards/label-selector.ts';
import { mergeSelectors } from '../../../src/kubernetes/guards/merge-selectors.ts';
import { anyLabels, validSelectors } from './selectors.ts';
import { countCases } from '../../fuzz/random.ts';

const merge = (maxCount: number, ...labelSets: readonly Record<string, string>[]) =>
  mergeSelectors(
    labelSets.map((matchLabels) => ({ matchLabels })),
    maxCount,
  ).map(formatSelector);

test('the merged selectors are few, and match whatever one of the given ones matches', () => {
  const maxCounts = fc.integer({ min: 1, max: 4 });
  fc.assert(
    fc.property(fc.array(validSelectors), maxCounts, anyLabels, (selectors, maxCount, labels) => {
      const matches = (selector: LabelSelector) => matchesLabels(selector, labels);
      const merged = mergeSelectors(selectors, maxCount);
      expect(merged.length).toBeLessThanOrEqual(maxCount);
      expect(merged.some(matches) || !selectors.some(matches)).toBe(true);
    }),
    { numRuns: countCases(1_000) },
  );
});

test('a few selectors stay as they are', () => {
  expect(merge(2, { app: 'a' }, { app: 'b' }, { app: 'a' })).toEqual(['app=a', 'app=b']);
});

test('a merged selector keeps every key that all of its parts require', () => {
  const releases = ['a', 'b', 'c'].map((release) => ({ app: 'etcd', release, [release]: 'own' }));
  expect(merge(2, ...releases)).toEqual(['app in (etcd),release in (a,b,c)']);
});

test('a selector with other labels, or with none, does not widen the others', () => {
  const apps = ['a', 'b', 'c'].map((app) => ({ app }));
  expect(merge(3, {}, { tier: 'db' }, ...apps)).toEqual(['app in (a,b,c)', '', 'tier=db']);
});

test('values that would not fit into a URL are left out', () => {
  const apps = Array.from({ length: 100 }, (_, at) => ({ app: String(at).padEnd(63, 'x') }));
  expect(merge(3, ...apps)).toEqual(['app']);
});
