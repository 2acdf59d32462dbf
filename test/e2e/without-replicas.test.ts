import { delimiter, dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CHART } from '../../scripts/chart/files.ts';
import { ROOT } from '../deploy/manifests.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { readInlineCode } from '../harness/docs/inline-code.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { installChart } from '../harness/installations/auto-protected.ts';
import { NO_SERVICE_ADDRESSES, startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const OWN = '--namespace=etcd-guard';

let api: KubeApiserver;
let home: TemporaryDirectory;

// There is no kubelet, so no replica ever runs.
beforeAll(async () => {
  [api, home] = await Promise.all([
    startKubeApiserver({ args: NO_SERVICE_ADDRESSES }),
    createTemporaryDirectory('without-replicas'),
  ]);
  await api.startControllerManager(['deployment', 'replicaset', 'resourcequota', 'namespace', 'garbagecollector']);
});

afterAll(async () => {
  await api?.stop();
  await home?.remove();
});

/** Runs the commands in the checkout, and returns their output. */
async function paste(commands: string): Promise<string> {
  const programs = [await findHelmBinary(), requireBinary('kubectl', api.binaries)];
  const PATH = [...programs.map((program) => dirname(program)), process.env['PATH']].join(delimiter);
  const env = { PATH, KUBECONFIG: api.kubeconfig, HOME: home.path };
  const { stdout } = await runInShell(commands, { cwd: ROOT, env });
  return stdout;
}

async function countReplicas(): Promise<number> {
  return (await api.admin.list('/api/v1/namespaces/etcd-guard/pods')).length;
}

describe('a namespace that limits CPU', () => {
  const metadata = { name: 'cpu', namespace: 'etcd-guard' };

  test.each([
    ['ResourceQuota', { hard: { 'limits.cpu': '4' } }, 'must specify limits.cpu'],
    [
      'LimitRange',
      { limits: [{ type: 'Container', default: { cpu: '200m' } }] },
      'must be less than or equal to cpu limit',
    ],
  ])('rejects the pods with a %s, until the documented limit is set', async (kind, spec, rejection) => {
    await api.apply(
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'etcd-guard' } },
      { apiVersion: 'v1', kind, metadata, spec },
    );
    await installChart(api);
    const listEvents = readBlock('docs/install/platforms.md:failed-create');
    await until('the Events name the cause', async () => (await paste(listEvents)).includes(rejection));
    expect(await countReplicas()).toBe(0);

    await paste(readBlock('docs/install/platforms.md:cpu-limit', { CHART }));
    await until('the pods are created', async () => (await countReplicas()) > 0);

    await api.kubectl('delete', OWN, 'deployment/etcd-guard', '--cascade=foreground');
    await api.kubectl('delete', OWN, `${kind}/cpu`);
  });
});

test("etcd's node can be drained after the documented steps for deleting a cluster", async () => {
  const drain = () => api.kubectl('drain', 'node-a', '--force', '--timeout=20s');
  const labels = { app: 'etcd' };
  await installChart(api);
  await api.apply(
    { apiVersion: 'v1', kind: 'Node', metadata: { name: 'node-a' } },
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop', labels: { 'etcd-guard.io/protect': 'auto' } } },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'etcd-0', namespace: 'shop', labels },
      // Without a grace period, the deletion needs no kubelet.
      spec: { nodeName: 'node-a', terminationGracePeriodSeconds: 0, containers: [{ name: 'etcd', image: 'etcd' }] },
    },
  );
  await paste('kubectl create pdb etcd -n shop --selector=app=etcd --min-available=1');
  const containerStatuses = [{ name: 'etcd', ready: true, state: { running: {} } }];
  await api.admin.patch('/api/v1/namespaces/shop/pods/etcd-0/status', {
    status: { phase: 'Running', containerStatuses },
  });
  const tryDeletion = () => api.kubectl('delete', 'pod', 'etcd-0', '--namespace=shop', '--dry-run=server');
  await until('the webhook is active', async () => (await tryDeletion()).exitCode !== 0);
  expect((await drain()).stderr).toContain('failed calling webhook');

  await paste(readBlock('docs/operate/remove-etcd.md:uninstall-guard'));
  await paste(readInlineCode('docs/operate/remove-etcd.md', 'kubectl delete pdb', { PDB: 'etcd', NS: 'shop' }));
  expect(await drain()).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('node/node-a drained') });
  expect((await api.kubectl('get', 'pdb', '--all-namespaces')).stdout).toBe('');
});
