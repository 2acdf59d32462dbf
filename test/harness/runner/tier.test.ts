import { expect, test } from 'vitest';
import { countLeftTests, mergeMeasurements, type Measurement } from './measurements.ts';
import { chooseFactor, chooseTier, isInTier, TIERS } from './tier.ts';

test('without a setting every test runs, and a misspelt tier is an error', () => {
  expect([undefined, '', 'short'].map(chooseTier)).toEqual(['nightly', 'nightly', 'short']);
  expect(() => chooseTier('ci')).toThrow('TEST_TIER must be one of short, change, nightly, not "ci"');
});

test('the random tests are smaller in the short tier, unless FUZZ_TIMES sets their size', () => {
  expect(TIERS.map((tier) => chooseFactor('', tier))).toEqual([0.2, 1, 1]);
  expect(chooseFactor('100', 'short')).toBe(100);
});

test.each(['0', '-1', 'many'])('FUZZ_TIMES=%s is an error, since no case would run', (setting) => {
  expect(() => chooseFactor(setting, 'change')).toThrow('FUZZ_TIMES must be a positive number');
});

test.each([
  ['unit', 'test/links.test.ts', ['short', 'change', 'nightly']],
  ['e2e', 'test/e2e/claims.test.ts', ['short', 'change', 'nightly']],
  ['e2e', 'test/e2e/crd.test.ts', ['change', 'nightly']],
  ['model', 'test/decision/naive.test.ts', ['change', 'nightly']],
  ['e2e', 'test/e2e/manual/from-files.test.ts', ['change', 'nightly']],
  ['e2e', 'test/e2e/upgrade.test.ts', ['nightly']],
  ['oldest', 'test/e2e/crd.test.ts', ['nightly']],
])('the project %s has %s in the tiers %j', (project, file, tiers) => {
  expect(TIERS.filter((tier) => isInTier(project, file, tier))).toEqual(tiers);
});

const LINKS: Measurement = { project: 'unit', file: 'test/links.test.ts', seconds: 1, tests: 5 };
const CRD: Measurement = { project: 'e2e', file: 'test/e2e/crd.test.ts', seconds: 9, tests: 20 };
const RECORDED = [CRD, { ...CRD, project: 'oldest', tests: 300 }, LINKS];

test.each([
  ['the files of higher tiers', 'short', [LINKS], 320],
  ['the tests that a file omits', 'short', [{ ...LINKS, tests: 3 }], 322],
  ['no test that is newer than the record', 'short', [{ ...LINKS, tests: 9 }], 320],
  ['no file of its own tier that was not requested', 'change', [], 300],
  ['nothing at night, even if tests were removed', 'nightly', [{ ...LINKS, tests: 3 }], 0],
] as const)('a run counts as left %s', (_, tier, run, left) => {
  expect(countLeftTests(RECORDED, run, tier)).toBe(left);
});

test('a run replaces the durations of its files, and only a nightly run lowers their number of tests', () => {
  const run = [{ ...LINKS, seconds: 2.5, tests: 3 }];
  expect(mergeMeasurements(RECORDED, run, 'change')).toEqual(RECORDED.with(2, { ...LINKS, seconds: 3 }));
  expect(mergeMeasurements(RECORDED, run, 'nightly')).toEqual(RECORDED.with(2, { ...LINKS, seconds: 3, tests: 3 }));
});
