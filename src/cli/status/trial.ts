import { parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { parseTrialRecord, type TrialRecord, type TrialTally } from '../../kubernetes/guards/trial-record.ts';
import { getMaxSilenceMs } from '../../status/intervals.ts';
import type { StoredObject } from '../../status/observation.ts';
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
  "A deleted etcd cluster is not in this report, because its record is deleted with its EtcdGuard. Also missing are the admission policies' warnings, locks, and requests while etcd-guard was down (docs/audit-mode.md).";

const NOT_RECORDED =
  'There is no record of this trial, so it is unknown what enforcing would have done. Recording needs etcd-guard and its CRD in version 0.6.0 or newer, and a namespace for which the webhook is called.';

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
  { title: 'COUNT' },
  { title: 'LAST TIME' },
  { title: 'LAST OBJECT', wraps: true },
  { title: 'LAST CALLER', wraps: true },
];

/** Formats the trial of each EtcdGuard that has one, followed by the note. Each text is a block of whole lines. */
export function formatTrials(
  guards: readonly { readonly title: string; readonly item: { readonly trial?: TrialReport } }[],
  width = Infinity,
): readonly string[] {
  const formatParagraph = (text: string): string => `${wrapParagraph(toSingleLine(text), width).join('\n')}\n`;
  const blocks = guards.flatMap(({ title, item: { trial } }) => {
    if (trial === undefined) return [];
    const rows = trial.record === null ? [] : listRows(trial.record);
    const table = rows.length === 0 ? '' : formatTable(COLUMNS, rows, width);
    return formatParagraph(`${title}: ${trial.message}`) + table;
  });
  return blocks.length === 0 ? [] : [...blocks, formatParagraph(NOTE)];
}

function listRows({ wouldDeny = [], wouldTransfer }: TrialRecord): readonly (readonly string[])[] {
  return [
    ...wouldDeny.map((denial) => toRow(`deny (${denial.reason})`, denial.kind, denial)),
    ...(wouldTransfer === undefined ? [] : [toRow('transfer leadership', 'Pod', wouldTransfer)]),
  ];
}

function toRow(action: string, kind: string, { count, lastTime, lastObject, lastCaller }: TrialTally): string[] {
  return [action, `${count}`, formatTime(lastTime), `${kind.toLowerCase()}/${lastObject}`, lastCaller].map(
    toSingleLine,
  );
}
