import { execa } from 'execa';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { listQueries } from '../../scripts/monitoring/dashboard.ts';
import { RULES } from '../../scripts/monitoring/files.ts';
import { readAlerts } from '../../scripts/monitoring/rules.ts';
import { findOnly, parseObjects, renderTogether, ROOT, type Manifest } from '../deploy/manifests.ts';
import { guardFile, startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { startPrometheus, type Prometheus } from '../harness/programs/prometheus.ts';

/** An alert for a lost quorum. Like etcd's standard alerts, it takes each job with "etcd" in its name for etcd. */
const NO_MAJORITY_IS_UP = 'avg by (job) (up{job=~".*etcd.*"}) <= 0.5';

const PAGE = readFileSync(join(ROOT, 'docs/operate/metrics.md'), 'utf8');
const alerts = await readAlerts(join(ROOT, RULES));

let guard: GuardProcess;

beforeAll(async () => {
  const guards = guardFile({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'etcd', namespace: 'default' },
    spec: { members: { addresses: { 'etcd-0': `127.0.0.1:${await findFreePort()}` } } },
  });
  guard = await startGuard({ program: inject('program'), guards });
});

afterAll(() => guard.stop());

async function renderChart(): Promise<readonly Manifest[]> {
  const args = ['template', join(ROOT, CHART), '--set', 'monitoring.enabled=true'];
  return parseObjects((await execa(await findHelmBinary(), args, { env: { KUBECONFIG: '/dev/null' } })).stdout);
}

async function renderComponent(): Promise<readonly Manifest[]> {
  return renderTogether(await findCurrentKubectl(), ['webhook'], ['webhook/components/monitoring']);
}

const relabelingSchema = z.strictObject({ action: z.string(), targetLabel: z.string(), replacement: z.string() });
const monitorSchema = z.object({
  podMetricsEndpoints: z.tuple([z.object({ relabelings: z.array(relabelingSchema).default([]) })]),
});

/** Names the job as the Prometheus operator does: by the PodMonitor's namespace and name, and then by the relabelings. */
function toScrapeJob(objects: readonly Manifest[]): object {
  const { metadata, spec } = findOnly(objects, 'PodMonitor');
  const [{ relabelings }] = monitorSchema.parse(spec).podMetricsEndpoints;
  return {
    job_name: `${metadata.namespace}/${metadata.name}`,
    relabel_configs: relabelings.map(({ targetLabel, ...rest }) => ({ ...rest, target_label: targetLabel })),
  };
}

/** Scrapes two replicas, one of which is down. */
async function scrape(job: object): Promise<Prometheus> {
  const targets = [new URL(guard.url).host, `127.0.0.1:${await findFreePort()}`];
  const prometheus = await startPrometheus({ scrapeConfigs: [{ ...job, static_configs: [{ targets }] }] });
  onTestFinished(() => prometheus.stop());
  await prometheus.waitFor('count(up) == 2 and sum(up) == 1', undefined, 60_000);
  return prometheus;
}

test.each([
  ['with the chart', [], async () => toScrapeJob(await renderChart())],
  ['with the component', [], async () => toScrapeJob(await renderComponent())],
  ['with the scrape job from the docs', [], async () => ({ job_name: /- job_name: (\S+)/.exec(PAGE)?.[1] })],
  ['with the job name etcd-guard', ['etcd-guard'], async () => ({ job_name: 'etcd-guard' })],
])("%s, an alert about etcd fires for the jobs %j, and etcd-guard's own queries work", async (_, jobs, buildJob) => {
  const prometheus = await scrape(await buildJob());
  const ownQueries = [...alerts.map(({ expr }) => expr), ...listQueries()].filter((query) => /\bjob=/.test(query));
  expect(ownQueries).not.toEqual([]);
  for (const query of ownQueries) await prometheus.waitFor(query, (samples) => samples.length === 1);
  expect((await prometheus.query(NO_MAJORITY_IS_UP)).map(({ labels }) => labels['job'])).toEqual(jobs);
});
