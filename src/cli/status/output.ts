import type { ConfigOf } from '../options.ts';
import { figuresOf } from '../../status/cluster-status.ts';
import { oneLine } from '../../text/plain.ts';
import { verdictWords } from '../check/dry-run.ts';
import { printedDocument } from '../printed-document.ts';
import type { Terminal } from '../streams.ts';
import { table, wrap, type Column } from '../table.ts';
import type { AllShown, ShownPod, Shown, ShownObject } from './shown.ts';

const POD: Column = { title: 'POD', wraps: true };
const DELETE_NOW: Column = { title: 'DELETE NOW' };
const MEMBER_COLUMNS: readonly Column[] = [
  POD,
  { title: 'ROLE' },
  { title: 'HEALTH' },
  { title: 'LAG' },
  DELETE_NOW,
];
const SAID_COLUMNS: readonly Column[] = [POD, { title: 'MEMBER', wraps: true }, DELETE_NOW];

/** Formats each guard, followed by one table per kind of add-on object. */
export function allTables({ guards, others }: AllShown, width?: number): string {
  const last = byKind(others).map(([{ columns }, all]) => {
    const rows = all.map(({ title, facts }) => [title, ...Object.values(facts)]);
    return table(columns, rows, width ?? Infinity);
  });
  return [...guards.map((one) => tables(one, width)), ...last].join('\n');
}

/** Formats a guard's summary, pods and notes within the width. */
function tables(shown: Shown, width = Infinity): string {
  const { title, item, leaderless } = shown;
  const figures = figuresOf(item.status, leaderless);
  const columns = [{ title: 'GUARD', wraps: true }, ...figures.map(([name]) => columnOf(name))];
  const parts = [
    table(columns, [[title, ...figures.map(([, figure]) => figure)]], width),
    podTable(shown, width),
    shown.notes.map((note) => noteOn(title, note, width)).join(''),
  ];
  return parts.filter((part) => part !== '').join('\n');
}

/** Builds a summary column. Only the leader column wraps, because pod names can be long. */
function columnOf(name: string): Column {
  const title = name.toUpperCase();
  const [short = title] = title.split(' ');
  return { title, short, wraps: name === 'Leader' };
}

function noteOn(title: string, note: string, width: number): string {
  return wrap(oneLine(`${title}: ${note}`), width)
    .map((line) => `${line}\n`)
    .join('');
}

/** Formats the table of pods. Returns an empty string if there are none. */
function podTable({ item: { pods, status }, said }: Shown, width: number): string {
  if (pods.length === 0) return '';
  if (said !== null) {
    const heard = pods.map((one) => [one.pod, oneLine(said.get(one.pod) ?? '?'), deleteNow(one)]);
    return table(SAID_COLUMNS, heard, width);
  }
  const rows = pods.map((one) => {
    const member = (status.members ?? []).find(({ pod }) => pod === one.pod);
    const lag = member?.lag ?? '?';
    return [one.pod, member?.role ?? '?', member?.health ?? '?', `${lag}`, deleteNow(one)];
  });
  return table(MEMBER_COLUMNS, rows, width);
}

/** Returns for example `deny (LeaderProtected)`, or `?` if the verdict is unknown. */
export function deleteNow({ decision, reason }: ShownPod): string {
  return decision === null ? '?' : verdictWords({ decision, reason });
}

/** Formats the report in the requested output format. `name` prints names as kubectl does. */
export function printed(
  all: AllShown,
  output: ConfigOf<'status'>['output'],
  terminal: Terminal | null = null,
): string {
  if (output === 'table') return allTables(all, terminal?.size().columns);
  const { guards, others } = all;
  const document = {
    items: guards.map(({ item }) => item),
    ...Object.fromEntries(
      byKind(others).map(([{ plural }, same]) => [plural, same.map(({ item }) => item)]),
    ),
  };
  if (output !== 'name') return printedDocument(document, output);
  return [...guards, ...others]
    .map(({ item }) => `${item.kind.toLowerCase()}.etcd-guard.io/${item.metadata.name}\n`)
    .join('');
}

function byKind(objects: readonly ShownObject[]) {
  return [...Map.groupBy(objects, ({ kind }) => kind)];
}
