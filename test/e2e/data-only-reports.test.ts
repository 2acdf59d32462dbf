// What users and their scripts are told about an etcd cluster of which only the data is kept. The tests run in sequence.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { DataOnlyCluster, POLL } from '../harness/installations/data-only-cluster.ts';
import type { HelmEtcd } from '../harness/workloads/helm-etcd.ts';

const BOTH_HALVES = 'keeps only the data, and does not protect the leader or the quorum';

let cluster: DataOnlyCluster;
let etcd: HelmEtcd;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.157');
  etcd = await cluster.installProtected({ barrier: 'a password and TLS', replicas: 1, whenScaled: 'Delete' });
});

afterAll(() => cluster?.stop());

const run = (command: string) => cluster.checkout.attempt(`etcd-guard ${command} -n ${etcd.namespace}`);
const readPage = async () => (await fetch(`http://${cluster.guard.metricsAddress}/`)).text();

test('kubectl shows the reason and the deletion protection', async () => {
  await expect.poll(() => cluster.kubectl(etcd, 'get etcdguards -o wide'), POLL).toMatch(/ NeedsSecrets +\S+ +True /);
  const accepted = 'get etcdguard etcd -o jsonpath={.status.conditions[?(@.type=="Accepted")].message}';
  await expect.poll(() => cluster.kubectl(etcd, accepted), POLL).toContain(BOTH_HALVES);
});

test('kubectl shows no number of allowed disruptions, because 0 would read as locked down', async () => {
  const [header = '', row = ''] = (await cluster.kubectl(etcd, 'get etcdguards')).split('\n');
  const cell = row.slice(header.indexOf('DISRUPTIONS ALLOWED'), header.indexOf('AGE'));
  expect(cell).toMatch(/^ +$/);
});

test.each([
  ['status', 0],
  ['status --via=webhook', 0],
  ['check etcd-0', 3],
  ['check etcd-0 --via=direct', 3],
  ['check etcd-0 --via=webhook', 3],
])('%s says both halves, and exits with %i', async (command, exitCode) => {
  expect(await run(command)).toMatchObject({ exitCode, stdout: expect.stringContaining(BOTH_HALVES) });
});

test.each(['auto', 'webhook'])('wait --via=%s says both halves, and times out', async (via) => {
  const result = await run(`wait etcd-0 --for=deletable --via=${via} --timeout=0s`);
  expect(result).toMatchObject({ exitCode: 1, stdout: '', stderr: expect.stringContaining(BOTH_HALVES) });
});

test('check does not approve the drain of its node, and leaves the node out of the order', async () => {
  const stdout = expect.stringMatching(/etcd-0 +\? \(Unverifiable\)/);
  expect(await run(`check node/${etcd.nodeName}`)).toMatchObject({ exitCode: 3, stdout });
  const report: unknown = JSON.parse((await run(`check node/${etcd.nodeName} -o json`)).stdout);
  expect(report).toMatchObject({ nodes: [{ decision: 'unknown' }], order: [] });
});

test('the status page says both halves', async () => {
  await expect.poll(readPage, POLL).toContain(BOTH_HALVES);
});

test('no metric says that the leader is missing, or that the namespace lacks its label', async () => {
  const metrics = await cluster.guard.readMetrics();
  expect(metrics).toMatch(/^etcdguard_unguarded_pods{.*reason="NeedsSecrets".*} 1$/m);
  expect(metrics).not.toMatch(/^etcdguard_cluster_has_leader{|reason="NamespaceNotLabelled"/m);
});

test('after a scale-down to 0, the status says why the pod does not return, and its command brings it back', async () => {
  await etcd.scale(0);
  await cluster.kubectl(etcd, 'scale statefulset etcd --replicas=1');
  await expect.poll(async () => (await run('status')).stdout, POLL).toContain('A scale-up waits');
  expect(await cluster.kubectl(etcd, 'get pods')).toContain('No resources found');

  await cluster.checkout.paste(/kubectl patch pvc [^`]+/.exec((await run('status')).stdout)?.[0] ?? 'false');
  await etcd.awaitRollout();
  expect(await etcd.hasData()).toBe(true);
});
