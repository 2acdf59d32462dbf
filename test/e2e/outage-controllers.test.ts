// What Kubernetes' own controllers can still do while etcd-guard is down, with the chart's default values.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { renderChart } from '../deploy/installations.ts';
import { AbsentGuard } from '../harness/installations/absent-guard.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { until } from '../harness/processes/until.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import {
  createClaim,
  createPod,
  NOT_READY,
  ON_EMPTY_DIR,
  READY,
  WEB,
  type PodState,
} from '../harness/workloads/outage-objects.ts';

const LABELS = ['auto', 'enabled'];
/** The pod garbage collector runs every 20 s, and waits 40 s for a missing Node to return. */
const POLL = { timeout: 150_000, interval: 500 };

let guard: AbsentGuard;
let api: KubeApiserver;

async function createNamespace(name: string, label: string): Promise<void> {
  await api.admin.create('/api/v1/namespaces', { metadata: { name, labels: { 'etcd-guard.io/protect': label } } });
}

/** Creates a Node and fills it with these pods, oldest first. Their names get the node's name as a prefix. */
async function fillNode(nodeName: string, namespace: string, pods: Readonly<Record<string, PodState>>): Promise<void> {
  await api.admin.create('/api/v1/nodes', {
    metadata: { name: nodeName, labels: { node: nodeName } },
    status: { capacity: { pods: String(Object.keys(pods).length) } },
  });
  for (const [index, [name, { spec, status = READY }]] of Object.entries(pods).entries()) {
    await createPod(api.admin, namespace, `${nodeName}-${name}`, {
      spec: { ...spec, nodeName },
      status: { ...status, startTime: new Date(2020, index).toISOString() },
    });
  }
}

async function listPodsOn(node: string): Promise<readonly string[]> {
  const pods = await api.admin.list(`/api/v1/pods?fieldSelector=spec.nodeName=${node}`);
  return pods.map(({ metadata }) => metadata.name.replace(`${node}-`, '')).toSorted();
}

beforeAll(async () => {
  guard = await AbsentGuard.start();
  ({ api } = guard);
  const objects = Object.values(await renderChart(await findHelmBinary()));
  await api.apply(...objects.filter(({ kind }) => kind === 'CustomResourceDefinition'));
  await waitForCrds(api);
  await api.apply(...objects.filter(({ kind }) => kind.startsWith('ValidatingAdmissionPolicy')));
  await guard.configure();
  // These nodes go first, so that the collector's minute passes during the other tests.
  for (const label of LABELS) {
    await createNamespace(label, label);
    await fillNode(`off-${label}`, label, { 'on-pvc': {}, 'on-empty-dir': { spec: ON_EMPTY_DIR } });
    await api.admin.delete(`/api/v1/nodes/off-${label}`);
  }
  await api.startControllerManager([
    'deployment',
    'replicaset',
    'namespace',
    'pvc-protection',
    'podgc',
    'taint-eviction-controller',
    // The taint eviction controller needs an index that the DaemonSet controller creates.
    'daemonset-controller',
  ]);
  await api.startScheduler();
});

afterAll(async () => {
  await guard?.stop();
});

describe.each(LABELS)('in a namespace labelled %s', (label) => {
  test("a node with only Deployments' pods can be drained, whatever the length of their names", async () => {
    const nodeName = `drained-${label}`;
    // The pods' names are cut after the hash, within it, and before it.
    const names = [3, 46, 47, 48, 52, 56, 57, 58, 63, 200].map((length) => 'w'.repeat(length));
    await fillNode(nodeName, label, {});
    await api.admin.patch(`/api/v1/nodes/${nodeName}`, { spec: { taints: null } });
    for (const name of names) {
      const labels = { app: `web-${name.length}` };
      const template = { metadata: { labels }, spec: { nodeName, containers: [WEB] } };
      const spec = { selector: { matchLabels: labels }, template };
      await api.apply({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name, namespace: label }, spec });
    }
    await expect.poll(() => listPodsOn(nodeName), POLL).toHaveLength(names.length);
    const before = await listPodsOn(nodeName);

    const drain = await api.kubectl('drain', nodeName, '--grace-period=0', '--timeout=60s');
    expect(drain).toMatchObject({ exitCode: 0, stderr: '' });
    expect((await listPodsOn(nodeName)).filter((name) => before.includes(name))).toEqual([]);
  });

  test('the scheduler preempts a member on a PVC to make room for a critical pod', async () => {
    const node = `full-${label}`;
    await fillNode(node, label, { web: { spec: { containers: [WEB] } }, etcd: {} });
    await api.admin.create('/api/v1/namespaces/kube-system/pods', {
      metadata: { name: `${node}-guard` },
      spec: {
        containers: [WEB],
        priorityClassName: 'system-cluster-critical',
        nodeSelector: { node },
        tolerations: [{ key: 'node.kubernetes.io/not-ready', operator: 'Exists' }],
      },
    });
    await expect.poll(() => listPodsOn(node), POLL).toEqual(['guard', 'web']);
  });

  test('the taint controller deletes the members on PVCs from a lost node, but not one on an emptyDir', async () => {
    const node = `lost-${label}`;
    await fillNode(node, label, {
      'on-empty-dir': { spec: ON_EMPTY_DIR, status: NOT_READY },
      'not-ready': { status: NOT_READY },
      ready: {},
    });
    await api.admin.patch(`/api/v1/nodes/${node}`, { spec: { taints: [{ key: 'lost', effect: 'NoExecute' }] } });
    // The controller sets this condition just before it asks for the deletion.
    const readKept = () => api.admin.requestText('GET', `/api/v1/namespaces/${label}/pods/${node}-on-empty-dir`);
    await expect.poll(readKept, POLL).toContain('DeletionByTaintManager');
    await expect.poll(() => listPodsOn(node), POLL).toEqual(['on-empty-dir']);
  });

  test('a namespace without deletion protection can be deleted, with its pods and PVCs', async () => {
    const name = `leaving-${label}`;
    const path = `/api/v1/namespaces/${name}`;
    await createNamespace(name, label);
    await fillNode(name, name, { 'on-pvc': {}, 'on-empty-dir': { spec: ON_EMPTY_DIR } });
    await createClaim(api.admin, name, 'data-etcd-0');
    await api.apply({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: name },
      spec: { selector: { matchLabels: { app: 'etcd' } }, policy: { deletionProtection: false } },
    });
    // An API server that has just started may not know the kind EtcdGuard, and then denies this.
    await until('the deletion is accepted', () => api.admin.delete(path).then(() => true));
    await expect(waitUntilGone(api, path, POLL.timeout)).resolves.toBeUndefined();
  });
});

test.each(LABELS)('the members of deleted nodes are removed in a namespace labelled %s', async (label) => {
  await expect.poll(() => listPodsOn(`off-${label}`), POLL).toEqual([]);
});
