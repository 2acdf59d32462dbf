import { execa } from 'execa';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { putInOrder } from '../deploy/installations.ts';
import { DEPLOY, readKustomization, findOnly, readOwnObjects, renderTogether } from '../deploy/manifests.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { install } from '../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type RunningPod } from '../harness/kubernetes/kubelet.ts';
import { until } from '../harness/processes/until.ts';

const kubectl = await findCurrentKubectl();
const NAMESPACE = '/api/v1/namespaces/etcd-guard';
const DEPLOYMENT = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
const CONTROL_PLANE = 'node-role.kubernetes.io/control-plane';

/** The components that can't run on a single plain worker node, each with the error that its pods report. */
const LACKING = {
  'control-plane': "didn't match Pod's node affinity",
  'client-certificate': '"etcd-guard-client-ca" not found',
  'given-certificate': '"etcd-guard-serving" not found',
  'metrics-auth': '"etcd-guard-metrics-tls" not found',
  'host-network': "didn't have free ports",
};

const volumesSchema = z
  .array(
    z.object({
      secret: z.object({ secretName: z.string() }).optional(),
      configMap: z.object({ name: z.string() }).optional(),
    }),
  )
  .default([]);

const rolloutSchema = z.object({
  metadata: z.object({ generation: z.number() }),
  spec: z.object({ replicas: z.number() }),
  status: z.looseObject({ conditions: z.array(z.object({ reason: z.string() })) }),
});

const rendered = new Map<string, readonly unknown[]>();

/** The Namespace and the Deployment of the guard with these components. */
async function renderGuardWith(...components: readonly string[]): Promise<readonly unknown[]> {
  const known = rendered.get(components.join());
  if (known !== undefined) return known;
  const folders = components.map((name) => `webhook/components/${name}`);
  const objects = await renderTogether(kubectl, ['webhook'], folders);
  const items = ['Namespace', 'Deployment'].map((kind) => findOnly(objects, kind, 'etcd-guard'));
  rendered.set(components.join(), items);
  return items;
}

/** As `kubectl rollout status`. */
function waitForRollout(api: KubeApiserver, path = DEPLOYMENT): Promise<string> {
  const readEnd = async (): Promise<string | false> => {
    const { metadata, spec, status } = rolloutSchema.parse(JSON.parse(await api.admin.requestText('GET', path)));
    if (status.observedGeneration !== metadata.generation) return false;
    if (status.conditions.some(({ reason }) => reason === 'ProgressDeadlineExceeded')) return 'failed';
    const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
    return counts.every((count) => count === spec.replicas) && 'finished';
  };
  return until('the rollout ends', readEnd, { timeoutMs: 60_000 });
}

async function listNodesOfReplicas(api: KubeApiserver): Promise<readonly unknown[]> {
  const pods = await api.admin.list(`${NAMESPACE}/pods`);
  const staying = pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  return staying.map(({ spec }) => spec?.['nodeName']);
}

describe('a rollout of etcd-guard, with the real scheduler and controllers', () => {
  let api: KubeApiserver;
  const kubelets: Kubelet[] = [];

  beforeAll(async () => {
    api = await startKubeApiserver();
    await Promise.all([api.startControllerManager(['deployment', 'replicaset']), api.startScheduler()]);
    await addNode('worker');
    await api.apply(...(await renderGuardWith()));
  });

  afterAll(async () => {
    await Promise.all(kubelets.map((kubelet) => kubelet.stop()));
    await api?.stop();
  });

  /** Like a kubelet, fails to start a pod whose Secret or ConfigMap is missing. */
  async function run({ spec }: KubeObject): Promise<RunningPod> {
    for (const { secret, configMap } of volumesSchema.parse(spec?.['volumes'])) {
      if (secret) await api.admin.get(`${NAMESPACE}/secrets/${secret.secretName}`);
      if (configMap) await api.admin.get(`${NAMESPACE}/configmaps/${configMap.name}`);
    }
    return { stop: () => Promise.resolve() };
  }

  async function addNode(nodeName: string, role?: string): Promise<void> {
    kubelets.push(await startKubelet({ api, nodeName, run }));
    await api.admin.patch(`/api/v1/nodes/${nodeName}`, {
      metadata: { labels: { 'kubernetes.io/hostname': nodeName, ...(role && { [role]: '' }) } },
      spec: { taints: role ? [{ key: role, effect: 'NoSchedule' }] : [] },
    });
  }

  async function apply(...components: readonly string[]): Promise<void> {
    const [namespace, deployment] = await renderGuardWith(...components);
    await api.apply(namespace);
    await api.admin.requestText('PUT', DEPLOYMENT, deployment);
  }

  /** Retries, because the Deployment's status shows the previous, failed rollout for a moment. */
  async function reset(): Promise<void> {
    await apply();
    await until('the guard runs without components', async () => (await waitForRollout(api)) === 'finished');
  }

  test('finishes with all components that have no prerequisites', async () => {
    const all = join(DEPLOY, 'webhook/components');
    const others = readdirSync(all)
      .filter((name) => !Object.hasOwn(LACKING, name))
      .filter((name) => readFileSync(join(all, name, 'kustomization.yaml')).includes('kind: Deployment'));
    expect(others).toContain('openshift');
    await apply(...putInOrder(others));
    expect(await waitForRollout(api)).toBe('finished');
  });

  test.each(Object.entries(LACKING))(
    'fails at its deadline if %s lacks a prerequisite, says why, and keeps etcd-guard available',
    async (component, why) => {
      await reset();
      await apply(component);
      expect((await api.admin.get(DEPLOYMENT)).spec).toMatchObject({
        progressDeadlineSeconds: 120,
      });
      await until(why, async () => {
        const pods = await api.admin.requestText('GET', `${NAMESPACE}/pods`);
        return pods.replaceAll('\\"', '"').includes(why);
      });
      // Shorten the deadline instead of waiting for it.
      await api.admin.patch(DEPLOYMENT, { spec: { progressDeadlineSeconds: 1 } });
      expect(await waitForRollout(api)).toBe('failed');
      await expect
        .poll(async () => (await api.admin.get(DEPLOYMENT)).status, { timeout: 15_000 })
        .toMatchObject({ availableReplicas: component === 'host-network' ? 1 : 2 });
    },
  );

  test.each([
    ['EKS', 'eks.amazonaws.com/nodegroup'],
    ['GKE', 'cloud.google.com/gke-boot-disk'],
    ['AKS', 'kubernetes.azure.com/agentpool'],
  ])('finishes with control-plane on workers of %s', async (_, label) => {
    await reset();
    await api.admin.patch('/api/v1/nodes/worker', { metadata: { labels: { [label]: 'any' } } });
    await apply('control-plane');
    expect(await waitForRollout(api)).toBe('finished');
    await api.admin.patch('/api/v1/nodes/worker', { metadata: { labels: { [label]: null } } });
  });

  test('puts no replica on a worker if there is a control-plane node, even a full one', async () => {
    await reset();
    await addNode('cp', CONTROL_PLANE);
    await api.admin.create('/api/v1/namespaces/default/pods', {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'large' },
      spec: {
        nodeName: 'cp',
        containers: [{ name: 'main', image: 'none', resources: { requests: { cpu: '8' } } }],
      },
    });
    await apply('control-plane');
    expect(await waitForRollout(api)).toBe('finished');
    expect(await listNodesOfReplicas(api)).toEqual(['cp', 'cp']);
  });

  test('finishes with what init prints for RKE2 with the profile cis and a custom data-dir', async () => {
    await reset();
    await install(api, []);
    // Use the real kubectl, because init's output depends on what `kubectl apply` has stored.
    const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: await renderGuardWith() });
    expect(await api.kubectlWith(list, 'apply', '-f', '-')).toMatchObject({ exitCode: 0 });
    const args = JSON.stringify(['server', '--profile', 'cis', '--data-dir', '/data/rke2']);
    for (const name of ['server-1', 'server-2', 'server-3']) {
      await addNode(name, 'node-role.kubernetes.io/etcd');
      await api.admin.patch(`/api/v1/nodes/${name}/status`, {
        metadata: { annotations: { 'rke2.io/node-args': args } },
        status: { nodeInfo: { kubeletVersion: 'v1.34.3+rke2r1' } },
      });
    }
    const line = ['init', '--namespace=kube-system', `--kubeconfig=${api.kubeconfig}`];
    const { stdout } = await execa(process.execPath, [inject('program'), ...line]);
    expect(await api.kubectlWith(stdout, 'apply', '-f', '-')).toMatchObject({ exitCode: 0 });
    expect(await waitForRollout(api)).toBe('finished');
    expect((await listNodesOfReplicas(api)).join()).toMatch(/^server-\d,server-\d$/);
    const pods = await api.admin.requestText('GET', `${NAMESPACE}/pods`);
    expect(pods).toContain('"path":"/data/rke2/server/tls/etcd"');
    expect(pods).toContain('"type":"spc_t"');
    // With that profile only the user etcd may read server-ca.crt.
    expect(pods).toContain('--control-plane-ca=/etc/etcd-guard/node/client.crt');
    const standIns = '/apis/apps/v1/namespaces/etcd-control-plane/deployments/etcd-stand-in';
    expect(await waitForRollout(api, standIns)).toBe('finished');
  });

  test('allows evicting unready replicas', async () => {
    const guard = 'etcd-guard';
    const name = `${guard}-0`;
    const budget = findOnly(readOwnObjects(readKustomization('webhook')), 'PodDisruptionBudget');
    await api.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: guard } }, budget, {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, namespace: guard, labels: { 'app.kubernetes.io/name': guard } },
      spec: { nodeName: 'node-0', containers: [{ name: guard, image: guard }] },
    });
    const pod = `/api/v1/namespaces/${guard}/pods/${name}`;
    // Simulate a broken pod, which runs but never becomes Ready.
    await api.admin.merge(`${pod}/status`, {
      status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'False' }] },
    });
    const evicted = await api.admin
      .requestText('POST', `${pod}/eviction`, {
        apiVersion: 'policy/v1',
        kind: 'Eviction',
        metadata: { name, namespace: guard },
      })
      .then(
        () => true,
        (error: unknown) => {
          expect(String(error)).toContain('disruption budget');
          return false;
        },
      );
    expect(evicted).toBe(true);
  });
});

describe('the replicas of etcd-guard, with the real scheduler and controllers', () => {
  const NODES = ['node-a', 'node-b', 'node-c'];
  let api: KubeApiserver;
  let kubelets: readonly Kubelet[] = [];
  /** Old pods stay in Terminating until the test ends, as they do during their shutdown delay. */
  const shutdown = Promise.withResolvers<void>();
  const run = () => Promise.resolve({ stop: () => shutdown.promise });

  beforeAll(async () => {
    api = await startKubeApiserver();
    await Promise.all([api.startControllerManager(['deployment', 'replicaset']), api.startScheduler()]);
    kubelets = await Promise.all(NODES.map((nodeName) => startKubelet({ api, nodeName, run })));
    // The scheduler prefers the emptiest node, which is node-c.
    for (const nodeName of ['node-a', 'node-b']) {
      const resources = { requests: { cpu: '3', memory: '6Gi' } };
      await api.admin.create('/api/v1/namespaces/default/pods', {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: `load-${nodeName}` },
        spec: { nodeName, containers: [{ name: 'main', image: 'none', resources }] },
      });
    }
  });

  afterAll(async () => {
    shutdown.resolve();
    await Promise.all(kubelets.map((kubelet) => kubelet.stop()));
    await api?.stop();
  });

  test.each<[string, Readonly<Record<string, string>>]>([
    ['no zone labels', {}],
    ['a zone each', { 'node-a': 'one', 'node-b': 'two', 'node-c': 'three' }],
    ['two zones', { 'node-a': 'one', 'node-b': 'two', 'node-c': 'two' }],
  ])('end each rollout in different places on three nodes with %s', async (title, zones) => {
    for (const name of NODES) {
      const labels = { 'kubernetes.io/hostname': name, 'topology.kubernetes.io/zone': zones[name] ?? null };
      await api.admin.patch(`/api/v1/nodes/${name}`, { metadata: { labels }, spec: { taints: [] } });
    }
    const objects = await renderTogether(kubectl, ['.'], []);
    await api.apply(...['Namespace', 'Deployment'].map((kind) => findOnly(objects, kind, 'etcd-guard')));
    for (const rollout of [1, 2, 3, 4]) {
      const annotations = { 'kubectl.kubernetes.io/restartedAt': `${title} ${rollout}` };
      await api.admin.patch(DEPLOYMENT, { spec: { template: { metadata: { annotations } } } });
      expect(await waitForRollout(api)).toBe('finished');
      const places = (await listNodesOfReplicas(api)).map((node) => zones[String(node)] ?? node);
      expect(new Set(places).size, `rollout ${rollout} ended on ${places.join(' and ')}`).toBe(2);
    }
  });
});
