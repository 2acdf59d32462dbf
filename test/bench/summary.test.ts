import { expect, test } from 'vitest';
import { FAULT_SCENES, LOST_NODE, STALLED_DISK, STARVED_GUARD } from '../../bench/clients/faults.ts';
import { SETTINGS } from '../../bench/clients/manifests.ts';
import { SCENES } from '../../bench/clients/scenes.ts';
import {
  describeRuns,
  formatAllCounts,
  formatHeadlines,
  formatSpread,
  judge,
  type Run,
} from '../../bench/clients/summary.ts';
import { readPage } from '../harness/installation-pages.ts';

const ZEROS = {
  leaderChanges: 0,
  hurtWrites: 0,
  secondsWithoutQuorum: 0,
  lostWrites: 0,
  membersLeftDown: 0,
  seconds: 1,
};
const CALM: readonly Run[] = [...SCENES, ...FAULT_SCENES].flatMap(({ title }) =>
  SETTINGS.map((setting) => ({ ...ZEROS, scene: title, setting })),
);

function listMissed(runs: readonly Run[]): string[] {
  return judge(runs)
    .filter(({ met }) => met === false)
    .map(({ what }) => what);
}

test.each([
  [[], '-'],
  [[2, 2], '2'],
  [[0, 0, 1], '0.3 (0–1)'],
  [[900, 1_411], '1,156 (900–1,411)'],
])('the spread of %j is %s', (values, text) => {
  expect(formatSpread(values)).toBe(text);
});

test.each([
  ['rolling update, etcd-0 leads', 1],
  ['rolling update, etcd-1 leads', 1],
  ['rolling update, etcd-2 leads', 2],
  ['all are evicted in turn, etcd-1 leads', 1],
])('%s: one run with etcd-guard and more than %i leader changes misses the target', (scene, aim) => {
  const run = { ...ZEROS, scene, setting: 'etcd-guard' } as const;
  expect(listMissed([...CALM, { ...run, leaderChanges: aim }])).toEqual([]);
  expect(listMissed([...CALM, { ...run, leaderChanges: aim + 1 }])).toEqual([
    `with the guard, changes of leader: ${scene}`,
  ]);
});

test('a lost write misses the target only in runs with etcd-guard', () => {
  const run = { ...ZEROS, scene: 'all PVCs are deleted, then all pods', lostWrites: 1 };
  expect(listMissed([...CALM, { ...run, setting: 'PodDisruptionBudget' }])).toEqual([]);
  expect(listMissed([...CALM, { ...run, setting: 'etcd-guard' }])).toEqual([
    'with the guard, acknowledged writes lost',
  ]);
});

test.each([
  // A review of 3 s, and the budget's spread of 1 s.
  [LOST_NODE, 'secondsWithoutQuorum', [8, 9], 13, 'seconds without a quorum'],
  [LOST_NODE, 'hurtWrites', [450, 500], 740, 'writes failed or slow'],
  [LOST_NODE, 'membersLeftDown', [0, 0], 0, 'members left down'],
  // In a drain a review costs the clients nothing.
  [STALLED_DISK, 'hurtWrites', [0, 1], 12, 'writes failed or slow'],
  [STALLED_DISK, 'secondsWithoutQuorum', [0, 0], 0, 'seconds without a quorum'],
  [STARVED_GUARD, 'secondsWithoutQuorum', [0, 0], 0, 'seconds without a quorum'],
] as const)(
  'case %#: a run with etcd-guard may exceed the PDB runs by their spread plus one review',
  ({ title }, count, budget, limit, label) => {
    const buildRun = (setting: Run['setting'], value: number): Run => ({
      ...ZEROS,
      scene: title,
      setting,
      [count]: value,
    });
    const others = [
      ...CALM.filter((run) => run.scene !== title || run.setting !== 'PodDisruptionBudget'),
      ...budget.map((value) => buildRun('PodDisruptionBudget', value)),
    ];
    expect(listMissed([...others, buildRun('etcd-guard', limit)])).toEqual([]);
    expect(listMissed([...others, buildRun('etcd-guard', limit + 1)])).toEqual([`with the guard, ${label}: ${title}`]);
  },
);

test('the target is missed when there is no PDB run to compare with', () => {
  const runs = CALM.filter(({ setting }) => setting !== 'PodDisruptionBudget');
  expect(listMissed(runs)).toContain(`with the guard, members left down: ${LOST_NODE.title}`);
});

test('the number of runs ranges from the least played scene to the most played', () => {
  expect(describeRuns(CALM)).toBe('1 run');
  expect(describeRuns([...CALM, ...CALM, ...CALM.slice(1)])).toBe('2 to 3 runs');
});

test('no target is met without runs', () => {
  expect(listMissed([])).toHaveLength(judge(CALM).length);
});

test('the tables have a column for each setting, and omit only rows that are all 0', () => {
  const scene = 'the leader is deleted';
  const runs: Run[] = [
    ...CALM,
    { ...ZEROS, scene, setting: 'nothing', leaderChanges: 1 },
    { ...ZEROS, scene, setting: 'etcd-guard', hurtWrites: 4 },
  ];
  expect(formatAllCounts(runs).split('\n').slice(0, 5)).toEqual([
    '| scene | counted | nothing | PodDisruptionBudget | etcd-guard |',
    '|---|---|---|---|---|',
    '| no pod goes | each count | 0 | 0 | 0 |',
    '| the leader is deleted | changes of leader | 0.5 (0–1) | 0 | 0 |',
    '| | writes failed or slow | 0 | 0 | 2 (0–4) |',
  ]);
  expect(formatHeadlines(runs)).toContain(`| ${scene} | writes failed or slow | 0 | 0 | 2 |`);
});

test.each([
  ['the leader is deleted', { hurtWrites: 1 }, 'writes failed or slow | <1'],
  ['the leader is deleted', { hurtWrites: 2 }, 'writes failed or slow | 1'],
  ['all PVCs are deleted, then all pods', { lostWrites: 1 }, 'acknowledged writes lost | <1'],
  [LOST_NODE.title, { secondsWithoutQuorum: 1 }, 'seconds without a quorum | 0.5'],
])("the README's table has no fractions of a write: %s, %j in one of two runs", (scene, counts, cells) => {
  const runs: Run[] = [...CALM, { ...ZEROS, ...counts, scene, setting: 'nothing' }];
  expect(formatHeadlines(runs)).toContain(`| ${scene} | ${cells} | 0 | 0 |`);
});

test("the README's table has the rows that the bench writes, among them the one that etcd-guard loses", () => {
  const rowHeads = /^\| [^|]+\|[^|]+/gm;
  const [table = ''] = /(?<=<!-- bench: comparison -->\n\n)(?:.+\n)+/.exec(readPage('README.md')) ?? [];
  expect(table.match(rowHeads)).toEqual(formatHeadlines(CALM).match(rowHeads));
  expect(formatHeadlines(CALM)).toContain(LOST_NODE.title);
});
