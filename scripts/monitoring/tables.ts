import { ADD_ONS } from '../../src/addons/registry.ts';
import { loadHooks } from '../../src/cli/hooks.ts';
import { METRICS, type MetricDescription } from '../../src/telemetry/metric-definitions.ts';
import type { Alert } from './rules.ts';

/** Replaces the text between the markers of this name. Throws if they are missing. */
export function replaceBetween(text: string, name: string, content: string): string {
  const [begin, end] = [`<!-- begin ${name} -->`, `<!-- end ${name} -->`];
  const [from, to] = [text.indexOf(begin), text.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`there is no ${begin} … ${end}`);
  return `${text.slice(0, from)}${begin}\n\n${content}\n\n${text.slice(to)}`;
}

/** A row for each metric of the guard's own, in a table for each kind of replica that exports it. */
export function renderMetricsTable(): string {
  const tables = [...new Set(ALL_METRICS.map(({ exportedBy }) => exportedBy))].map((replica) => {
    const rows = ALL_METRICS.filter(({ exportedBy }) => exportedBy === replica).map(
      ({ name, type, labels, summary, absent = '' }) => [
        `\`${name}\``,
        type,
        Object.keys(labels).join(', '),
        `${summary} ${absent}`.trim(),
      ],
    );
    return `### From ${replica ?? 'every replica'}\n\n${renderTable(['metric', 'type', 'labels', 'what'], rows)}`;
  });
  return tables.join('\n\n');
}

/** A row for each label, or for each set of values that a label has with different metrics. */
export function renderLabelsTable(): string {
  const users = new Map<string, string[]>();
  for (const { name, labels } of ALL_METRICS) {
    for (const [label, values] of Object.entries(labels)) {
      const row = [`\`${label}\``, formatValues(values)].join('\u0000');
      users.set(row, [...(users.get(row) ?? []), `\`${name}\``]);
    }
  }
  const rows = [...users].map(([row, names]) => [...row.split('\u0000'), names.join(', ')]);
  return renderTable(['label', 'values', 'of'], rows.toSorted(compareText));
}

/** A row for each alert. */
export function renderAlertsTable(alerts: readonly Alert[]): string {
  const rows = alerts.map(({ alert, labels, annotations, for: holds = '' }) => [
    `[${alert}](runbooks/${alert}.md)`,
    labels.severity,
    holds,
    annotations.summary.replaceAll(/\{\{ (?:\$labels\.)?(.+?) \}\}/g, (_all, inner: string) =>
      inner.includes('$value') ? '*N*' : `*${inner.toUpperCase()}*`,
    ),
  ]);
  return renderTable(['alert', 'severity', 'after', 'says'], rows);
}

/** What the guard and its add-ons count. */
export const ALL_METRICS = [METRICS, ...(await loadHooks(ADD_ONS, 'metricDescriptions'))].flatMap((described) =>
  Object.values<MetricDescription>(described),
);

function formatValues(values: readonly string[] | string): string {
  if (typeof values === 'string') return values;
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
