import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { buildDashboard, listQueries } from '../../scripts/monitoring/dashboard.ts';
import { generateFiles, RULES } from '../../scripts/monitoring/files.ts';
import { readAlerts, type Alert } from '../../scripts/monitoring/rules.ts';
import { ALL_METRICS, renderAlertsTable } from '../../scripts/monitoring/tables.ts';
import type { MetricDescription } from '../../src/telemetry/metric-definitions.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { readKustomization, parseObjects, readOwnObjects, ROOT } from './manifests.ts';
import { parseExpression, type Selector } from './promql.ts';

const readText = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

const alerts = await readAlerts(join(ROOT, RULES));
const names = alerts.map(({ alert }) => alert);

/** Labels that every scraped series gets. */
const TARGET = ['job', 'instance'];

/** Tells Kubernetes clusters apart where one ruler evaluates the rules for several. */
const CLUSTER = 'cluster';

type Labels = MetricDescription['labels'];

/** The known metrics by sample name: etcd-guard's, those that Prometheus adds, and one of the API server. */
const known: ReadonlyMap<string, Labels> = new Map<string, Labels>([
  ['up', {}],
  ['apiserver_admission_webhook_fail_open_count', { name: 'the webhook' }],
  ...(await listDefaultMetrics()).map((name) => [name, {}] as const),
  ...ALL_METRICS.flatMap(({ name, type, labels }) =>
    type === 'histogram'
      ? ([
          [`${name}_bucket`, { ...labels, le: 'upper bound in seconds' }],
          [`${name}_sum`, labels],
          [`${name}_count`, labels],
        ] as const)
      : ([[name, labels]] as const),
  ),
]);

/** Node's own, which have no labels of which we make use. */
async function listDefaultMetrics(): Promise<readonly string[]> {
  const { body } = await new Metrics('1.2.3').renderExposition('');
  return [...body.matchAll(/^# TYPE ((?:process|nodejs)_\w+)/gm)].map(([, name = '']) => name);
}

/** What an expression refers to that is not there, in words. */
function findFaults(expression: string): readonly string[] {
  const { selectors, groupings } = parseExpression(expression);
  const labels = selectors.flatMap(({ metric }) => Object.keys(known.get(metric) ?? {}));
  const there = new Set([...TARGET, CLUSTER, ...labels]);
  return [
    ...selectors.flatMap(findFaultsOfSelector),
    ...groupings.filter((one) => !there.has(one)).map((one) => `no label ${one}`),
  ];
}

function findFaultsOfSelector({ metric, matchers }: Selector): readonly string[] {
  const labels = known.get(metric);
  if (labels === undefined) return [`no metric ${metric}`];
  return matchers
    .filter(({ label }) => !TARGET.includes(label))
    .flatMap(({ label, op, value }) => {
      const values = labels[label];
      if (values === undefined) return [`${metric} has no ${label}`];
      const wrong = typeof values !== 'string' && !op.includes('~') && !values.includes(value);
      return wrong ? [`${metric} has no ${label} ${value}`] : [];
    });
}

describe('the check of PromQL expressions', () => {
  test.each([
    ['sum(etcdguard_denials_total)', []],
    ['sum by (le) (rate(etcdguard_admission_duration_seconds_bucket[5m]))', []],
    ['etcdguard_denials', ['no metric etcdguard_denials']],
    ['etcdguard_ready{guard="a"}', ['etcdguard_ready has no guard']],
    ['etcdguard_denials_total{reason="Spared"}', ['etcdguard_denials_total has no reason Spared']],
    ['sum by (cluster) (etcdguard_ready)', []],
    ['sum by (guard) (etcdguard_ready)', ['no label guard']],
  ])('%s: %j', (expression, faults) => {
    expect(findFaults(expression)).toEqual(faults);
  });

  test('finds the labels of each aggregation and join', () => {
    const { keys } = parseExpression('sum(max by (a, b) (up)) and on (c) min(up) by (d)');
    expect(keys).toEqual([[], ['a', 'b'], ['c'], ['d']]);
  });

  test('rejects text that is not PromQL', () => {
    expect(() => findFaults('sum(')).toThrow('no PromQL at 4');
    expect(() => findFaults('a{b=}')).toThrow('no PromQL');
  });
});

test('the generated files match the output of `npm run docs:metrics`', async () => {
  for (const [path, content] of await generateFiles(ROOT)) expect(readText(path), `in ${path}`).toBe(content);
});

test.each([
  ['EtcdGuardSuspended', '1h', 'is its `for`'],
  ['EtcdGuardAutoProtectIncomplete', '15m', 'includes the offset at which its series must already have existed'],
  ['EtcdGuardReviewSkipped', '', 'leaves out offsets that only detect a new series'],
])('the documented delay of %s, "%s", %s', (name, delay) => {
  const [, , row = ''] = renderAlertsTable(alerts.filter(({ alert }) => alert === name)).split('\n');
  expect(row.split('|')[3]?.trim()).toBe(delay);
});

describe.each(alerts)('$alert', ({ alert, expr, annotations }) => {
  test('uses only metrics and labels that exist', () => {
    expect(findFaults(expr)).toEqual([]);
  });

  test('keeps Kubernetes clusters apart in each aggregation and join', () => {
    expect(parseExpression(expr).keys.filter((labels) => !labels.includes(CLUSTER))).toEqual([]);
  });

  test('uses only its own labels in its annotations', () => {
    const used = [
      ...Object.values(annotations)
        .join(' ')
        .matchAll(/\$labels\.(\w+)/g),
    ];
    const { groupings, selectors } = parseExpression(expr);
    const has = groupings.length > 0 ? groupings : selectors.length > 0 ? TARGET : [];
    for (const [, label] of used) expect(has).toContain(label);
  });

  test('has a runbook with its name and a command', () => {
    const page = `docs/runbooks/${alert}.md`;
    expect(annotations.runbook).toBe(page);
    expect(readText(page).split('\n')[0]).toBe(`# ${alert}`);
    expect(readText(page)).toMatch(/^ {4}kubectl |^ {4}curl |^ {4}etcdctl /m);
  });

  test('is tested to fire, to resolve, and not to fire in a near miss', () => {
    const firing = listCases(alert).map((checks) => checks.map(({ exp_alerts: some }) => some.length));
    expect(firing.some((some) => some.includes(1) && some.at(-1) === 0)).toBe(true);
    expect(firing.some((some) => some.every((count) => count === 0))).toBe(true);
  });
});

const ruleTestSchema = z.object({
  rule_files: z.tuple([z.literal(`../../../${RULES}`)]),
  tests: z.array(
    z.object({
      name: z.string(),
      alert_rule_test: z.array(z.object({ alertname: z.string(), exp_alerts: z.array(z.unknown()).max(1) })),
    }),
  ),
});

function listCases(alert: Alert['alert']) {
  const { tests } = ruleTestSchema.parse(parse(readText(`test/deploy/alerts/${alert}.yaml`)));
  return tests.map(({ alert_rule_test: checks }) => checks.filter(({ alertname }) => alertname === alert));
}

function listNames(folder: string): readonly string[] {
  return readdirSync(join(ROOT, folder)).map((file) => file.replace(/\.\w+$/, ''));
}

test('each runbook and alert test belongs to an existing alert, and no alert is defined twice', () => {
  expect(listNames('docs/runbooks').toSorted()).toEqual([...names, 'README'].toSorted());
  expect(listNames('test/deploy/alerts').toSorted()).toEqual(names.toSorted());
  expect(new Set(names).size).toBe(names.length);
});

describe('the dashboard', () => {
  const panelSchema = z.looseObject({
    id: z.number(),
    type: z.string(),
    title: z.string(),
    gridPos: z.object({ x: z.number(), y: z.number(), w: z.number(), h: z.number() }),
    targets: z.array(z.object({ expr: z.string(), legendFormat: z.string() })).default([]),
  });
  const { panels, templating } = z
    .looseObject({
      panels: z.array(panelSchema),
      templating: z.object({ list: z.array(z.looseObject({ name: z.string() })) }),
    })
    .parse(JSON.parse(buildDashboard()));

  test.each(listQueries())('%s uses only metrics and labels that exist', (query) => {
    expect(findFaults(query)).toEqual([]);
  });

  test('has no other queries, and its legends use only labels that their query returns', () => {
    const targets = panels.flatMap((panel) => panel.targets);
    expect(targets).toHaveLength(listQueries().length);
    for (const { expr, legendFormat } of targets) {
      const { groupings } = parseExpression(expr.replaceAll(/\$__(?:rate_interval|range)/g, '5m'));
      const left = groupings.length === 0 ? TARGET : groupings;
      for (const [, label] of legendFormat.matchAll(/\{\{(\w+)\}\}/g)) expect(left).toContain(label);
    }
  });

  test('has panels that do not overlap and fit in 24 columns', () => {
    expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
    const taken = new Set<string>();
    for (const {
      title,
      gridPos: { x, y, w, h },
    } of panels) {
      expect(x + w).toBeLessThanOrEqual(24);
      for (let column = x; column < x + w; column += 1) {
        for (let row = y; row < y + h; row += 1) {
          expect(taken.has(`${column},${row}`), `of ${title}`).toBe(false);
          taken.add(`${column},${row}`);
        }
      }
    }
  });

  test('can be filtered by data source, namespace and EtcdGuard', () => {
    expect(templating.list.map(({ name }) => name)).toEqual(['datasource', 'namespace', 'guard']);
    for (const [, query = ''] of buildDashboard().matchAll(/"definition": "label_values\((.+), \w+\)"/g)) {
      expect(findFaults(query.replaceAll(String.raw`\"`, '"'))).toEqual([]);
    }
  });

  test("is shipped in a ConfigMap that Grafana's sidecar finds", () => {
    const component = parse(readText('deploy/webhook/components/dashboard/kustomization.yaml'));
    expect(component).toMatchObject({
      kind: 'Component',
      configMapGenerator: [
        {
          namespace: 'etcd-guard',
          files: ['etcd-guard.json'],
          options: { labels: { grafana_dashboard: '1' } },
        },
      ],
    });
  });
});

test('the PrometheusRule has the rules of the plain file', () => {
  const [, rule] = readOwnObjects(readKustomization('webhook/components/monitoring'));
  expect(rule).toMatchObject({ kind: 'PrometheusRule', metadata: { namespace: 'etcd-guard' } });
  expect(rule?.spec).toEqual(parse(readText(RULES)));
  expect(parseObjects(readText('deploy/webhook/components/monitoring/prometheus-rule.yaml'))).toHaveLength(1);
});
