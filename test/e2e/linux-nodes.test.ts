// The real scheduler places etcd-guard's replicas, on a cluster whose Windows node has no taint.
import { execa } from 'execa';
import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { CHART } from '../../scripts/chart/files.ts';
import { findOnly, render, ROOT } from '../deploy/manifests.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { startKubelet, type Kubelet } from '../harness/kubernetes/kubelet.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary, HELM_MAJORS, type HelmMajor } from '../harness/programs/helm.ts';

const POLL = { timeout: 60_000, interval: 250 };
/** The operating system and the pool of each node. */
const NODES = {
  linux: ['linux', 'main'],
  windows: ['windows', 'main'],
  spare: ['linux', 'spare'],
} as const;

let api: KubeApiserver;
let directory: TemporaryDirectory;
const kubelets: Kubelet[] = [];

beforeAll(async () => {
  directory = await createTemporaryDirectory('linux-nodes');
  await symlink(join(ROOT, 'deploy'), join(directory.path, 'deploy'));
  api = await startKubeApiserver();
  const controllers = ['deployment', 'replicaset', 'garbagecollector', 'resourcequota', 'serviceaccount'];
  await Promise.all([api.startControllerManager(controllers), api.startScheduler()]);
  for (const [nodeName, [os, pool]] of Object.entries(NODES)) {
    kubelets.push(await startKubelet({ api, nodeName, run: () => Promise.resolve({ stop: () => Promise.resolve() }) }));
    const labels = { 'kubernetes.io/hostname': nodeName, 'kubernetes.io/os': os, pool };
    await api.admin.patch(`/api/v1/nodes/${nodeName}`, { metadata: { labels }, spec: { taints: [] } });
  }
});

afterEach(async () => {
  await api.kubectl('delete', 'deployment/etcd-guard', '-n=etcd-guard', '--cascade=foreground', '--ignore-not-found');
});

afterAll(async () => {
  await Promise.all(kubelets.map((kubelet) => kubelet.stop()));
  await api?.stop();
  await directory?.remove();
});

async function listNodesOfReplicas(): Promise<readonly string[]> {
  const pods = await api.admin.list('/api/v1/namespaces/etcd-guard/pods');
  return pods.map(({ spec }) => String(spec?.['nodeName'])).toSorted();
}

async function helm(major: HelmMajor, verb: string, ...args: readonly string[]): Promise<void> {
  const words = [verb, 'etcd-guard', ...args, '-n=etcd-guard', `--kubeconfig=${api.kubeconfig}`];
  await execa(await findHelmBinary(major), words, { cwd: directory.path, env: { HOME: directory.path } });
}

test.each(HELM_MAJORS)("Helm %d adds Linux to the user's nodeSelector, whose keys win", async (major) => {
  await helm(major, 'install', CHART, '--create-namespace', '--set=nodeSelector.pool=main');
  await expect.poll(listNodesOfReplicas, POLL).toEqual(['linux', 'linux']);

  await helm(major, 'upgrade', CHART, '--reuse-values', String.raw`--set=nodeSelector.kubernetes\.io/os=windows`);
  await expect.poll(listNodesOfReplicas, POLL).toEqual(['windows', 'windows']);

  await helm(major, 'upgrade', CHART, '--reset-values');
  await expect.poll(listNodesOfReplicas, POLL).not.toContain('windows');
  await helm(major, 'uninstall');
});

test.each([
  [
    'a strategic merge patch',
    '{kind: Deployment, metadata: {name: etcd-guard}, spec: {template: {spec: {nodeSelector: {pool: main}}}}}',
    ['linux', 'linux'],
  ],
  [
    'a JSON patch that sets the whole field',
    '- {op: add, path: /spec/template/spec/nodeSelector, value: {pool: spare}}',
    ['spare', 'spare'],
  ],
])("with kustomize, the user's nodeSelector still works in %s", async (_title, patch, expected) => {
  const kustomization = { resources: ['deploy'], patches: [{ target: { kind: 'Deployment' }, patch }] };
  await writeFile(join(directory.path, 'kustomization.yaml'), JSON.stringify(kustomization));
  const objects = await render(await findCurrentKubectl(), directory.path);
  await api.apply(
    ...['Namespace', 'ServiceAccount', 'Deployment'].map((kind) => findOnly(objects, kind, 'etcd-guard')),
  );
  await expect.poll(listNodesOfReplicas, POLL).toEqual(expected);
});
