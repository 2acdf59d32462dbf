import { expect, test } from 'vitest';
import { PAGES, updatePage } from '../../bench/docs/pages.ts';
import { buildPassages } from '../../bench/docs/passages.ts';
import { resultsSchema, type Results } from '../../bench/docs/results.ts';
import { parseOptions } from '../../bench/options.ts';
import { collectResults } from '../../bench/report.ts';
import { none, type PartResult } from '../../bench/result.ts';
import type { Deletions, Evictions } from '../../bench/secured/bursts.ts';
import { reportSecured, type SecuredResult } from '../../bench/secured/report.ts';
import { readPage } from '../harness/docs/pages.ts';

const BURST = { timeouts: 0, retries: 5, falseDenials: 0, longestAnswerMs: 3_000 };
const EVICTIONS: Evictions = { ...BURST, requests: 70, evicted: 70, failedProbes: 0, seconds: 20, processorMs: 5_000 };
const DELETIONS: Deletions = { ...BURST, requests: 90, allowed: 30, harmedClusters: 0, withoutVerdict: 0, seconds: 10 };
const GOOD: SecuredResult = {
  millicores: 200,
  reviews: [buildTurn(20, 60)],
  restMillicores: { metrics: { guard: 50, etcd: 300 }, grpc: { guard: 100, etcd: 60 } },
  evictions: { metrics: EVICTIONS, grpc: { ...EVICTIONS, seconds: 40 } },
  deletions: { metrics: DELETIONS, grpc: DELETIONS },
};
const OTHER_MISS: PartResult = {
  rows: [none({ what: 'Another miss', measured: '', against: '', figure: 1 })],
  tables: [],
  data: null,
};

/** Over gRPC, the leader takes 10 ms and a follower 30 ms. */
function buildTurn(leaderMs: number, followerMs: number): SecuredResult['reviews'][number] {
  const [byMetrics, overGrpc] = [
    { guardMs: 4, etcdMs: 9 },
    { guardMs: 6, etcdMs: 2 },
  ];
  return {
    metrics: { leader: { ...byMetrics, ms: leaderMs }, follower: { ...byMetrics, ms: followerMs } },
    grpc: { leader: { ...overGrpc, ms: 10 }, follower: { ...overGrpc, ms: 30 } },
  };
}

function listMisses(changes: Partial<SecuredResult>): readonly string[] {
  return reportSecured({ ...GOOD, ...changes }).rows.flatMap(({ what, met }) => (met === false ? what : []));
}

/** Returns the saved results of a run with `--only`, in which each other part has missed a target. */
function saveRun(only: string, changes: Partial<SecuredResult> = {}): Results {
  const options = parseOptions(['--only', only]);
  if (options === null) throw new Error(`no parts ${only}`);
  const secured = reportSecured({ ...GOOD, ...changes });
  const results = new Map(options.parts.map((part) => [part, part === 'secured' ? secured : OTHER_MISS]));
  const machine = { cpus: 2, model: 'Test CPU', nodeVersion: '24.0.0', etcdVersion: '3.4.23' };
  const collected = collectResults({ options, machine, placement: '', limits: '', results });
  return resultsSchema.parse(JSON.parse(JSON.stringify(collected)));
}

function removeSecuredPassages(page: string): string {
  return page.replaceAll(/^<!-- bench: secured[\w-]* -->\n\n(?:.+\n)+/gm, '');
}

test('a review by metrics misses its target if its median is more than twice that over gRPC', () => {
  expect(listMisses({ reviews: [buildTurn(20, 60), buildTurn(900, 900), buildTurn(19, 59)] })).toEqual([]);
  expect(listMisses({ reviews: [buildTurn(20.1, 60)] })).toEqual([expect.stringContaining('the leader')]);
  expect(listMisses({ reviews: [buildTurn(20, 60.1)] })).toEqual([expect.stringContaining('a follower')]);
});

test.each([{ timeouts: 1 }, { evicted: 69 }, { falseDenials: 1 }, { failedProbes: 1 }])(
  'evictions with %j miss a target, unless they are the baseline',
  (outcome) => {
    const bad = { ...EVICTIONS, ...outcome };
    expect(listMisses({ evictions: { metrics: bad, grpc: EVICTIONS } })).toHaveLength(1);
    expect(listMisses({ evictions: { metrics: EVICTIONS, grpc: bad } })).toEqual([]);
  },
);

test.each([{ timeouts: 1 }, { harmedClusters: 1 }, { withoutVerdict: 1 }, { falseDenials: 1 }])(
  'deletions with %j miss a target, unless they are the baseline',
  (outcome) => {
    const bad = { ...DELETIONS, ...outcome };
    expect(listMisses({ deletions: { metrics: bad, grpc: DELETIONS } })).toHaveLength(1);
    expect(listMisses({ deletions: { metrics: DELETIONS, grpc: bad } })).toEqual([]);
  },
);

test('the docs show each figure by metrics beside that over gRPC', () => {
  const deletions = { metrics: { ...DELETIONS, timeouts: 3, harmedClusters: 1 }, grpc: DELETIONS };
  const passages = buildPassages(saveRun('secured', { deletions }));
  expect(passages.get('secured')?.split('\n').slice(2)).toEqual([
    '| Delete the leader (denied) | 20.0 ms | 10.0 ms | 2.0 |',
    '| Delete a follower (allowed) | 60.0 ms | 30.0 ms | 2.0 |',
    "| etcd-guard's CPU at rest with 70 etcd clusters | 50m | 100m | 0.5 |",
    "| etcd's CPU at rest with 70 etcd clusters, for all members together | 300m | 60m | 5.0 |",
    '| Time for 70 simultaneous evictions, at 200m of CPU | 20.0 s | 40.0 s | 0.5 |',
    '| Timeouts during those evictions | 0 | 0 | |',
    '| Time for 90 simultaneous deletions, at 200m of CPU | 10.0 s | 10.0 s | 1.0 |',
    '| Timeouts during those deletions | 3 | 0 | |',
    '| etcd clusters that lost their quorum to those deletions | 1 | 0 | |',
  ]);
  expect(passages.get('secured-reviews')?.split('\n').slice(2, 4)).toEqual([
    '| Delete the leader (denied) | by metrics | 4.0 ms | 9.0 ms |',
    '| | over gRPC | 6.0 ms | 2.0 ms |',
  ]);
});

test('a run of this part alone changes only its own passages, and names its command and hardware', () => {
  const pages = PAGES.map((page) => readPage(page)).join('');
  const updated = updatePage(pages, saveRun('secured'));
  expect(removeSecuredPassages(updated)).toBe(removeSecuredPassages(pages));
  expect(updated).toMatch(/a separate run of `npm run bench -- --only secured` .* 2 CPUs \(Test CPU\)/);
});

test("a run of another part leaves this part's passages as they are", () => {
  expect([...buildPassages(saveRun('crowd')).keys()]).toEqual(['machine', 'targets', 'crowd']);
});

test('in a run with other parts, each missed target is listed once', () => {
  const passages = buildPassages(saveRun('secured,crowd', { reviews: [buildTurn(20, 75)] }));
  expect(passages.get('targets')?.split('\n').slice(2)).toEqual(['| Another miss | 1 | 0 |']);
  expect(passages.get('secured-targets')?.split('\n').slice(2)).toEqual([
    '| DELETE of a follower (allowed) by metrics, relative to gRPC | 2.50 | at most 2 |',
  ]);
  expect(passages.get('secured-machine')).toContain('one run of `npm run bench -- --only secured,crowd`');
});
