import { expect, test } from 'vitest';
import { sortLongestFirst } from './longest-first.ts';

test('starts with the largest files, and groups files of similar size by project', () => {
  const files = [
    { project: 'e2e', bytes: 5_000 },
    { project: 'e2e', bytes: 40_000 },
    { project: 'integration', bytes: 8_000 },
    { project: 'integration', bytes: 30_000 },
  ];
  expect(sortLongestFirst(files)).toStrictEqual([
    { project: 'e2e', bytes: 40_000 },
    { project: 'integration', bytes: 30_000 },
    { project: 'e2e', bytes: 5_000 },
    { project: 'integration', bytes: 8_000 },
  ]);
});
