import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { stringify } from 'yaml';
import { RunbookShell } from '../harness/docs/runbook-shell.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { headlessService, StatefulEtcd, statefulSet } from '../harness/workloads/stateful-etcd.ts';

const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/db';
const WEBHOOKS = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
const POLL = { timeout: 60_000, interval: 500 };
const SCALE_TO_ZERO = 'kubectl scale statefulset db --replicas=0';
const LOSS_WARNING = 'Warning: All data of etcd cluster default/db is lost with its pods: it is on an emptyDir.';

let cluster: GuardedCluster;
let db: StatefulEtcd;
let shell: RunbookShell;
let chart: TemporaryDirectory;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  const { api } = cluster;
  await cluster.registerFrom('60-webhook.yaml');
  db = await StatefulEtcd.start(api, { name: 'db', firstHost: 201 });
  await api.startControllerManager(['statefulset', 'garbagecollector']);
  shell = await RunbookShell.open(api, db.etcd, inject('program'));
  chart = await createTemporaryDirectory('etcd-chart');
  await api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'db', namespace: 'default' },
    spec: { selector: { matchLabels: { app: 'db' } }, policy: { shutdown: 'Allow', deletionProtection: true } },
  });
});

afterAll(async () => {
  await shell?.close();
  await db?.stop();
  await cluster?.stop();
  await chart?.remove();
});

async function paste(commands: string): Promise<CommandResult> {
  return shell.run(`helm() { '${await findHelmBinary()}' "$@"; }\n${commands}`, '');
}

/** Installs an etcd cluster whose pods have an emptyDir or a PVC at /data, and these arguments. */
async function install(args: readonly string[], { hasClaims = false } = {}): Promise<void> {
  const { port } = db.etcd.member('db-0');
  const ports = [{ name: 'client', containerPort: port }];
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const spec = {
    containers: [{ name: 'etcd', image: 'etcd:test', args, ports, volumeMounts }],
    volumes: hasClaims ? [] : [{ name: 'data', emptyDir: {} }],
  };
  await mkdir(join(chart.path, 'templates'), { recursive: true });
  for (const [file, content] of Object.entries({
    'Chart.yaml': { apiVersion: 'v2', name: 'db', version: '1.0.0' },
    'templates/service.yaml': headlessService('db'),
    'templates/statefulset.yaml': statefulSet(
      { name: 'db', podManagementPolicy: 'Parallel', claims: hasClaims },
      { replicas: 3, port, spec },
    ),
  })) {
    await writeFile(join(chart.path, file), stringify(content));
  }
  expect(await paste(`helm install db ${chart.path}`)).toMatchObject({ exitCode: 0 });
  await db.waitForRollout();
  const scaleToOne = async () => (await paste('kubectl scale statefulset db --replicas=1 --dry-run=server')).stderr;
  await expect.poll(scaleToOne, POLL).toContain('[1 of 3 voters would stay healthy; it needs 2]');
}

const listPodUids = async () => (await db.listPods()).map(({ metadata }) => metadata.uid);

test('with shutdown: Allow, an etcd cluster on emptyDirs is scaled to 0 only after the printed suspension', async () => {
  await install(['--data-dir=/data/etcd']);
  const pods = await listPodUids();

  const { exitCode, stderr } = await paste(SCALE_TO_ZERO);
  expect(stderr).toContain('\nAll of its data would be lost: it is on an emptyDir.\n');
  expect(exitCode).toBe(1);
  const edit = await paste(`kubectl patch statefulset db -p '{"spec":{"replicas":0}}'`);
  expect(edit.stderr).toContain('Reason: QuorumAtRisk');
  expect(await listPodUids()).toEqual(pods);

  const [suspend = ''] = /kubectl patch etcdguard .*/.exec(stderr) ?? [];
  expect(await paste(`${suspend}\n${SCALE_TO_ZERO} --dry-run=server`)).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining(LOSS_WARNING),
  });
  await cluster.api.admin.patch(GUARD, { spec: { suspend: false } });
});

test('its StatefulSet can still be deleted, so helm uninstall works', async () => {
  expect(await paste('kubectl delete statefulset db --dry-run=server')).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining(LOSS_WARNING),
  });
  expect(await paste('helm uninstall db')).toMatchObject({ exitCode: 0 });
  await expect.poll(listPodUids, POLL).toEqual([]);
});

test('an etcd cluster with an unreadable config file is not scaled to 0 if no volume outlives its pods', async () => {
  await install(['--config-file=/etc/etcd.yaml']);
  expect(await paste(SCALE_TO_ZERO)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('All of its data would be lost: it is on no volume that outlives the pod.'),
  });
  expect(await paste('helm uninstall db')).toMatchObject({ exitCode: 0 });
  await expect.poll(listPodUids, POLL).toEqual([]);
});

test('an etcd cluster with an unreadable config file and a PVC is scaled to 0', async () => {
  await install(['--config-file=/etc/etcd.yaml'], { hasClaims: true });
  expect(await paste(SCALE_TO_ZERO)).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining('is allowed (policy.shutdown: Allow): etcd stops.'),
  });
  await expect.poll(listPodUids, POLL).toEqual([]);
});

test('a scale-down to 0 on emptyDirs that was not reviewed leaves a quorum, until the printed suspension', async () => {
  expect(await paste('helm uninstall db')).toMatchObject({ exitCode: 0 });
  await install(['--data-dir=/data/etcd']);
  // As if the review had timed out.
  const skipReview = { webhooks: [{ name: 'statefulsets.etcd-guard.io', $patch: 'delete' }] };
  await cluster.api.admin.merge(WEBHOOKS, skipReview);
  await expect.poll(() => paste(SCALE_TO_ZERO), POLL).toMatchObject({ exitCode: 0 });

  const readDenials = async () => (await paste('kubectl get events --field-selector reason=FailedDelete')).stdout;
  await expect.poll(readDenials, POLL).toContain('StatefulSet db is scaled to 0, but the data of db-');
  await expect.poll(listPodUids, POLL).toHaveLength(2);
  const [pod] = await db.listPods();
  const { stderr } = await paste(`kubectl delete pod ${pod?.metadata.name}`);
  expect(stderr).toContain('\n  kubectl scale statefulset db -n default --current-replicas=0 --replicas=3\n');

  const [suspend = ''] = /kubectl patch etcdguard .*/.exec(stderr) ?? [];
  // The controller may retry by itself, and delete the pod between the two commands.
  expect((await paste(suspend)).stderr).toMatch(/^$|^Error from server \(NotFound\): pods /);
  await expect.poll(listPodUids, POLL).toEqual([]);
});
