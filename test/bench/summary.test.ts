import { expect, test } from 'vitest';
import type { Run } from '../../bench/clients/discards.ts';
import { FAULT_SCENARIOS, LOST_NODE, STALLED_DISK, STARVED_GUARD } from '../../bench/clients/faults.ts';
import { SETTINGS } from '../../bench/clients/manifests.ts';
import { SCENARIOS } from '../../bench/clients/scenarios.ts';
import {
  describeRuns,
  formatAllCounts,
  formatHeadlines,
  formatSpread,
  formatDiscards,
} from '../../bench/clients/summary.ts';
import { judge } from '../../bench/clients/targets.ts';
import { parseOptions } from '../../bench/options.ts';
import { readPage } from '../harness/docs/pages.ts';

const ZEROS = {
  leaderChanges: 0,
  hurtWrites: 0,
  secondsWithoutWrites: 0,
  lostWrites: 0,
  membersLeftDown: 0,
  seconds: 1,
  isDiscarded: false,
};
const UNEVENTFUL_RUNS: readonly Run[] = [...SCENARIOS, ...FAULT_SCENARIOS].flatMap(({ title }) =>
  SETTINGS.map((setting) => ({ ...ZEROS, scenario: title, setting })),
);

function listMissed(runs: readonly Run[]): string[] {
  return judge(runs)
    .filter(({ met }) => met === false)
    .map(({ what }) => what);
}

test.each([
  [[], 'no valid run'],
  [[2, 2], '2'],
  [[0, 0, 1], '0.3 (0–1)'],
  [[900, 1_411], '1,156 (900–1,411)'],
])('the spread of %j is %s', (values, text) => {
  expect(formatSpread(values)).toBe(text);
});

test.each([
  ['Rolling update while etcd-0 is the leader', 1],
  ['Rolling update while etcd-1 is the leader', 1],
  ['Rolling update while etcd-2 is the leader', 2],
  ['All pods are evicted one by one while etcd-1 is the leader', 1],
])('%s: one run with etcd-guard and more than %i leader changes misses the target', (scenario, target) => {
  const run = { ...ZEROS, scenario, setting: 'etcd-guard' } as const;
  expect(listMissed([...UNEVENTFUL_RUNS, { ...run, leaderChanges: target }])).toEqual([]);
  expect(listMissed([...UNEVENTFUL_RUNS, { ...run, leaderChanges: target + 1 }])).toEqual([
    `Worst run with etcd-guard, leader changes in "${scenario}"`,
  ]);
});

test('a lost write misses the target only in runs with etcd-guard', () => {
  const run = { ...ZEROS, scenario: 'All PVCs are deleted, then all pods', lostWrites: 1 };
  expect(listMissed([...UNEVENTFUL_RUNS, { ...run, setting: 'PodDisruptionBudget' }])).toEqual([]);
  expect(listMissed([...UNEVENTFUL_RUNS, { ...run, setting: 'etcd-guard' }])).toEqual([
    'Worst run with etcd-guard, acknowledged writes lost',
  ]);
});

test.each([
  // A review of 3 s, and the budget's spread of 1 s.
  [LOST_NODE, 'secondsWithoutWrites', [8, 9], 13, 'seconds without acknowledged writes'],
  [LOST_NODE, 'hurtWrites', [180, 200], 296, 'failed or slow writes'],
  [LOST_NODE, 'membersLeftDown', [0, 0], 0, 'members still down at the end'],
  // In a drain a review costs the clients nothing.
  [STALLED_DISK, 'hurtWrites', [0, 1], 6, 'failed or slow writes'],
  [STALLED_DISK, 'secondsWithoutWrites', [0, 0], 0, 'seconds without acknowledged writes'],
  [STARVED_GUARD, 'secondsWithoutWrites', [0, 0], 0, 'seconds without acknowledged writes'],
] as const)(
  'case %#: a run with etcd-guard may exceed the PDB runs by their spread plus one review',
  ({ title }, count, budget, limit, label) => {
    const buildRun = (setting: Run['setting'], value: number): Run => ({
      ...ZEROS,
      scenario: title,
      setting,
      [count]: value,
    });
    const others = [
      ...UNEVENTFUL_RUNS.filter((run) => run.scenario !== title || run.setting !== 'PodDisruptionBudget'),
      ...budget.map((value) => buildRun('PodDisruptionBudget', value)),
    ];
    expect(listMissed([...others, buildRun('etcd-guard', limit)])).toEqual([]);
    expect(listMissed([...others, buildRun('etcd-guard', limit + 1)])).toEqual([
      `Worst run with etcd-guard, ${label} in "${title}"`,
    ]);
  },
);

test.each([[[]], [['--quick']]])('with the arguments %j, a lost node has enough runs to show their spread', (args) => {
  const { etcdsAtOnce = 0, faultRounds = 0 } = parseOptions(args)?.lengths ?? {};
  expect(etcdsAtOnce * faultRounds).toBeGreaterThanOrEqual(3);
});

test('the target is missed when there is no PDB run to compare with', () => {
  const runs = UNEVENTFUL_RUNS.filter(({ setting }) => setting !== 'PodDisruptionBudget');
  expect(listMissed(runs)).toContain(
    `Worst run with etcd-guard, members still down at the end in "${LOST_NODE.title}"`,
  );
});

test('the number of runs ranges from the least played scenario to the most played', () => {
  expect(describeRuns(UNEVENTFUL_RUNS, 'all')).toBe('1 run');
  expect(describeRuns([...UNEVENTFUL_RUNS, ...UNEVENTFUL_RUNS, ...UNEVENTFUL_RUNS.slice(1)], 'all')).toBe(
    '2 to 3 runs',
  );
});

test.each(SETTINGS)('a discarded run with %s is counted as discarded, and changes no figure or target', (setting) => {
  const stalled = { leaderChanges: 5, hurtWrites: 600, secondsWithoutWrites: 28, isDiscarded: true };
  const runs = [
    ...UNEVENTFUL_RUNS,
    ...UNEVENTFUL_RUNS.filter((run) => run.setting === setting).map((run) => ({ ...run, ...stalled })),
  ];
  const scenarios = UNEVENTFUL_RUNS.length / SETTINGS.length;
  expect(formatAllCounts(runs)).toBe(formatAllCounts(UNEVENTFUL_RUNS));
  expect(formatHeadlines(runs)).toBe(formatHeadlines(UNEVENTFUL_RUNS));
  expect(describeRuns(runs, 'all')).toBe('1 run');
  expect(judge(runs).map(({ figure, target }) => [figure, target])).toEqual(
    judge(UNEVENTFUL_RUNS).map(({ figure, target }) => [figure, target]),
  );
  expect(formatDiscards(runs)).toContain(`| ${setting} | ${2 * scenarios} | ${scenarios} |`);
});

test('a lost write misses the target even in a discarded run', () => {
  const run = { ...ZEROS, scenario: LOST_NODE.title, setting: 'etcd-guard', lostWrites: 1, isDiscarded: true } as const;
  expect(listMissed([...UNEVENTFUL_RUNS, run])).toEqual(['Worst run with etcd-guard, acknowledged writes lost']);
});

test('no target is met without runs', () => {
  expect(listMissed([])).toHaveLength(judge(UNEVENTFUL_RUNS).length);
});

test('the tables have a column for each setting, and omit only rows that are all 0', () => {
  const scenario = "The leader's pod is deleted";
  const runs: Run[] = [
    ...UNEVENTFUL_RUNS,
    { ...ZEROS, scenario, setting: 'no protection', leaderChanges: 1 },
    { ...ZEROS, scenario, setting: 'etcd-guard', hurtWrites: 4 },
  ];
  expect(formatAllCounts(runs).split('\n').slice(0, 5)).toEqual([
    '| Scenario | Measurement | No protection | PodDisruptionBudget | etcd-guard |',
    '|---|---|---|---|---|',
    '| No pod is deleted (baseline) | all measurements | 0 | 0 | 0 |',
    `| ${scenario} | leader changes | 0.5 (0–1) | 0 | 0 |`,
    '| | failed or slow writes | 0 | 0 | 2 (0–4) |',
  ]);
  expect(formatHeadlines(runs)).toContain(`| ${scenario} | failed or slow writes | 0 | 0 | 2 |`);
});

test.each([
  ["The leader's pod is deleted", { hurtWrites: 1 }, 'failed or slow writes | <1'],
  ["The leader's pod is deleted", { hurtWrites: 2 }, 'failed or slow writes | 1'],
  ['All PVCs are deleted, then all pods', { lostWrites: 1 }, 'acknowledged writes lost | <1'],
  [LOST_NODE.title, { secondsWithoutWrites: 1 }, 'seconds without acknowledged writes | 0.5'],
])("the README's table has no fractions of a write: %s, %j in one of two runs", (scenario, counts, cells) => {
  const runs: Run[] = [...UNEVENTFUL_RUNS, { ...ZEROS, ...counts, scenario, setting: 'no protection' }];
  expect(formatHeadlines(runs)).toContain(`| ${scenario} | ${cells} | 0 | 0 |`);
});

test("the README's table has the rows that the bench writes, among them the one that etcd-guard loses", () => {
  const rowHeads = /^\| [^|]+\|[^|]+/gm;
  const [table = ''] = /(?<=<!-- bench: comparison -->\n\n)(?:.+\n)+/.exec(readPage('README.md')) ?? [];
  expect(table.match(rowHeads)).toEqual(formatHeadlines(UNEVENTFUL_RUNS).match(rowHeads));
  expect(formatHeadlines(UNEVENTFUL_RUNS)).toContain(LOST_NODE.title);
});
