import { ADD_ONS } from '../../src/registry.ts';
import { loadHooks } from '../../src/cli/hooks.ts';
import { METRICS, type MetricDescription } from '../../src/telemetry/metric-definitions.ts';
import { formatDelay } from './delay.ts';
import type { Alert } from './rules.ts';

/** Replaces the text between the markers of this name. Throws if they are missing. */
export function replaceBetween(text: string, name: string, content: string): string {
  const [begin, end] = [`<!-- begin ${name} -->`, `<!-- end ${name} -->`];
  const [from, to] = [text.indexOf(begin), text.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`there is no ${begin} … ${end}`);
  return `${text.slice(0, from)}${begin}\n\n${content}\n\n${text.slice(to)}`;
}

/** The page says this once, for all metrics of an etcd cluster. */
const UNTIL_CHECKED = /^Absent until the cluster has been checked\. ?|, and until the cluster has been checked/;

/** A longer list of reasons is replaced by a link to the page that explains them. */
const MAX_LISTED_REASONS = 10;

/** A row for each metric of the guard's own, in a table for each kind of replica that exports it. */
export function renderMetricsTable(): string {
  const tables = [...new Set(ALL_METRICS.map(({ exportedBy }) => exportedBy))].map((replica) => {
    const rows = ALL_METRICS.filter(({ exportedBy }) => exportedBy === replica).map(
      ({ name, type, labels, summary, absent = '' }) => [
        `\`${name}\``,
        type,
        Object.keys(labels).join(', '),
        `${summary} ${absent.replace(UNTIL_CHECKED, '')}`.trim(),
      ],
    );
    return `### From ${replica ?? 'every replica'}\n\n${renderTable(['metric', 'type', 'labels', 'what'], rows)}`;
  });
  return tables.join('\n\n');
}

/** A row for each fixed set of values that a label has. */
export function renderLabelsTable(): string {
  const users = new Map<string, string[]>();
  for (const { name, labels } of ALL_METRICS) {
    for (const [label, values] of Object.entries(labels)) {
      if (typeof values === 'string') continue;
      const row = [`\`${label}\``, formatValues(label, values)].join('\u0000');
      users.set(row, [...(users.get(row) ?? []), `\`${name}\``]);
    }
  }
  const rows = [...users].map(([row, names]) => [...row.split('\u0000'), names.join(', ')]);
  return renderTable(['label', 'values', 'of'], rows.toSorted(compareText));
}

/** A row for each alert. */
export function renderAlertsTable(alerts: readonly Alert[]): string {
  const rows = alerts.map((rule) => [
    `[${rule.alert}](../runbooks/${rule.alert}.md)`,
    rule.labels.severity,
    formatDelay(rule),
  ]);
  return renderTable(['alert', 'severity', 'after'], rows);
}

/** What the guard and its add-ons count. */
export const ALL_METRICS = [METRICS, ...(await loadHooks(ADD_ONS, 'metricDescriptions'))].flatMap((described) =>
  Object.values<MetricDescription>(described),
);

function formatValues(label: string, values: readonly string[]): string {
  if (label === 'reason' && values.length > MAX_LISTED_REASONS)
    return 'the [reason](../reference/reasons.md) of the answer';
  return values.map((value) => (value === '' ? 'empty' : `\`${value}\``)).join(', ');
}

function compareText(a: readonly string[], b: readonly string[]): number {
  return a.join().localeCompare(b.join(), 'en');
}

/** A table in Markdown. */
export function renderTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [renderLine(head), `|${'---|'.repeat(head.length)}`, ...rows.map(renderLine)].join('\n');
}

function renderLine(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}
