import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { buildTrialReport, formatTrials } from '../../../src/cli/status/trial.ts';
import { readPage } from '../../harness/docs/installation-pages.ts';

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

test('the report is as docs/audit-mode.md shows it, and says that deleted clusters are missing', () => {
  const wouldTransfer = {
    ...TALLY,
    count: 1,
    lastTime: '2027-01-08T03:15:40Z',
    lastObject: 'etcd-2',
    lastCaller: 'bob',
  };
  const [report, note] = format({ ...EMPTY, wouldDeny: [DENIAL], wouldTransfer }).split('\n\n');
  expect(readPage('docs/audit-mode.md')).toContain(`text\n${report}\n\`\`\``);
  expect(note).toContain('A deleted etcd cluster is not in this report');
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
  const denial = { ...DENIAL, kind: text, reason: text, lastObject: text, lastCaller: text };
  expect(format({ ...EMPTY, wouldDeny: [denial] }, { width: 60 })).toMatch(/^([ -~]{0,60}\n)+$/);
});
