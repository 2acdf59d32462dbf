import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { RULES } from '../../scripts/monitoring/files.ts';
import { readAlerts } from '../../scripts/monitoring/rules.ts';
import { ROOT } from '../deploy/manifests.ts';
import { parseExpression } from '../deploy/promql.ts';
import type { AutoProtected } from '../harness/installations/auto-protected.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { until } from '../harness/processes/until.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';

const POLL = { timeout: 60_000, interval: 200 };
const SHOP = '/api/v1/namespaces/shop';
const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/shop/etcdguards/etcd';
const FAILED_OPEN = 'apiserver_admission_webhook_fail_open_count';
const DRY_RUN = { dryRun: ['All'] };

let cluster: AutoProtected;
let admin: KubeClient;
let etcd: EtcdCluster;
let upgraded: UpgradedCluster;

beforeAll(async () => {
  upgraded = await UpgradedCluster.start({ program: inject('program'), firstHost: 187 });
  ({ cluster, etcd } = upgraded);
  ({ admin } = cluster.api);
  await upgraded.runEtcd('shop');
  const isInForce = async () => (await admin.get(GUARD)).status?.['quorumSeenTime'] !== undefined;
  await until('the guard is in force', isInForce, { timeoutMs: POLL.timeout });
}, 300_000);

afterAll(async () => {
  await upgraded?.stop();
});

/** Returns `allowed`, or the refusal. */
const getAnswer = (request: Promise<unknown>) => request.then(() => 'allowed', String);
const tryDelete = (path: string) => getAnswer(admin.delete(path, DRY_RUN));
const tryEvict = (pod: string) =>
  getAnswer(
    admin.requestText('POST', `${pod}/eviction?dryRun=All`, {
      metadata: { name: pod.split('/').at(-1) },
    }),
  );

/** Returns the API server's count of a metric for each of the guard's webhooks. */
async function readCounts(metric: string): Promise<ReadonlyMap<string, number>> {
  const lines = new RegExp(`^${metric}{.*?name="(.+?)\\.etcd-guard\\.io".*} (\\d+)$`, 'gm');
  const counts = new Map<string, number>();
  for (const [, name = '', count] of (await admin.requestText('GET', '/metrics')).matchAll(lines)) {
    counts.set(name, (counts.get(name) ?? 0) + Number(count));
  }
  return counts;
}

describe('with the default failure policy', { timeout: 180_000 }, () => {
  test('a retrying drain and a PVC deletion remove nothing that the quorum needs while etcd-guard hangs', async () => {
    const [pod, claim] = [`${SHOP}/pods/etcd-1`, `${SHOP}/persistentvolumeclaims/data-etcd-1`];
    await etcd.killMember('etcd-2');
    await admin.create('/api/v1/nodes', { metadata: { name: 'node-1' } });
    await expect.poll(() => tryDelete(claim), POLL).toContain('denied the request');
    const start = cluster.log.length;
    const drain = cluster.api.kubectl('drain', 'node-1', '--timeout=40s');
    await expect.poll(() => cluster.log.slice(start), POLL).toMatch(/"deny".*evict|evict.*"deny"/i);

    await cluster.withReplicaPaused(async () => {
      const [answer] = await Promise.all([
        getAnswer(admin.delete(claim)),
        tryEvict(`${SHOP}/pods/web-7c9d5b6f84-x7k2p`),
      ]);
      expect(answer).toContain('failed calling webhook');
      expect((await drain).stderr).toContain('failed calling webhook');
    });
    expect((await readCounts(FAILED_OPEN)).get('other-pods')).toBe(1);

    await expect.poll(() => tryDelete(claim), POLL).toContain('denied the request');
    for (const path of [pod, claim]) {
      expect((await admin.get(path)).metadata.deletionTimestamp).toBeUndefined();
    }
  });
});

test('the series that the alert reads starts at 1, and the alert selects each webhook that has failed open', async () => {
  await cluster.stopReplica();
  await upgraded.createClaim(SHOP, { name: 'uploads' });
  expect((await readCounts(FAILED_OPEN)).get('other-claims')).toBeUndefined();
  expect(await tryDelete(`${SHOP}/persistentvolumeclaims/uploads`)).toBe('allowed');
  expect((await readCounts(FAILED_OPEN)).get('other-claims')).toBe(1);

  const alerts = await readAlerts(join(ROOT, RULES));
  const { expr = '' } = alerts.find(({ alert }) => alert === 'EtcdGuardReviewSkipped') ?? {};
  const [selector] = parseExpression(expr).selectors;
  const selected = new RegExp(`^(?:${selector?.matchers[0]?.value})$`);
  const names = [...(await readCounts(selector?.metric ?? '')).keys()];
  expect(names.filter((name) => selected.test(`${name}.etcd-guard.io`))).toEqual(
    expect.arrayContaining(['other-pods', 'other-claims']),
  );
});
