import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import type { AutoProtected } from '../harness/installations/auto-protected.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';
import { until } from '../harness/processes/until.ts';
import { buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { LATEST_RELEASE } from '../harness/programs/releases.ts';

const POLL = { timeout: 45_000, interval: 500 };
const UPGRADE = 'helm upgrade etcd-guard deploy/chart -n etcd-guard';

let upgraded: UpgradedCluster;
let cluster: AutoProtected;
let checkout: Checkout;

beforeAll(async () => {
  const program = inject('program');
  upgraded = await UpgradedCluster.start({ program, firstHost: 234 });
  ({ cluster } = upgraded);
  checkout = await Checkout.create(cluster.api, { program, helm: await findHelmBinary() });
}, 240_000);

afterAll(async () => {
  await checkout?.remove();
  await upgraded?.stop();
});

const showStatus = (scope = '-n shop') =>
  checkout.show(`kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard status ${scope}`);
const readReason = (namespace = 'shop') =>
  checkout.paste(`kubectl get etcdguard etcd -n ${namespace} -o jsonpath={.status.reason}`);
const readPage = async () => (await fetch(`http://${cluster.metricsAddress}/?guard=shop/etcd`)).text();
const annotate = (args: string) => checkout.paste(`kubectl annotate --overwrite -n shop ${args}`);

function find(pattern: RegExp, text: string): string {
  expect(text).toMatch(pattern);
  return pattern.exec(text)?.[0] ?? '';
}

function buildPodSpec() {
  const command = ['etcd', `--listen-client-urls=http://0.0.0.0:${upgraded.etcd.member('etcd-0').port}`];
  return { containers: [{ name: 'etcd', image: 'etcd:test', command }] };
}

describe('without auto-protect', { timeout: 120_000 }, () => {
  let notes: string;

  beforeAll(async () => {
    await cluster.stopReplica();
    notes = await checkout.paste(`${UPGRADE} --reset-values --set image.tag=mine,autoProtect.enabled=false`);
    await cluster.startReplica();
    await upgraded.runEtcd('shop');
  });

  test('status says that nothing is protected, and lists the running etcd', async () => {
    const output = await showStatus('-A');
    expect(output).toContain('no etcd cluster is protected');
    expect(output).toMatch(/^shop\/etcd +StatefulSet +NoEtcdGuard$/m);
  });

  test("the upgrade in the chart's notes protects it, and keeps the other values", async () => {
    expect(notes).toContain('NOT PROTECTED');
    await upgraded.changeVersion(find(/helm upgrade .* autoProtect.*/, notes), inject('program'));
    await expect.poll(() => showStatus(), POLL).toContain('Deletion protection keeps');
    expect(await showStatus('-A')).not.toMatch(/not protected/i);
    expect(await checkout.paste('helm get values etcd-guard -n etcd-guard')).toContain('tag: mine');
  });
});

describe('with the default installation', { timeout: 180_000 }, () => {
  const REMOVE = /kubectl annotate [^`]*/;

  beforeAll(async () => {
    await cluster.install();
    await checkout.paste('kubectl create service clusterip etcd -n shop --clusterip=None');
    await until('the status page is green', async () => (await readPage()).includes('card fine'));
    await annotate('etcdguard/etcd etcd-guard.io/watch-until=2999-01-01T00:00:00Z');
  });

  test('overrides show everywhere, until the printed command ends them', async () => {
    await annotate('pod/etcd-1 pod/etcd-2 pvc/data-etcd-1 pvc/data-etcd-2 etcd-guard.io/break-glass=lost');
    await expect.poll(() => readReason(), POLL).toBe('BreakGlassActive');
    await expect.poll(readPage, POLL).toMatch(/card trouble.*kubectl annotate pod\/etcd-1/s);
    const output = await checkout.paste('etcd-guard status -n shop');
    expect(output).toMatch(/ REASON\nshop\/etcd .* BreakGlassActive$/m);
    await checkout.paste(find(REMOVE, output));
    await expect.poll(() => readReason(), POLL).toBe('');
  });

  test('an expired override gets only a note, whose command removes it', async () => {
    await annotate(
      'pvc/data-etcd-0 etcd-guard.io/break-glass=lost etcd-guard.io/break-glass-until=2020-01-01T00:00:00Z',
    );
    await expect.poll(readPage, POLL).toMatch(/card fine.*has expired/s);
    const output = await showStatus();
    expect(output).not.toContain('REASON');
    await checkout.paste(find(REMOVE, output));
    expect(await checkout.paste('kubectl get pvc data-etcd-0 -n shop -o yaml')).not.toContain('break-glass');
  });

  test("status lists the etcd of a Deployment, and its command prints that etcd's EtcdGuard", async () => {
    const { admin } = cluster.api;
    await admin.create('/api/v1/namespaces', { metadata: { name: 'milvus' } });
    const labels = { app: 'milvus-etcd', 'pod-template-hash': 'abc' };
    const set = await admin.create('/apis/apps/v1/namespaces/milvus/replicasets', {
      metadata: { name: 'milvus-etcd-abc' },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: buildPodSpec() } },
    });
    const { name, uid } = set.metadata;
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid, controller: true }];
    const pods = '/api/v1/namespaces/milvus/pods';
    await admin.create(pods, { metadata: { name: `${name}-x`, labels, ownerReferences }, spec: buildPodSpec() });
    const status = { phase: 'Running', podIP: upgraded.etcd.member('etcd-0').host };
    await admin.patch(`${pods}/${name}-x/status`, { status });
    const output = await showStatus('-A');
    expect(output).toMatch(/^milvus\/milvus-etcd-abc-x +Pod +NoEtcdGuard$/m);
    expect(await checkout.paste(find(/kubectl exec .* init .*/, output))).toContain('kind: EtcdGuard');
  });

  test('an unfinished restore shows everywhere, in place of the outage that it causes', async () => {
    await annotate("statefulset/etcd etcd-guard.io/restore='swap 20260101-1 etcd-0'");
    await upgraded.etcd.stop();
    await checkout.paste('kubectl wait etcdguard/etcd -n shop --for=condition=Reachable=False');
    expect(await readReason()).toBe('RestoreUnfinished');
    const command = 'etcd-guard restore etcd -n shop --from etcd-0';
    expect(await showStatus()).toMatch(new RegExp(` RestoreUnfinished\n.*${command}`, 's'));
    await expect.poll(readPage, POLL).toContain(command);
  });

  test('status says that an etcd whose Ready members have never answered is not protected yet', async () => {
    await upgraded.runEtcd('closed');
    await expect.poll(() => readReason('closed'), POLL).toMatch(/^NotInForce/);
    await checkout.paste('kubectl wait etcdguard/etcd -n closed --for=condition=DeletionProtected');
    const output = await showStatus('-n closed');
    expect(output).toContain('closed/etcd: The leader and the quorum of this etcd are not protected yet');
    expect(await checkout.paste(find(/kubectl describe [^`]*/, output))).toContain('has ever been seen');
  });

  test('a search that gives up says so, and names init', async () => {
    const metadata = { generateName: 'large-', annotations: { large: 'x'.repeat(250_000) } };
    for (let count = 0; count < 34; count += 1) {
      await cluster.api.admin.create('/api/v1/namespaces/milvus/pods', { metadata, spec: buildPodSpec() });
    }
    const output = await showStatus('-A');
    expect(output).toMatch(/^shop\/etcd /m);
    expect(await checkout.show(find(/etcd-guard init -A/, output))).toContain('milvus/milvus-etcd');
  });

  test("the upgrade that explain advises for a name without etcd keeps the chart's other values", async () => {
    await cluster.upgrade('image.tag=mine');
    const advice = await checkout.paste('etcd-guard explain NoEtcdInName');
    await checkout.paste(`${UPGRADE} ${find(/--reset-then\S+ --set \S+/, advice)}`);
    expect(JSON.parse(await checkout.paste('helm get values etcd-guard -n etcd-guard -o json'))).toEqual({
      failurePolicy: 'Fail',
      image: { tag: 'mine' },
    });
  });

  test("the latest release's CRD stores the conditions, and its program takes the status over", async () => {
    const chart = await upgraded.unpackReleasedChart();
    await upgraded.paste(`helm upgrade etcd-guard ${chart} -n etcd-guard --reset-values`);
    await annotate('pod/etcd-1 etcd-guard.io/break-glass=lost');
    await checkout.paste('kubectl wait etcdguard/etcd -n shop --for=condition=OverridesEnded=False');
    await cluster.stopReplica();
    await annotate('statefulset/etcd etcd-guard.io/restore-');
    await cluster.startReplica(await buildEarlierProgram(LATEST_RELEASE));
    await expect.poll(() => readReason(), POLL).toBe('NoAgreedMemberList');
  });
});
