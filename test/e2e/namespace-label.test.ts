import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { readBlock } from '../harness/docs/blocks.ts';
import { LASTING_LEADER, startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { findFreePort } from '../harness/network/loopback.ts';

const PROTECT = 'etcd-guard.io/protect';
const POLL = { timeout: 60_000, interval: 500 };

let cluster: AutoProtected;
let checkout: Checkout;
let etcd: EtcdCluster;

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'));
  checkout = await Checkout.create(cluster.api, { program: inject('program') });
  const hosts = ['127.0.0.221', '127.0.0.222', '127.0.0.223'];
  etcd = await startEtcdCluster({ ...LASTING_LEADER, members: 3, hosts, clientPort: await findFreePort(hosts[0]) });
  await etcd.moveLeader('etcd-0');
}, 180_000);

afterAll(async () => {
  await checkout?.remove();
  await cluster?.stop();
  await etcd?.stop();
});

const apply = (object: object) => checkout.paste(`kubectl apply -f - <<<'${JSON.stringify(object)}'`);
const applyNamespace = (name: string) => apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
const readLabel = async (name: string) =>
  (await cluster.api.admin.get(`/api/v1/namespaces/${name}`)).metadata.labels?.[PROTECT];
const tryDeleteLeader = () =>
  cluster.api.admin.delete('/api/v1/namespaces/shop/pods/etcd-0', { dryRun: ['All'] }).then(() => 'allowed', String);

function applyGuard(namespace: string): Promise<string> {
  const spec = { selector: { matchLabels: { app: 'etcd' } }, suspend: true };
  return apply({ apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', metadata: { name: 'own', namespace }, spec });
}

async function runEtcd(namespace: string): Promise<void> {
  const labels = { app: 'etcd' };
  const command = ['etcd', `--listen-client-urls=http://0.0.0.0:${etcd.member('etcd-0').port}`];
  const template = { metadata: { labels }, spec: { containers: [{ name: 'etcd', image: 'etcd:test', command }] } };
  const spec = { replicas: 3, serviceName: 'etcd', selector: { matchLabels: labels }, template };
  await applyNamespace(namespace);
  await cluster.run(namespace, { metadata: { name: 'etcd' }, spec }, etcd);
}

test("init's protection comes back after the namespace's own manifest is applied again", async () => {
  await runEtcd('shop');
  await checkout.paste(`'${process.execPath}' '${inject('program')}' init -n shop | kubectl apply -f -`);
  await expect
    .poll(() => checkout.paste("kubectl get etcdguards -n shop -l '!etcd-guard.io/made-by'"), POLL)
    .toContain('3/3');
  expect(await readLabel('shop')).toBe('enabled');

  await applyNamespace('shop');
  await expect.poll(() => readLabel('shop'), POLL).toBe('auto');
  await expect.poll(tryDeleteLeader, POLL).toContain('etcd-0 leads');
  await expect
    .poll(() => checkout.paste('kubectl get events -n shop --field-selector=reason=LabelRestored'), POLL)
    .toContain('etcdguard/etcd');
}, 180_000);

test('a suspended EtcdGuard without pods brings the label, except in kube-system and etcd-guard', async () => {
  await applyNamespace('empty');
  for (const namespace of ['kube-system', 'etcd-guard', 'empty']) await applyGuard(namespace);
  await expect.poll(() => readLabel('empty'), POLL).toBe('auto');
  expect([await readLabel('kube-system'), await readLabel('etcd-guard')]).toEqual([undefined, undefined]);
  expect(cluster.log).not.toContain('auto-protect is held up');

  await checkout.paste(readBlock('docs/reference/etcdguard.md:label-namespace', { NAMESPACE: 'empty' }));
  expect(await readLabel('empty')).toBe('enabled');
}, 180_000);

test("removing the automatic EtcdGuards leaves the label wherever a user's EtcdGuard remains", async () => {
  await runEtcd('found');
  await expect.poll(() => checkout.show('kubectl get etcdguards -n found'), POLL).toContain('3/3');
  await cluster.install('autoProtect.enabled=false');
  await checkout.paste(readBlock('docs/protect/auto-protect.md:remove-guards'));
  expect(await checkout.paste('kubectl get etcdguards -n found -o name')).toBe('');
  expect([await readLabel('found'), await readLabel('shop')]).toEqual([undefined, 'auto']);
  expect(await tryDeleteLeader()).toContain('etcd-0 leads');
}, 180_000);
