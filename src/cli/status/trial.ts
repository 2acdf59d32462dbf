import { parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { parseTrialRecord, type OperationTally, type TrialRecord } from '../../kubernetes/guards/trial-record.ts';
import { getMaxSilenceMs } from '../../status/intervals.ts';
import type { StoredObject } from '../../status/observation.ts';
import { listOperations, UNKNOWN_OPERATION } from '../../status/trial/operations.ts';
import { isInterrupted } from '../../status/trial/period.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { formatTable, wrapParagraph, type Column } from '../table.ts';

/** `trial` of an item in `-o json`. */
export interface TrialReport {
  readonly state: 'Recording' | 'Interrupted' | 'Ended' | 'NotRecorded';
  /** The result, and the time that it covers. */
  readonly message: string;
  /** What no record has. */
  readonly note: string;
  /** The EtcdGuard's `status.trial`. Null if the state is NotRecorded. */
  readonly record: TrialRecord | null;
}

const NOTE =
  "A deleted etcd cluster is not in this report, because its record is deleted with its EtcdGuard. Also missing are the admission policies' warnings, locks, and requests while etcd-guard was down. If the API server can't reach the webhook, nothing is recorded and this report shows no interruption. So test the webhook with a dry run before you enforce (docs/install/audit-mode.md#switch-to-enforcing).";

const NOT_RECORDED =
  'There is no record of this trial, so it is unknown what enforcing would have done. Recording needs a running etcd-guard with its current CRD, and a namespace for which the webhook is called.';

interface ReportContext {
  readonly isAuditMode: boolean;
  /** The more EtcdGuards there are, the less often their records are renewed. */
  readonly guardCount: number;
}

/** Returns the report on an EtcdGuard's trial, or null if it is not in audit mode and has no record. */
export function buildTrialReport(object: StoredObject, { isAuditMode, guardCount }: ReportContext): TrialReport | null {
  const record = parseTrialRecord(object);
  // In audit mode, a record that has ended is of an earlier trial.
  if (record === null || (isAuditMode && record.endTime !== undefined)) {
    return isAuditMode ? { state: 'NotRecorded', message: NOT_RECORDED, note: NOTE, record: null } : null;
  }
  const { lastCheckTime } = parseGuardStatus(object);
  const continuity = { nowMs: Date.now(), lastCheckTime, maxSilenceMs: getMaxSilenceMs(guardCount) };
  const openState = isInterrupted(record, continuity) ? 'Interrupted' : 'Recording';
  const state = record.endTime === undefined ? openState : 'Ended';
  return { state, message: describeRecord(record, state), note: NOTE, record };
}

function describeRecord(record: TrialRecord, state: TrialReport['state']): string {
  const { startTime, renewTime, endTime = renewTime, gaps = [], wouldDeny = [], wouldTransfer } = record;
  const denialCount = wouldDeny.reduce((sum, { count }) => sum + count, 0);
  const denials = formatCount(denialCount, 'would-be denial');
  const transfers = formatCount(wouldTransfer?.count ?? 0, 'would-be leadership transfer');
  const result =
    state === 'Recording'
      ? `The trial has recorded ${denials} and ${transfers} since ${formatTime(startTime)}.`
      : `The trial recorded ${denials} and ${transfers} ${formatPeriod({ startTime, endTime })}.`;
  const missing = [...gaps.map(formatPeriod), ...(state === 'Interrupted' ? [`since ${formatTime(renewTime)}`] : [])];
  if (missing.length === 0) return result;
  return `${result} Requests may be missing ${missing.join(', and ')}, because recording was interrupted.`;
}

function formatCount(count: number, noun: string): string {
  return `${count === 0 ? 'no' : count} ${noun}${count === 1 ? '' : 's'}`;
}

function formatPeriod({ startTime, endTime }: { readonly startTime: string; readonly endTime: string }): string {
  return `from ${formatTime(startTime)} to ${formatTime(endTime)}`;
}

function formatTime(time: string): string {
  return time.replace(/\.\d+/, '');
}

const COLUMNS: readonly Column[] = [
  { title: 'ENFORCING WOULD' },
  { title: 'REQUEST' },
  { title: 'COUNT' },
  { title: 'LAST TIME' },
  { title: 'LAST OBJECT', wraps: true },
  { title: 'CALLERS', wraps: true },
];

interface Row extends OperationTally {
  readonly kind: string;
  /** Null for a leadership transfer. */
  readonly reason: string | null;
}

/** Each sentence is printed if it applies to a row. */
const LEGEND: readonly { readonly appliesTo: (row: Row) => boolean; readonly text: string }[] = [
  {
    appliesTo: ({ reason, operation }) => reason !== null && operation === 'Eviction',
    text: 'A drain retries a denied eviction, so it would have waited. Some tools, such as the descheduler, give up.',
  },
  {
    appliesTo: ({ reason, operation }) => reason !== null && (operation === 'Deletion' || operation === 'Update'),
    text: 'A denied deletion or update usually fails its command or job. The StatefulSet controller retries, so its requests need no action.',
  },
  {
    appliesTo: ({ operation }) => operation === UNKNOWN_OPERATION,
    text: 'An unknown request was recorded without its operation, and callers may be missing from its row.',
  },
  {
    appliesTo: ({ count }) => count === 0,
    text: 'COUNT is 0 if all requests of the row were retries of a request that another row has counted.',
  },
];

/** Formats the trial of each EtcdGuard that has one, followed by the notes. Each text is a block of whole lines. */
export function formatTrials(
  guards: readonly { readonly title: string; readonly item: { readonly trial?: TrialReport } }[],
  width = Infinity,
): readonly string[] {
  const formatParagraph = (text: string): string => `${wrapParagraph(toSingleLine(text), width).join('\n')}\n`;
  const trials = guards.flatMap(({ title, item: { trial } }) => {
    if (trial === undefined) return [];
    return { heading: `${title}: ${trial.message}`, rows: trial.record === null ? [] : listRows(trial.record) };
  });
  if (trials.length === 0) return [];
  const blocks = trials.map(({ heading, rows }) => {
    return formatParagraph(heading) + (rows.length === 0 ? '' : formatTable(COLUMNS, rows.map(formatCells), width));
  });
  const legend = LEGEND.filter(({ appliesTo }) => trials.some(({ rows }) => rows.some(appliesTo)));
  const legendBlocks = legend.length === 0 ? [] : [legend.map(({ text }) => formatParagraph(text)).join('')];
  return [...blocks, ...legendBlocks, formatParagraph(NOTE)];
}

function listRows({ wouldDeny = [], wouldTransfer }: TrialRecord): readonly Row[] {
  const transfers = wouldTransfer === undefined ? [] : [{ ...wouldTransfer, kind: 'Pod', reason: null }];
  return [...wouldDeny, ...transfers].flatMap((tally) =>
    listOperations(tally).map((part) => ({ ...part, kind: tally.kind, reason: tally.reason })),
  );
}

function formatCells(row: Row): string[] {
  const { kind, reason, operation, count, lastTime, lastObject, callers, hasMoreCallers } = row;
  return [
    reason === null ? 'transfer leadership' : `deny (${reason})`,
    operation.toLowerCase(),
    `${count}`,
    lastTime === undefined ? '-' : formatTime(lastTime),
    lastObject === undefined ? '-' : `${kind.toLowerCase()}/${lastObject}`,
    [...callers.map(formatCaller), ...(hasMoreCallers === true ? ['and more'] : [])].join(', ') || '-',
  ].map(toSingleLine);
}

/** Quotes a name that could be read as several callers, or as none. */
function formatCaller(name: string): string {
  return /^\w[^\s,"]*$/.test(name) ? name : JSON.stringify(toSingleLine(name));
}
