import { describe, expect, test } from 'vitest';
import { LOST_NODE } from '../../bench/clients/faults.ts';
import { PAGES, updatePage } from '../../bench/docs/pages.ts';
import { buildPassages } from '../../bench/docs/passages.ts';
import { resultsSchema, type Results } from '../../bench/docs/results.ts';
import { parseOptions } from '../../bench/options.ts';
import { reportClaimBursts } from '../../bench/overload/claim-burst-report.ts';
import { reportComparison } from '../../bench/overload/comparison.ts';
import { PART_NAMES } from '../../bench/part-names.ts';
import { readPage } from '../harness/docs/pages.ts';

const PAGE = `Before.

<!-- bench: crowd -->

Old figures,
on two lines.

After.
`;
const EMPTY: Results = {
  isQuick: false,
  parts: [...PART_NAMES],
  machine: { cpus: 2, model: 'Test CPU', nodeVersion: '24.0.0', etcdVersion: '3.4.23' },
  versions: { current: '2.0.0', released: '1.0.0' },
  targets: [],
  figures: {},
};

function readPassage(name: string, results: Partial<Results>): string | undefined {
  return buildPassages({ ...EMPTY, ...results }).get(name);
}

test('a passage is replaced up to the next empty line', () => {
  const page = updatePage(PAGE, { ...EMPTY, figures: { crowd: { clusters: 400, ms: 7_840, denied: 0 } } });
  expect(page).toMatch(/^Before.\n\n<!-- bench: crowd -->\n\n\|.*\n\|.*\n\| 400 \| 7.8 s \| 0 \|\n\nAfter.\n$/);
});

test('the figures of a part that did not run stay, and the page says that they are older', () => {
  expect(updatePage(PAGE, { ...EMPTY, parts: ['one'] })).toBe(PAGE);
  expect(readPassage('machine', { parts: ['one'] })).toMatch(/`npm run bench -- --only one`.*an earlier run/s);
});

test('the old figures of a part that failed are removed', () => {
  const page = updatePage(PAGE, EMPTY);
  expect(page).not.toContain('Old figures');
  expect(page).toContain('the `crowd` part of the benchmark failed');
});

test('the pages have one marker for each passage', () => {
  const pages = PAGES.map((page) => readPage(page)).join('');
  const markers = pages.match(/(?<=^<!-- bench: )[\w-]+(?= -->\n\n.)/gm) ?? [];
  expect(markers.toSorted()).toEqual([...buildPassages(EMPTY).keys()].toSorted());
});

describe('the latency of requests', () => {
  const others = { noEtcd: 1, ownLeader: 1, ownFollower: 1, plainLabel: 1, labelWithLock: 1 };
  const evictions = { plainEviction: 1, noEtcdEviction: 1, followerEviction: 1 };
  const inARow = { plainDeleteInARow: 2, leaderInARow: 100, followerInARow: 200 };
  const requestMs = { ...others, ...evictions, ...inARow, plainDelete: 4.36, leader: 30.44, follower: 47.52 };

  test('has ratios in the README that match the printed milliseconds', () => {
    expect(readPassage('cost', { figures: { requestMs } })).toMatch(
      /takes 4.4 ms .* takes 30.4 ms \(6.9 times as long\).* takes 47.5 ms \(10.8 times as long\)/s,
    );
  });

  test('compares deletions that are sent back to back with a baseline at the same pace', () => {
    expect(readPassage('requests', { figures: { requestMs } })).toMatch(
      /leader .* back to back \| 100.0 ms \| 2.0 ms \| 50.0 \|\n.*follower .* back to back \| 200.0 ms \| 2.0 ms/,
    );
  });
});

test('the page on sizing gets the CPU at rest from the part `overload`', () => {
  const overload = [{ clusters: 70, restMillicores: 123.4, seconds: 7, evicted: 70, timeouts: 0 }];
  const page = updatePage(readPage('docs/reference/performance.md'), { ...EMPTY, figures: { overload } });
  expect(page).toContain('| etcd clusters | CPU at rest |\n|---|---|\n| 70 | 123m |\n\n');
});

test("the README names the comparison's etcd and the hardware", () => {
  const counts = { leaderChanges: 0, hurtWrites: 0, secondsWithoutWrites: 0, lostWrites: 0, membersLeftDown: 0 };
  const run = { ...counts, scenario: LOST_NODE.title, setting: 'etcd-guard', seconds: 1 } as const;
  const runs = [true, false, true].map((isDiscarded) => ({ ...run, isDiscarded }));
  const clients = { runs, etcdVersion: '3.5.30', kubernetesVersion: '1.34.3' };
  expect(readPassage('comparison-runs', { figures: { clients } })).toMatch(/2 CPUs \(Test CPU\).*etcd 3.5.30/s);
});

test('the comparison of bursts sums the timeouts of each version, and compares the median times', () => {
  const pairs = [
    { current: { timeouts: 0, seconds: 12 }, released: { timeouts: 4, seconds: 10 } },
    { current: { timeouts: 1, seconds: 90 }, released: { timeouts: 0, seconds: 8 } },
    { current: { timeouts: 0, seconds: 11 }, released: { timeouts: 3, seconds: 30 } },
  ];
  const { rows, figures } = reportComparison([{ title: 'A burst', millicores: 50, pairs, hasTarget: true }]);
  const saved = resultsSchema.parse(JSON.parse(JSON.stringify({ ...EMPTY, figures })));
  expect(readPassage('overload-comparison', saved)).toContain('| A burst | 50m | 3 | 1 | 7 | 12.0 s | 10.0 s | 1.2 |');
  expect(readPassage('overload-comparison', saved)).toContain('| Timeouts, 2.0.0 | Timeouts, 1.0.0 |');
  expect(readPassage('bursts', saved)).toContain('| A burst | 50m | 3 | 1 | 12.0 s |');
  expect(rows.map(({ met }) => met)).toEqual([false, null]);
});

test('a burst of PVC deletions misses a target if one run of this checkout does', () => {
  const run = {
    title: 'A burst',
    protectedDeleted: 0,
    unreviewed: 0,
    othersLeft: 0,
    timeouts: 0,
    retries: 0,
    seconds: 5,
    guards: 100,
    apiServerMs: 20,
    guardMs: 7,
  };
  const runs = [
    { ...run, version: 'current' },
    { ...run, version: 'current', othersLeft: 4 },
    { ...run, version: 'released', protectedDeleted: 2, unreviewed: 7, timeouts: 9, apiServerMs: 100 },
    { ...run, version: 'released', protectedDeleted: 1, apiServerMs: 100 },
    { ...run, version: 'current', title: 'Next to one', guards: 1, guardMs: 3 },
    { ...run, version: 'released', title: 'Next to one', guards: 1 },
  ] as const;
  const { rows, figures } = reportClaimBursts(runs, 250);
  const saved = resultsSchema.parse(JSON.parse(JSON.stringify({ ...EMPTY, figures })));
  expect(readPassage('pvc-comparison', saved)?.split('\n').slice(2, 4)).toEqual([
    '| A burst | 2.0.0 | 2 | 0 | 0 | 4 | 0 | 5.0 s | 20.0 ms | 7.0 ms |',
    '| | 1.0.0 | 2 | 3 | 7 | 0 | 9 | 5.0 s | 100.0 ms | 7.0 ms |',
  ]);
  expect(rows.slice(0, 3).map(({ met }) => met)).toEqual([true, true, false]);
  expect(rows.slice(-2)).toMatchObject([
    { figure: 20 / 100, met: null },
    { figure: 7 / 3, met: false },
  ]);
});

test.each([
  ['overload', ['overload', 'overload/pvcs']],
  ['overload/pvcs', ['overload/pvcs']],
  ['growth', ['growth']],
  ['one,pvcs', undefined],
])('--only %s selects the parts %j', (only, parts) => {
  expect(parseOptions(['--only', only])?.parts).toEqual(parts);
});

test('the docs list the targets that were missed, also from a saved run with a figure that is not a number', () => {
  const targets = [
    { part: 'one', what: 'Met', figure: 1, target: 'at most 2', met: true },
    { part: 'one', what: 'Too slow', figure: 5.25, target: 'at most 5', met: false },
    { part: 'clients', what: 'All discarded', figure: Number.NaN, target: '0', met: false },
  ];
  const saved = resultsSchema.parse(JSON.parse(JSON.stringify({ ...EMPTY, targets })));
  expect(readPassage('targets', saved)?.split('\n').slice(2)).toEqual([
    '| Too slow | 5.25 | at most 5 |',
    '| All discarded | no valid run | 0 |',
  ]);
});
