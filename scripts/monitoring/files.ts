import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatFile } from '../format.ts';
import { buildDashboard } from './dashboard.ts';
import { readAlerts, prometheusRule } from './rules.ts';
import { renderAlertsTable, replaceBetween, renderLabelsTable, renderMetricsTable } from './tables.ts';

const MONITORING = 'deploy/webhook/components/monitoring';

/** The source of both forms of the alerts. */
export const RULES = `${MONITORING}/etcd-guard.rules.yml`;

/** Generates files from the metrics and the alerts. Returns the content of each file by its path. */
export async function generateFiles(root: string): Promise<ReadonlyMap<string, string>> {
  const alerts = await readAlerts(join(root, RULES));
  const docs = await readFile(join(root, 'docs/operate/metrics.md'), 'utf8');
  const tables: readonly (readonly [string, string])[] = [
    ['metrics', renderMetricsTable()],
    ['labels', renderLabelsTable()],
    ['alerts', renderAlertsTable(alerts)],
  ];
  const files = [
    ['docs/operate/metrics.md', tables.reduce((text, [name, table]) => replaceBetween(text, name, table), docs)],
    await formatFile(`${MONITORING}/prometheus-rule.yaml`, prometheusRule(alerts)),
    await formatFile('deploy/webhook/components/dashboard/etcd-guard.json', buildDashboard()),
  ] as const;
  return new Map(files);
}
