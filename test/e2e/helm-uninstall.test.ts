import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { readInlineCode } from '../harness/docs/inline-code.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { RunbookShell } from '../harness/docs/runbook-shell.ts';
import { headlessService, StatefulEtcd, statefulSet } from '../harness/workloads/stateful-etcd.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/db';
const POLL = { timeout: 60_000, interval: 500 };
const NAMES: Readonly<Record<string, string>> = {
  NAME: 'db',
  NS: 'default',
  RELEASE: 'db',
  REVISION: '1',
};

let cluster: GuardedCluster;
let db: StatefulEtcd;
let shell: RunbookShell;
let chart: TemporaryDirectory;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  const { api } = cluster;
  await cluster.registerFrom('60-webhook.yaml');
  db = await StatefulEtcd.start(api, { name: 'db', firstHost: 191 });
  await api.startControllerManager(['statefulset', 'garbagecollector']);
  shell = await RunbookShell.open(api, db.etcd, inject('program'));
  chart = await createTemporaryDirectory('etcd-chart');
  await writeChart(chart.path);
  await run(`helm install db ${chart.path}`);
  await db.waitForRollout();
  await api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: {
      name: 'db',
      namespace: 'default',
      // Reconcile every second instead of every 30.
      annotations: { 'etcd-guard.io/watch-until': '2100-01-01T00:00:00Z' },
    },
    spec: { selector: { matchLabels: { app: 'db' } } },
  });
});

afterAll(async () => {
  await shell?.close();
  await db?.stop();
  await cluster?.stop();
  await chart?.remove();
});

async function writeChart(path: string): Promise<void> {
  const pods = { replicas: 3, port: db.etcd.member('db-0').port };
  const metadata = { name: 'db', namespace: 'default', labels: { version: 'good' } };
  await mkdir(join(path, 'templates'));
  for (const [file, content] of Object.entries({
    'Chart.yaml': { apiVersion: 'v2', name: 'db', version: '1.0.0' },
    'templates/service.yaml': headlessService('db'),
    'templates/statefulset.yaml': { ...statefulSet({ name: 'db' }, pods), metadata },
  })) {
    await writeFile(join(path, file), stringify(content));
  }
}

/** Stops at the first command that fails. Does not throw. */
async function paste(commands: string): Promise<CommandResult> {
  return shell.run(`helm() { '${await findHelmBinary()}' "$@"; }\n${commands}`, '');
}

async function run(commands: string): Promise<string> {
  const { exitCode, stdout, stderr } = await paste(commands);
  if (exitCode !== 0) throw new Error(`${commands}: ${stderr}`);
  return stdout;
}

const readStatus = async () => (await cluster.api.admin.get(GUARD)).status;
const listPodUids = async () => (await db.listPods()).map(({ metadata }) => metadata.uid);
const listReleased = () => run('kubectl get service/db statefulset/db --ignore-not-found -o name');

test('an uninstall that etcd-guard stopped halfway shows in REASON, and the documented rollback undoes it', async () => {
  const tryDeletion = async () => (await paste('kubectl delete statefulset db --dry-run=server')).stderr;
  await expect.poll(tryDeletion, POLL).toContain('would stop etcd cluster default/db');
  const pods = await listPodUids();

  expect((await paste('helm uninstall db')).stderr).toContain('failed to delete release');
  expect(await listReleased()).toBe('statefulset.apps/db');
  await expect.poll(() => run('kubectl get etcdguards'), POLL).toContain('ServiceMissing');

  await run(readBlock('docs/operate/remove-etcd.md:helm-rollback', NAMES));
  expect(await listReleased()).toBe('service/db\nstatefulset.apps/db');
  expect(await run('helm status db')).toContain('STATUS: deployed');
  await expect.poll(readStatus, POLL).not.toMatchObject({ reason: 'ServiceMissing' });
  expect(await listPodUids()).toEqual(pods);
});

test('the rollback for Flux undoes a stopped uninstall although helm-controller owns a changed field', async () => {
  await run('kubectl label statefulset db version=bad --overwrite --field-manager=helm-controller');
  expect((await paste('helm uninstall db')).stderr).toContain('failed to delete release');

  const isHelm3 = (await run('helm version --short')).startsWith('v3.');
  const commands = readBlock('docs/install/gitops.md:roll-back-release', NAMES);
  await run(isHelm3 ? commands.replace(' --server-side=true --force-conflicts', '') : commands);
  expect(await listReleased()).toBe('service/db\nstatefulset.apps/db');
  expect(await run('helm status db')).toContain('STATUS: deployed');
});

test('the documented uninstall leaves nothing', async () => {
  await run(readBlock('docs/operate/remove-etcd.md:helm-uninstall', NAMES));
  expect(await listReleased()).toBe('');
  await expect.poll(listPodUids, POLL).toEqual([]);
  await run(readBlock('docs/operate/remove-etcd.md:delete-guard', NAMES));
  expect(await run('kubectl get etcdguards -o name')).toBe('');
});

test("an EtcdGuard in etcd's chart outlasts the uninstall once it has the annotation of the page", async () => {
  const annotations = parse(readInlineCode('docs/operate/remove-etcd.md', 'helm.sh/resource-policy'));
  const writeGuard = (metadata: object) => {
    const spec = { selector: { matchLabels: { app: 'db' } }, policy: { deletionProtection: true } };
    const guard = { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard', metadata, spec };
    return writeFile(join(chart.path, 'templates/guard.yaml'), stringify(guard));
  };
  await writeGuard({ name: 'db' });
  await run(`helm install db ${chart.path}`);
  await writeGuard({ name: 'db', annotations });
  await run(`helm upgrade db ${chart.path}`);

  await run(readBlock('docs/operate/remove-etcd.md:helm-uninstall', NAMES));
  expect(await run('helm list --uninstalling --deployed --failed --short')).toBe('');
  expect(await listReleased()).toBe('');
  expect(await run('kubectl get etcdguards -o name')).toBe('etcdguard.etcd-guard.io/db');
});
