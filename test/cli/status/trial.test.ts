import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { buildTrialReport, formatTrials } from '../../../src/cli/status/trial.ts';
import { readPage } from '../../harness/docs/pages.ts';

const [START, RENEWED] = ['2027-01-04T09:00:00.123Z', '2027-01-11T09:00:00.456Z'];
const EMPTY = { startTime: START, renewTime: RENEWED };
const TALLY = { count: 2, lastTime: '2027-01-07T14:02:11.789Z', lastObject: 'etcd-0', recentObjects: [] };
const DENIAL = { ...TALLY, kind: 'Pod', reason: 'LeaderProtected', lastCaller: 'alice' };

beforeEach(() => void vi.useFakeTimers({ now: Date.parse(RENEWED) }));
afterEach(() => void vi.useRealTimers());

function format(record: unknown, { isAuditMode = true, guardCount = 1, width = Infinity } = {}): string {
  const object = { metadata: { name: 'etcd' }, status: { lastCheckTime: RENEWED, trial: record } };
  const trial = buildTrialReport(object, { isAuditMode, guardCount });
  return formatTrials([{ title: 'shop/etcd', item: trial === null ? {} : { trial } }], width).join('\n');
}

function part(operation: string, count: number, callers: readonly string[], fields: object = {}) {
  return { operation, count, callers, lastTime: TALLY.lastTime, lastObject: 'etcd-0', ...fields };
}

/** Formats a record with one denial, and returns the cells from REQUEST on, and the lines of the legend. */
function formatDenial(fields: object) {
  const [report = '', legend = ''] = format({ ...EMPTY, wouldDeny: [{ ...DENIAL, ...fields }] }).split('\n\n');
  const rows = report.split('\n').slice(2);
  return { rows: rows.map((row) => row.split(/ {2,}/).slice(1)), legend: legend.split('\n') };
}

test('the report is as docs/install/audit-mode.md shows it, and its note says what is missing', () => {
  const deletion = part('Deletion', 1, ['system:serviceaccount:shop:cleanup'], { lastTime: '2027-01-05T02:00:07Z' });
  const operations = [deletion, part('Eviction', 2, ['alice', 'bob'], { lastObject: 'etcd-1' })];
  const last = { lastTime: '2027-01-08T03:15:40Z', lastObject: 'etcd-2' };
  const wouldTransfer = {
    ...TALLY,
    ...last,
    count: 1,
    lastCaller: 'bob',
    operations: [part('Eviction', 1, ['bob'], last)],
  };
  const wouldDeny = [{ ...DENIAL, reason: 'QuorumAtRisk', count: 3, operations }];
  const [report, , note] = format({ ...EMPTY, wouldDeny, wouldTransfer }).split('\n\n');
  expect(readPage('docs/install/audit-mode.md')).toContain(`text\n${report}\n\`\`\``);
  expect(note).toContain('A deleted etcd cluster is not in this report');
  expect(note).toContain("If the API server can't reach the webhook, nothing is recorded");
});

test.each([
  ['an eviction', [part('Eviction', 2, ['alice'])], ['A drain retries']],
  ['a deletion', [part('Deletion', 2, ['alice'])], ['The StatefulSet controller retries']],
  ['an update', [part('Update', 2, ['alice'])], ['usually fails']],
  ['a record without operations', undefined, ['without its operation']],
  ['a row without a count', [part('Update', 2, ['alice']), part('Deletion', 0, ['bob'])], ['fails', 'COUNT is 0']],
])('the legend explains %s, and nothing else', (_, operations, texts) => {
  expect(formatDenial({ operations }).legend).toEqual(texts.map((text) => expect.stringContaining(text)));
});

const [EARLIER, LAST] = ['2027-01-05T00:00:00Z', '2027-01-07T14:02:11Z'];

test.each([
  ['has no parts', undefined, [['unknown', '2', LAST, 'pod/etcd-0', 'alice']]],
  ['has parts that exceed it', [part('Eviction', 3, ['bob'])], [['unknown', '2', LAST, 'pod/etcd-0', 'alice']]],
  [
    'has a total above its parts',
    [part('Eviction', 1, ['bob'], { lastTime: EARLIER })],
    [
      ['eviction', '1', EARLIER, 'pod/etcd-0', 'bob'],
      ['unknown', '1', LAST, 'pod/etcd-0', 'alice'],
    ],
  ],
  [
    'has a total above its parts because of an earlier request',
    [part('Eviction', 1, ['alice'])],
    [
      ['eviction', '1', LAST, 'pod/etcd-0', 'alice'],
      ['unknown', '1', '-', '-', '-'],
    ],
  ],
  [
    'has a retry that only its total recorded',
    [part('Eviction', 2, ['alice'], { lastTime: EARLIER })],
    [['eviction', '2', EARLIER, 'pod/etcd-0', 'alice']],
  ],
])('the rows add up to a total that %s', (_, operations, rows) => {
  expect(formatDenial({ operations }).rows).toEqual(rows);
});

const listCallers = (callers: readonly string[], fields?: object) =>
  formatDenial({ operations: [part('Deletion', 2, callers, fields)] }).rows[0]?.at(-1);

test("a caller's name can't pass for several callers, or for the mark that there were more", () => {
  expect(listCallers(['alice', 'bob@example.com'], { hasMoreCallers: true })).toBe('alice, bob@example.com, and more');
  expect(listCallers(['alice, bob', 'and more', '', '-'])).toBe('"alice, bob", "and more", "", "-"');
});

test('an empty record says since when, or from when to when', () => {
  const nothing = 'no would-be denials and no would-be leadership transfers';
  expect(format(EMPTY)).toContain(`${nothing} since 2027-01-04T09:00:00Z.\n`);
  expect(format({ ...EMPTY, endTime: RENEWED }, { isAuditMode: false })).toContain(
    `${nothing} from 2027-01-04T09:00:00Z to 2027-01-11T09:00:00Z.\n`,
  );
});

test('the report names each time that was not recorded', () => {
  vi.advanceTimersByTime(240_000);
  const gaps = [{ startTime: '2027-01-05T00:00:00Z', endTime: '2027-01-06T00:00:00Z' }];
  expect(format({ ...EMPTY, gaps })).toContain(
    'to 2027-01-11T09:00:00Z. Requests may be missing from 2027-01-05T00:00:00Z to 2027-01-06T00:00:00Z, and since 2027-01-11T09:00:00Z',
  );
  expect(format(EMPTY, { guardCount: 1_000 })).not.toContain('may be missing');
});

test.each([
  ['absent', undefined],
  ['invalid', { ...EMPTY, wouldDeny: 'many' }],
  ['of an earlier trial', { ...EMPTY, endTime: RENEWED }],
])('a record that is %s is not reported as an empty one', (_, record) => {
  expect(format(record)).toContain('There is no record of this trial');
  expect(format(record)).not.toContain('would-be');
});

test('an installation that has always enforced has no report', () => {
  expect(format(undefined, { isAuditMode: false })).toBe('');
});

test('stored texts are printed without control characters, and within the width', () => {
  const text = `\u001B[2J${'x'.repeat(200)}`;
  const operations = [part(text, 1, [text, `a${text}`], { lastObject: text, lastTime: START })];
  const denial = { ...DENIAL, kind: text, reason: text, lastObject: text, lastCaller: text, operations };
  expect(format({ ...EMPTY, wouldDeny: [denial] }, { width: 60 })).toMatch(/^([ -~]{0,60}\n)+$/);
});
