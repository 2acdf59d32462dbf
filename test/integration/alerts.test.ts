import { execa } from 'execa';
import { readdirSync, readFileSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { z } from 'zod';
import { CHART } from '../../scripts/chart/files.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { listQueries } from '../../scripts/monitoring/dashboard.ts';
import { RULES } from '../../scripts/monitoring/files.ts';
import { readAlerts } from '../../scripts/monitoring/rules.ts';
import { ROOT } from '../deploy/manifests.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import {
  deleteReview,
  evictionReview,
  guardFile,
  guardFor,
  startGuard,
  type GuardProcess,
} from '../harness/guard/guard-process.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { describeNightly } from '../harness/runner/once.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { startPrometheus, type Prometheus } from '../harness/programs/prometheus.ts';
import { checkConfig, checkRules, testRules, type PromtoolVerdict } from '../harness/programs/promtool.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

const RULE_TESTS = join(ROOT, 'test/deploy/alerts');
const DAY_MS = 86_400_000;
/** A busy machine scrapes late. */
const SOON_MS = 60_000;

const GROUPS = z.object({ groups: z.array(z.looseObject({ rules: z.array(z.looseObject({ alert: z.string() })) })) });

const shipped = await readAlerts(join(ROOT, RULES));

const RULE_TEST = z.looseObject({
  tests: z.array(
    z.object({
      name: z.string(),
      interval: z.string(),
      input_series: z.array(z.looseObject({ series: z.string() })),
      alert_rule_test: z.array(
        z.looseObject({ exp_alerts: z.array(z.looseObject({ exp_labels: z.looseObject({}) })) }),
      ),
    }),
  ),
});

type RuleCase = z.infer<typeof RULE_TEST>['tests'][number];

/** Runs `promtool test rules` on the text of a rule test. */
async function runRuleTest(text: string): Promise<PromtoolVerdict> {
  // promtool evaluates each rule at each step, also those that the file doesn't ask about.
  const { groups } = GROUPS.parse(parse(readFileSync(join(ROOT, RULES), 'utf8')));
  for (const group of groups) group.rules = group.rules.filter(({ alert }) => text.includes(alert));
  const directory = await createTemporaryDirectory('rules');
  await writeFile(join(directory.path, 'rules.yml'), stringify({ groups }));
  await writeFile(join(directory.path, 'test.yaml'), text.replace(`../../../${RULES}`, 'rules.yml'));
  const verdict = await testRules(join(directory.path, 'test.yaml'));
  await directory.remove();
  return verdict;
}

function fires({ alert_rule_test: checks }: RuleCase): boolean {
  return checks.some(({ exp_alerts: alerts }) => alerts.length > 0);
}

function listSeriesIn(cluster: string, { input_series: inputs }: RuleCase): RuleCase['input_series'] {
  return inputs.map((input) => ({ ...input, series: input.series.replace('{', `{cluster="${cluster}",`) }));
}

/** Puts the series of each case into a Kubernetes cluster of its own, and expects only the alerts of `faulty`. */
function combineClusters(faulty: RuleCase, healthy: RuleCase): RuleCase {
  return {
    name: `${faulty.name} In the other cluster: ${healthy.name}`,
    interval: faulty.interval,
    input_series: [...listSeriesIn('faulty', faulty), ...listSeriesIn('healthy', healthy)],
    alert_rule_test: faulty.alert_rule_test.map((check) => ({
      ...check,
      exp_alerts: check.exp_alerts.map((alert) => ({
        ...alert,
        exp_labels: { ...alert.exp_labels, cluster: 'faulty' },
      })),
    })),
  };
}

describe('the alerts, checked by promtool', () => {
  test.each(readdirSync(RULE_TESTS))('fire, resolve and stay quiet as %s says', async (file) => {
    const { ok, output } = await runRuleTest(readFileSync(join(RULE_TESTS, file), 'utf8'));
    expect(ok, `promtool says: ${output}`).toBe(true);
  });

  // EtcdGuardDown uses absent(), which can't name a cluster that has no series.
  test.each(readdirSync(RULE_TESTS).filter((file) => file !== 'EtcdGuardDown.yaml'))(
    'fire as %s says for one Kubernetes cluster, while another with the same names has a near miss',
    async (file) => {
      const ruleTest = RULE_TEST.parse(parse(readFileSync(join(RULE_TESTS, file), 'utf8')));
      const nearMisses = ruleTest.tests.filter((one) => !fires(one));
      const tests = ruleTest.tests
        .filter(fires)
        .flatMap((faulty) =>
          nearMisses
            .filter(({ interval }) => interval === faulty.interval)
            .map((healthy) => combineClusters(faulty, healthy)),
        );
      expect(tests).not.toHaveLength(0);
      const { ok, output } = await runRuleTest(stringify({ ...ruleTest, tests }, { aliasDuplicateObjects: false }));
      expect(ok, `promtool says: ${output}`).toBe(true);
    },
  );

  test('link to their runbooks after the command from the docs is run', async () => {
    const line = readBlock('docs/operate/metrics.md:runbook-urls');
    const directory = await createTemporaryDirectory('runbooks');
    await cp(join(ROOT, 'deploy'), join(directory.path, 'deploy'), { recursive: true });
    await execa('sh', ['-c', line], { cwd: directory.path });
    const linked = join(directory.path, RULES);
    const links = (await readAlerts(linked)).map(({ annotations }) => annotations.runbook_url);
    expect(links).toStrictEqual(
      shipped.map(({ alert }) => `https://git.example.com/etcd-guard/blob/main/docs/runbooks/${alert}.md`),
    );
    expect(await checkRules(linked)).toMatchObject({ ok: true });
    const component = await readFile(join(dirname(linked), 'prometheus-rule.yaml'), 'utf8');
    const template = ['template', join(directory.path, CHART), '--set=monitoring.enabled=true'];
    const { stdout: chart } = await execa(await findHelmBinary(), template, { env: { KUBECONFIG: '/dev/null' } });
    for (const manifests of [component, chart]) {
      expect(manifests.match(/runbook_url: https:/g)).toHaveLength(shipped.length);
      // Helm would also render a backup that sed leaves among the templates.
      expect(manifests.match(/^kind: PrometheusRule$/gm)).toHaveLength(1);
    }
    await directory.remove();
  });

  test('have a scrape configuration in the docs that Prometheus accepts', async () => {
    const example = readBlock('docs/operate/metrics.md:scrape-job');
    const directory = await createTemporaryDirectory('prometheus-config');
    const config = join(directory.path, 'prometheus.yaml');
    await writeFile(config, withoutDiscovery(example));
    await writeFile(join(directory.path, 'etcd-guard.rules.yml'), await readFile(join(ROOT, RULES), 'utf8'));
    const { ok, output } = await checkConfig(config);
    await directory.remove();
    expect({ ok, output }).toMatchObject({ ok: true });
    expect(output).toContain(`${shipped.length} rules found`);
  });
});

/** Debian's Prometheus is built without that of Kubernetes. */
function withoutDiscovery(config: string): string {
  const schema = z.looseObject({
    scrape_configs: z.tuple([
      z.looseObject({
        job_name: z.literal('quorum-guard'),
        honor_labels: z.literal(true),
        kubernetes_sd_configs: z.tuple([
          z.strictObject({
            role: z.literal('pod'),
            namespaces: z.strictObject({ names: z.tuple([z.literal('etcd-guard')]) }),
          }),
        ]),
      }),
    ]),
  });
  const parsed = schema.parse(parse(config));
  const { kubernetes_sd_configs: _discovery, ...job } = parsed.scrape_configs[0];
  return stringify({ ...parsed, scrape_configs: [job] });
}

/** The same rules with seconds for minutes: each period and range shorter, nothing else changed. */
function shortenDurations(rules: string): string {
  const seconds: Readonly<Record<string, string>> = {
    '3m': '5s',
    '5m': '15s',
    '10m': '15s',
    '15m': '20s',
    '1h': '20s',
    '20m:1m': '20s:1s',
  };
  return rules
    .replaceAll(/^( +for:) \w+$/gm, '$1 1s')
    .replaceAll(/\[([\w:]+)\]/g, (_all, range: string) => `[${seconds[range] ?? range}]`)
    .replace('time() - 900', 'time() - 20');
}

/** Resolves once it is served. */
async function renew(at: GuardProcess, lifeMs: number): Promise<void> {
  const { cert, key } = await at.authority.issue({
    commonName: 'etcd-guard',
    names: ['127.0.0.1', 'localhost'],
    notAfter: new Date(Date.now() + lifeMs),
  });
  await writeFile(at.certificate.keyFile, key);
  await writeFile(at.certificate.certFile, cert);
  const name = 'etcdguard_certificate_expiry_timestamp_seconds';
  await until('the new certificate', async () => {
    const left = ((await at.readSamples(name))[name] ?? 0) * 1_000 - Date.now();
    return Math.abs(left - lifeMs) < 60_000;
  });
}

async function fetchExposition(url: string, accept: string) {
  const response = await fetch(`${url}/metrics`, { headers: { accept } });
  return { type: response.headers.get('content-type'), body: await response.text() };
}

/** The guard's own, as Prometheus' text format has them. */
function listSeries(body: string): readonly string[] {
  return body
    .split('\n')
    .filter((line) => line.startsWith('etcdguard_'))
    .map((line) => line.slice(0, line.lastIndexOf(' ')).replace('.0"', '"'));
}

describeNightly('a real Prometheus that scrapes a real etcd-guard', () => {
  let cluster: EtcdCluster;
  let guard: GuardProcess;
  let prometheus: Prometheus;
  let directory: TemporaryDirectory;
  let metricsPort: number;
  let guards: string;

  beforeAll(async () => {
    cluster = await startEtcdCluster();
    guards = guardFile(guardFor(cluster));
    metricsPort = await findFreePort();
    directory = await createTemporaryDirectory('hurried-rules');
    guard = await start();
    const ruleFile = join(directory.path, 'rules.yml');
    await writeFile(ruleFile, shortenDurations(await readFile(join(ROOT, RULES), 'utf8')));
    prometheus = await startPrometheus({
      ruleFiles: [ruleFile],
      scrapeConfigs: [
        {
          job_name: 'etcd-guard',
          honor_labels: true,
          static_configs: [
            {
              targets: [`127.0.0.1:${metricsPort}`],
              // As discovery by the operator gives them.
              labels: { namespace: 'etcd-guard', pod: 'etcd-guard-0' },
            },
          ],
        },
      ],
    });
    await prometheus.waitFor('etcdguard_cluster_has_leader == 1', undefined, SOON_MS);
  }, 120_000);

  afterAll(async () => {
    await prometheus.stop();
    await guard.stop();
    await cluster.stop();
    await directory.remove();
  });

  async function start(...args: readonly string[]): Promise<GuardProcess> {
    const started = await startGuard({
      program: inject('program'),
      guards,
      args: [`--metrics-listen=127.0.0.1:${metricsPort}`, ...args],
    });
    await renew(started, 90 * DAY_MS);
    return started;
  }

  async function waitUntilFiring(alert: string): Promise<Readonly<Record<string, string>>> {
    const firing = `ALERTS{alertname="${alert}",alertstate="firing"}`;
    const [sample] = await prometheus.waitFor(firing, undefined, SOON_MS);
    const { __name__: _name, alertname: _alert, alertstate: _state, ...rest } = sample?.labels ?? {};
    return rest;
  }

  async function waitUntilResolved(...alerts: readonly string[]): Promise<void> {
    for (const alert of alerts) {
      const query = `ALERTS{alertname="${alert}"}`;
      await prometheus.waitFor(query, (samples) => samples.length === 0, SOON_MS);
    }
  }

  /** Sends a review that changes nothing. */
  async function triggerReview(): Promise<void> {
    const { name } = await cluster.waitForLeader();
    await guard.review(deleteReview(name, { dryRun: true }));
  }

  const GUARD = { namespace: 'default', guard: 'etcd' };
  const AUDIT_QUERY = listQueries().find((query) => query.includes('etcdguard_audited_denials_total')) ?? '';

  test('gets OpenMetrics with units, and keeps the namespace labels that etcd-guard sets', async () => {
    const url = `${prometheus.url}/api/v1/targets/metadata?metric=etcdguard_admission_duration_seconds`;
    const metadata = z.object({
      data: z.tuple([z.looseObject({ type: z.string(), unit: z.string() })]),
    });
    const answer: unknown = await fetch(url).then((response) => response.json());
    // Prometheus' own format has no units.
    expect(metadata.parse(answer).data[0]).toMatchObject({ type: 'histogram', unit: 'seconds' });
    const [leader] = await prometheus.query('etcdguard_cluster_has_leader');
    expect(leader?.labels).toMatchObject(GUARD);
    const [ready] = await prometheus.query('etcdguard_ready');
    expect(ready?.labels).toMatchObject({ namespace: 'etcd-guard', pod: 'etcd-guard-0' });
    const none = 'etcdguard_admission_requests_total{reason="NotGuarded",namespace="",guard=""}';
    expect(await prometheus.query(none)).toHaveLength(2);
    expect(await prometheus.query('{exported_namespace!=""}')).toStrictEqual([]);
  });

  test('has the same samples in both formats, each under its own content type', async () => {
    const text = await fetchExposition(guard.url, 'text/plain');
    const open = await fetchExposition(guard.url, 'application/openmetrics-text;version=1.0.0,text/plain;q=0.5');
    expect(text.type).toBe('text/plain; version=0.0.4; charset=utf-8');
    expect(open.type).toBe('application/openmetrics-text; version=1.0.0; charset=utf-8');
    expect(open.body.endsWith('\n# EOF\n')).toBe(true);
    expect(listSeries(text.body).length).toBeGreaterThan(200);
    expect(listSeries(open.body)).toStrictEqual(listSeries(text.body));
  });

  test('answers the queries of the dashboard and of all alerts', async () => {
    await guard.review(deleteReview((await cluster.waitForLeader()).name));
    await prometheus.waitFor('etcdguard_denials_total > 0', undefined, SOON_MS);
    const empty: string[] = [];
    for (const query of listQueries()) {
      if ((await prometheus.query(query)).length === 0) empty.push(query);
    }
    // With guards from files nobody knows of other pods, of PVCs or of conditions.
    const unguardedPods = 'max by (namespace) (last_over_time(etcdguard_unguarded_pods{namespace=~".*"}[3m]))';
    const claims = listQueries().find((query) => query.includes('etcdguard_claim_reviews_total'));
    const conditions = listQueries().filter((query) => query.includes('etcdguard_condition_not_true'));
    expect(new Set(empty)).toStrictEqual(new Set([unguardedPods, claims, ...conditions, AUDIT_QUERY]));
    for (const { expr } of shipped) await prometheus.query(expr);
  });

  test('fires nothing while all is well', async () => {
    await triggerReview();
    await waitUntilResolved('EtcdGuardDenialsStorm');
    expect(await prometheus.query('ALERTS')).toStrictEqual([]);
  });

  test('fires EtcdGuardReloadFailed for a broken guard file, and resolves it', async () => {
    await writeFile(guard.guardsFile, 'rubbish');
    expect(await waitUntilFiring('EtcdGuardReloadFailed')).toMatchObject({ file: 'guards' });
    await writeFile(guard.guardsFile, guards);
    await waitUntilResolved('EtcdGuardReloadFailed');
  });

  test('fires both alerts of a certificate that is about to expire, and resolves them when it is renewed', async () => {
    await renew(guard, 10 * DAY_MS);
    await waitUntilFiring('EtcdGuardCertificateExpiring');
    expect(await prometheus.query('ALERTS{alertname="EtcdGuardCertificateExpiresToday"}')).toStrictEqual([]);
    await renew(guard, DAY_MS / 2);
    await waitUntilFiring('EtcdGuardCertificateExpiresToday');
    await renew(guard, 90 * DAY_MS);
    await waitUntilResolved('EtcdGuardCertificateExpiring', 'EtcdGuardCertificateExpiresToday');
  });

  test("fires EtcdGuardDenialsStorm when the leader's deletion is retried many times, and resolves it", async () => {
    const { name } = await cluster.waitForLeader();
    for (let n = 0; n < 20; n += 1) await guard.review(deleteReview(name));
    expect(await waitUntilFiring('EtcdGuardDenialsStorm')).toStrictEqual({ ...GUARD, severity: 'warning' });
    await waitUntilResolved('EtcdGuardDenialsStorm');
  });

  test('fires EtcdGuardNoLeader, EtcdGuardUnverifiable and EtcdGuardEtcdCallsTimeOut when no member answers, and resolves them', async () => {
    const members = cluster.members.map(({ name }) => name);
    for (const name of members) cluster.pauseMember(name);
    for (let n = 0; n < 6; n += 1) {
      const { auditAnnotations } = await guard.review(deleteReview(members[0] ?? ''), '?timeout=3s');
      expect(auditAnnotations).toMatchObject({ reason: 'Unverifiable' });
    }
    expect(await waitUntilFiring('EtcdGuardNoLeader')).toStrictEqual({ ...GUARD, severity: 'critical' });
    expect(await waitUntilFiring('EtcdGuardUnverifiable')).toStrictEqual({ ...GUARD, severity: 'warning' });
    expect((await waitUntilFiring('EtcdGuardEtcdCallsTimeOut'))['method']).toMatch(/^(Status|MemberList)$/);
    for (const name of members) cluster.resumeMember(name);
    await cluster.waitHealthy();
    await triggerReview();
    await waitUntilResolved('EtcdGuardNoLeader', 'EtcdGuardUnverifiable', 'EtcdGuardEtcdCallsTimeOut');
  });

  test('fires EtcdGuardNoDisruptionAllowed when a member is down, and resolves it', async () => {
    const [follower] = await cluster.listFollowers();
    await cluster.killMember(follower?.name ?? '');
    await triggerReview();
    expect(await waitUntilFiring('EtcdGuardNoDisruptionAllowed')).toStrictEqual({
      ...GUARD,
      severity: 'warning',
    });
    await cluster.restartMember(follower?.name ?? '');
    await cluster.waitHealthy();
    await triggerReview();
    await waitUntilResolved('EtcdGuardNoDisruptionAllowed');
  });

  test('fires EtcdGuardVolumesOfAnotherCluster when only a new cluster of one has a quorum, and resolves it', async ({
    onTestFinished,
  }) => {
    const empty = await startEtcdCluster({ members: 1 });
    onTestFinished(() => empty.stop());
    const addresses = Object.fromEntries(empty.members.map(({ name, address }) => [name, address]));
    const stopped = ['etcd-0', 'etcd-2'];
    for (const name of stopped) await cluster.killMember(name);
    await writeFile(guard.guardsFile, guardFile(guardFor(cluster, { addresses })));
    expect(await waitUntilFiring('EtcdGuardVolumesOfAnotherCluster')).toStrictEqual({ ...GUARD, severity: 'critical' });
    expect(await prometheus.query('etcdguard_cluster_has_leader')).toMatchObject([{ value: 1 }]);
    await writeFile(guard.guardsFile, guards);
    await Promise.all(stopped.map((name) => cluster.restartMember(name)));
    await cluster.waitHealthy();
    await triggerReview();
    await waitUntilResolved('EtcdGuardVolumesOfAnotherCluster');
  });

  test('fires EtcdGuardBreakGlassUsed at once, and EtcdGuardReservationStuck if the pod stays', async () => {
    const [follower] = await cluster.listFollowers();
    const annotations = { 'etcd-guard.io/break-glass': 'fire drill' };
    const review = deleteReview(follower?.name ?? '', { metadata: { annotations } });
    expect(await guard.review(review)).toMatchObject({ allowed: true });
    expect(await waitUntilFiring('EtcdGuardBreakGlassUsed')).toStrictEqual({
      ...GUARD,
      severity: 'warning',
    });
    expect(await waitUntilFiring('EtcdGuardReservationStuck')).toMatchObject(GUARD);
    await waitUntilResolved('EtcdGuardBreakGlassUsed');
    // Meanwhile another eviction of the leader finds that it can't be spared.
    const { name } = await cluster.waitForLeader();
    await guard.review(evictionReview(name));
    await prometheus.waitFor('etcdguard_handoffs_total{outcome="refused"} > 0');
  });

  test('fires EtcdGuardDown and EtcdGuardReplicaDown when etcd-guard is killed, and resolves all when it is back', async () => {
    await guard.stop();
    expect(await waitUntilFiring('EtcdGuardDown')).toStrictEqual({ severity: 'critical' });
    expect(await waitUntilFiring('EtcdGuardReplicaDown')).toMatchObject({
      instance: `127.0.0.1:${metricsPort}`,
    });
    guard = await start();
    await triggerReview();
    await waitUntilResolved('EtcdGuardDown', 'EtcdGuardReplicaDown', 'EtcdGuardReservationStuck');
    await until('nothing fires', async () => (await prometheus.query('ALERTS')).length === 0, {
      timeoutMs: SOON_MS,
    });
  });

  test("shows the first request that enforcing would deny in the dashboard's panel for audit mode", async () => {
    await guard.stop();
    guard = await start('--mode=audit');
    await guard.review(deleteReview((await cluster.waitForLeader()).name));
    expect(await prometheus.waitFor(AUDIT_QUERY, undefined, SOON_MS)).toStrictEqual([
      { labels: { ...GUARD, kind: 'Pod', reason: 'LeaderProtected' }, value: 1 },
    ]);
  });
});
