import type { ConfigOf } from '../options.ts';
import { formatStatusColumns, type DisplayedStatus } from '../../status/cluster-status.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { MODE_NAMES } from '../../status/mode.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { formatDecision } from '../check/dry-run.ts';
import { formatDocument } from '../format-document.ts';
import type { Terminal } from '../streams.ts';
import { formatTable, wrapParagraph, type Column } from '../table.ts';
import type { StatusReport, PodReport, GuardReport, ObjectReport, SkippedCluster } from './report.ts';
import { formatTrials } from './trial.ts';

const POD: Column = { title: 'POD', wraps: true };
const DELETE_NOW: Column = { title: 'DELETE NOW' };
const MEMBER_COLUMNS: readonly Column[] = [POD, { title: 'ROLE' }, { title: 'HEALTH' }, { title: 'LAG' }, DELETE_NOW];
/** Used instead of MEMBER_COLUMNS if the members agree on no member list. MEMBER shows what each pod answered. */
const ANSWER_COLUMNS: readonly Column[] = [POD, { title: 'MEMBER', wraps: true }, DELETE_NOW];
const SKIPPED_COLUMNS: readonly Column[] = [
  { title: 'NOT PROTECTED', wraps: true },
  { title: 'KIND' },
  { title: 'REASON' },
];

/** Formats each guard, followed by one table per kind of add-on object, the skipped clusters, and the trials. */
export function formatStatusTables({ guards, addOnObjects, skipped = [] }: StatusReport, width?: number): string {
  const objectTables = groupByKind(addOnObjects).map(([{ columns }, objects]) => {
    const rows = objects.map(({ title, cells }) => [title, ...Object.values(cells)]);
    return formatTable(columns, rows, width ?? Infinity);
  });
  const skippedTables = skipped.length === 0 ? [] : [formatSkippedClusters(skipped, width)];
  const guardTables = guards.map((entry) => formatGuard(entry, width));
  return [...guardTables, ...objectTables, ...skippedTables, ...formatTrials(guards, width)].join('\n');
}

function formatSkippedClusters(clusters: readonly SkippedCluster[], width = Infinity): string {
  const rows = clusters.map((cluster) => [toObjectKey(cluster), cluster.kind, cluster.reason]);
  const notes = clusters.map((cluster) => formatNote(toObjectKey(cluster), cluster.message, width));
  return `${formatTable(SKIPPED_COLUMNS, rows, width)}\n${notes.join('')}`;
}

/** Formats a guard's summary, pods and notes within the width. */
function formatGuard(report: GuardReport, width = Infinity): string {
  const parts = [
    formatSummary(report, width),
    formatPodTable(report, width),
    report.notes.map((note) => formatNote(report.title, note, width)).join(''),
  ];
  return parts.filter((part) => part !== '').join('\n');
}

/** A reason that doesn't fit goes below the table, so that a watched table keeps its shape when a problem appears. */
function formatSummary({ title, item: { status }, leaderless }: GuardReport, width: number): string {
  const { mode, reason } = status;
  const statusColumns = [...formatStatusColumns(status, leaderless), ...(mode ? [['Mode', mode] as const] : [])];
  const columns = [{ title: 'GUARD', wraps: true }, ...statusColumns.map(([name]) => buildColumn(name))];
  const cells = [title, ...statusColumns.map(([, value]) => value)];
  const table = formatTable(columns, [cells], width);
  if (!reason) return table;
  const wideTable = formatTable([...columns, { title: 'REASON' }], [[...cells, reason]]);
  const fits = wideTable.split('\n').every(({ length }) => length <= width);
  return fits ? wideTable : table + formatNote('REASON', reason, width);
}

/** Builds a summary column. Only the leader column wraps, because pod names can be long. */
function buildColumn(name: string): Column {
  const title = name.toUpperCase();
  const [shortTitle = title] = title.split(' ');
  return { title, shortTitle, wraps: name === 'Leader' };
}

function formatNote(title: string, note: string, width: number): string {
  return wrapParagraph(toSingleLine(`${title}: ${note}`), width)
    .map((line) => `${line}\n`)
    .join('');
}

/** Formats the table of pods. Returns an empty string if there are none. */
function formatPodTable({ item: { pods, status }, memberAnswers }: GuardReport, width: number): string {
  if (pods.length === 0) return '';
  if (memberAnswers !== null) {
    const answerRows = pods.map((entry) => [
      entry.pod,
      toSingleLine(memberAnswers.get(entry.pod) ?? '?'),
      formatDeleteVerdict(entry, status),
    ]);
    return formatTable(ANSWER_COLUMNS, answerRows, width);
  }
  const rows = pods.map((entry) => {
    const member = (status.members ?? []).find(({ pod }) => pod === entry.pod);
    const lag = member?.lag ?? '?';
    return [entry.pod, member?.role ?? '?', member?.health ?? '?', `${lag}`, formatDeleteVerdict(entry, status)];
  });
  return formatTable(MEMBER_COLUMNS, rows, width);
}

/** Returns for example `deny (LeaderProtected)`, which is `would deny` in audit mode, or `?` if it is unknown. */
export function formatDeleteVerdict({ decision, reason }: PodReport, { mode }: DisplayedStatus): string {
  if (decision === null) return '?';
  const verdict = formatDecision({ decision, reason });
  return decision === 'deny' && mode === MODE_NAMES.audit ? `would ${verdict}` : verdict;
}

/** Formats the report in the requested output format. `name` prints only names, like `kubectl get -o name`. */
export function formatStatus(
  report: StatusReport,
  output: ConfigOf<'status'>['output'],
  terminal: Terminal | null = null,
): string {
  if (output === 'table') return formatStatusTables(report, terminal?.size().columns);
  const { guards, addOnObjects, skipped = [] } = report;
  const document = {
    items: guards.map(({ item }) => item),
    ...Object.fromEntries(
      groupByKind(addOnObjects).map(([{ plural }, objects]) => [plural, objects.map(({ item }) => item)]),
    ),
    ...(skipped.length > 0 && { skipped }),
  };
  if (output !== 'name') return formatDocument(document, output);
  return [...guards, ...addOnObjects]
    .map(({ item }) => `${item.kind.toLowerCase()}.etcd-guard.io/${item.metadata.name}\n`)
    .join('');
}

function groupByKind(objects: readonly ObjectReport[]) {
  return [...Map.groupBy(objects, ({ kind }) => kind)];
}
