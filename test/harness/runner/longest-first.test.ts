import { expect, test } from 'vitest';
import { sortLongestFirst } from './longest-first.ts';

test('starts with the longest files, and groups the others by project', () => {
  const sorted = [
    { project: 'integration', seconds: 140 },
    { project: 'e2e', seconds: 60 },
    { project: 'e2e', seconds: 40 },
    { project: 'e2e', seconds: 0 },
    { project: 'integration', seconds: 50 },
  ];
  expect(sortLongestFirst(sorted.toReversed())).toStrictEqual(sorted);
});

test('runs the projects without processes first, one after the other', () => {
  const sorted = [
    { project: 'unit', seconds: 40 },
    { project: 'unit', seconds: 1 },
    { project: 'model', seconds: 90 },
    { project: 'model', seconds: 2 },
    { project: 'e2e', seconds: 300 },
  ];
  expect(sortLongestFirst(sorted.toReversed())).toStrictEqual(sorted);
});
