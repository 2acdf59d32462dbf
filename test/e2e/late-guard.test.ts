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
/** Most tests read the API server's metrics twice, which takes much longer with these. */
const LARGE_HISTOGRAMS = [
  'apiserver_request_body_size_bytes',
  'apiserver_request_duration_seconds',
  'apiserver_request_sli_duration_seconds',
  'apiserver_response_sizes',
  'etcd_request_duration_seconds',
];

let cluster: AutoProtected;
let admin: KubeClient;
let etcd: EtcdCluster;
let upgraded: UpgradedCluster;

beforeAll(async () => {
  upgraded = await UpgradedCluster.start({
    program: inject('program'),
    firstHost: 187,
    // The taint eviction controller needs an index that the DaemonSet controller creates.
    controllers: ['taint-eviction-controller', 'daemonset-controller'],
    apiArgs: [`--disabled-metrics=${LARGE_HISTOGRAMS.join(',')}`],
  });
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
const tryDelete = (path: string, client = admin) => getAnswer(client.delete(path, DRY_RUN));
const tryEvict = (pod: string, client = admin) =>
  getAnswer(
    client.requestText('POST', `${pod}/eviction?dryRun=All`, {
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

/** Returns the answer to a request, and the name of a webhook for each call that the API server made for it. */
async function traceCalls(request: () => Promise<string>) {
  const metric = 'apiserver_admission_webhook_admission_duration_seconds_count';
  const before = await readCounts(metric);
  const answer = await request();
  const calls = [...(await readCounts(metric))].flatMap(([name, count]) =>
    Array.from({ length: count - (before.get(name) ?? 0) }, () => name),
  );
  return { answer, calls };
}

describe('with the default failure policies', { timeout: 180_000 }, () => {
  test('a retrying drain and a PVC deletion remove nothing that the quorum needs while etcd-guard hangs', async () => {
    const [pod, claim] = [`${SHOP}/pods/etcd-1`, `${SHOP}/persistentvolumeclaims/data-etcd-1`];
    await etcd.killMember('etcd-2');
    await admin.create('/api/v1/nodes', { metadata: { name: 'node-1' } });
    await expect.poll(() => tryDelete(claim), POLL).toContain('denied the request');
    const start = cluster.log.length;
    const drain = cluster.api.kubectl('drain', 'node-1', '--timeout=40s');
    await expect.poll(() => cluster.log.slice(start), POLL).toMatch(/"deny".*evict|evict.*"deny"/i);

    await cluster.withReplicaPaused(async () => {
      const [answer] = await Promise.all([getAnswer(admin.delete(claim)), tryEvict(`${SHOP}/pods/web`)]);
      expect(answer).toContain('failed calling webhook');
      expect((await drain).stderr).toContain('failed calling webhook');
    });
    expect((await readCounts(FAILED_OPEN)).get('other-pods.auto')).toBe(1);

    await expect.poll(() => tryDelete(claim), POLL).toContain('denied the request');
    for (const path of [pod, claim]) {
      expect((await admin.get(path)).metadata.deletionTimestamp).toBeUndefined();
    }
  });
});

const MIXED = '/api/v1/namespaces/mixed';
const BY_HAND = '/api/v1/namespaces/by-hand';
const ETCD = { name: 'main', image: 'etcd:test' };
const WEB = { name: 'main', image: 'web:test' };
const RUNNING = [{ name: 'main', state: { running: {} } }];
const READY = { containerStatuses: RUNNING, conditions: [{ type: 'Ready', status: 'True' }] };
const ON_CLAIM = {
  containers: [{ ...ETCD, volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-etcd-0' } }],
};
const ON_EMPTY_DIR = { ...ON_CLAIM, volumes: [{ name: 'data', emptyDir: {} }] };
const BREAK_GLASS = { annotations: { 'etcd-guard.io/break-glass': 'INC-1' } };
const DISABLED = { labels: { 'etcd-guard.io/protect': 'disabled' } };
const JOB = { apiVersion: 'batch/v1', kind: 'Job', name: 'backup', uid: 'none', controller: true };

/** How each pod differs from the default, which has a Ready container with etcd's image. */
const PODS: Readonly<Record<string, { metadata?: object; spec?: object; status?: object }>> = {
  'etcd-0': {},
  'kv-0': {},
  'kv-999': {},
  'kv-2024': {},
  'kv-0-x7k2p': {},
  'etcd-on-claim': { spec: ON_CLAIM },
  'on-empty-dir': { spec: ON_EMPTY_DIR },
  'disruption-target': {
    spec: ON_CLAIM,
    status: { ...READY, conditions: [...READY.conditions, { type: 'DisruptionTarget', status: 'True' }] },
  },
  annotated: { metadata: { annotations: { a: 'b' }, labels: { 'etcd-guard.io/protect': 'yes' } } },
  sidecar: {
    spec: {
      containers: [{ ...WEB, name: 'web' }],
      initContainers: [{ ...ETCD, restartPolicy: 'Always' }],
    },
    status: { initContainerStatuses: RUNNING },
  },
  'not-ready': { status: { ...READY, conditions: [{ type: 'Ready', status: 'False' }] } },
  'no-conditions': { status: { containerStatuses: RUNNING } },
  'etcd-crashed': { status: { containerStatuses: [{ name: 'main', state: { waiting: {} } }] } },
  pending: { status: {} },
  'break-glass': { metadata: BREAK_GLASS },
  disabled: { metadata: DISABLED },
  backup: { metadata: { ownerReferences: [JOB] } },
  web: { spec: { containers: [WEB] } },
};
const CLAIMS = {
  'data-etcd-0': {},
  'data-etcd-1': BREAK_GLASS,
  'data-etcd-2': DISABLED,
  'data-etcd-3': { annotations: { a: 'b' }, labels: { a: 'b' } },
  'data-kv-0': { labels: { a: 'b', chart: 'my-etcd-1.0' } },
  'data-postgres-0': {},
  'data-postgres-1': { labels: { 'etcd.example.com/key': 'b' } },
};

const ACCOUNT = 'system:serviceaccount:kube-system:';
const SCHEDULER = 'system:kube-scheduler';
const REQUESTS = {
  'delete pod': (namespace: string, name: string, client: KubeClient) => tryDelete(`${namespace}/pods/${name}`, client),
  'evict pod': (namespace: string, name: string, client: KubeClient) => tryEvict(`${namespace}/pods/${name}`, client),
  'delete claim': (namespace: string, name: string, client: KubeClient) =>
    tryDelete(`${namespace}/persistentvolumeclaims/${name}`, client),
  'delete collection of': (namespace: string, name: string, client: KubeClient) => {
    const [resource, object] = name.split('/');
    return tryDelete(`${namespace}/${resource}?fieldSelector=metadata.name=${object}`, client);
  },
};
type Case = readonly [user: string, request: keyof typeof REQUESTS, name: string];

const CLOSED: readonly Case[] = [
  ['alice', 'delete pod', 'etcd-0'],
  ['alice', 'delete pod', 'kv-0'],
  ['alice', 'delete pod', 'annotated'],
  ['alice', 'delete pod', 'sidecar'],
  ['alice', 'delete pod', 'not-ready'],
  ['alice', 'delete collection of', 'pods/etcd-0'],
  [`${ACCOUNT}node-controller`, 'delete pod', 'etcd-0'],
  [`${ACCOUNT}statefulset-controller`, 'delete pod', 'not-ready'],
  ['system:kube-controller-manager', 'delete pod', 'etcd-0'],
  ['system:kube-controller-manager', 'delete pod', 'etcd-on-claim'],
  [`${ACCOUNT}node-controller`, 'delete pod', 'on-empty-dir'],
  [SCHEDULER, 'delete pod', 'on-empty-dir'],
  [SCHEDULER, 'delete pod', 'not-ready'],
  [SCHEDULER, 'evict pod', 'etcd-on-claim'],
  ['alice', 'delete pod', 'disruption-target'],
  ['alice', 'evict pod', 'etcd-0'],
  ['alice', 'evict pod', 'etcd-crashed'],
  ['alice', 'evict pod', 'kv-0'],
  ['alice', 'evict pod', 'kv-999'],
  ['alice', 'delete claim', 'data-etcd-0'],
  ['alice', 'delete claim', 'data-etcd-3'],
  ['alice', 'delete claim', 'data-kv-0'],
  ['alice', 'delete collection of', 'persistentvolumeclaims/data-etcd-0'],
  [`${ACCOUNT}generic-garbage-collector`, 'delete claim', 'data-etcd-0'],
];
const OPEN_IF_AUTO: readonly Case[] = [
  ['alice', 'delete pod', 'web'],
  ['alice', 'delete pod', 'backup'],
  ['alice', 'delete pod', 'etcd-crashed'],
  ['alice', 'delete pod', 'pending'],
  ['alice', 'delete pod', 'break-glass'],
  ['alice', 'delete pod', 'disabled'],
  [`${ACCOUNT}namespace-controller`, 'delete collection of', 'pods/etcd-0'],
  [`${ACCOUNT}pod-garbage-collector`, 'delete pod', 'etcd-0'],
  [`${ACCOUNT}node-controller`, 'delete pod', 'not-ready'],
  [`${ACCOUNT}node-controller`, 'delete pod', 'no-conditions'],
  ['system:kube-controller-manager', 'delete pod', 'not-ready'],
  ['alice', 'evict pod', 'web'],
  ['alice', 'evict pod', 'kv-2024'],
  ['alice', 'evict pod', 'kv-0-x7k2p'],
];
const OPEN_EVERYWHERE: readonly Case[] = [
  [`${ACCOUNT}node-controller`, 'delete pod', 'etcd-on-claim'],
  [SCHEDULER, 'delete pod', 'etcd-on-claim'],
  ['alice', 'delete claim', 'data-etcd-1'],
  ['alice', 'delete claim', 'data-etcd-2'],
  ['alice', 'delete claim', 'data-postgres-0'],
  ['alice', 'delete claim', 'data-postgres-1'],
  [`${ACCOUNT}namespace-controller`, 'delete collection of', 'persistentvolumeclaims/data-etcd-0'],
];

async function createPod(namespace: string, name: string, pod: (typeof PODS)[string]): Promise<void> {
  const { metadata, spec = { containers: [ETCD] }, status = READY } = pod;
  await admin.create(`${namespace}/pods`, { metadata: { name, ...metadata }, spec });
  await admin.patch(`${namespace}/pods/${name}/status`, { status });
}

async function send([user, request, name]: Case, namespace = MIXED): Promise<string> {
  const client = await cluster.api.createClient({ user, groups: ['system:masters'] });
  return REQUESTS[request](namespace, name, client).finally(() => {
    client.close();
  });
}

const getWebhook = ([, request, name]: Case) =>
  request === 'delete claim' || name.startsWith('persistent') ? 'claims' : 'pods';

/** Creates a Node and fills it with these pods, oldest first. Their names get the node's name as a prefix. */
async function fillNode(nodeName: string, namespace: string, specs: Readonly<Record<string, object>>): Promise<void> {
  await admin.create('/api/v1/nodes', {
    metadata: { name: nodeName, labels: { node: nodeName } },
    status: { capacity: { pods: String(Object.keys(specs).length) } },
  });
  for (const [index, [name, spec]] of Object.entries(specs).entries()) {
    await createPod(namespace, `${nodeName}-${name}`, {
      // No kubelet runs here to finish the pod's deletion.
      spec: { ...spec, nodeName, terminationGracePeriodSeconds: 0 },
      status: { ...READY, phase: 'Running', startTime: new Date(2020, index).toISOString() },
    });
  }
}

async function listPodsOn(node: string): Promise<readonly string[]> {
  const pods = await admin.list(`/api/v1/pods?fieldSelector=spec.nodeName=${node}`);
  return pods.map(({ metadata }) => metadata.name.replace(`${node}-`, '')).toSorted();
}

const tryRestart = () =>
  getAnswer(
    admin.merge(`${MIXED}/pods/web?dryRun=All`, {
      spec: { containers: [{ ...WEB, image: 'web:next' }] },
    }),
  );

describe('while etcd-guard is down', { timeout: 120_000 }, () => {
  const labels = { 'etcd-guard.io/protect': 'auto' };

  beforeAll(async () => {
    await cluster.stopReplica();
    // Review every pod, so that the test notices a request that neither webhook receives.
    await cluster.upgrade('webhook.etcdOnly=false', 'restarts.enabled=true');
    for (const [namespace, protect] of Object.entries({ mixed: 'auto', 'by-hand': 'enabled' })) {
      const path = `/api/v1/namespaces/${namespace}`;
      await admin.create('/api/v1/namespaces', {
        metadata: { name: namespace, labels: { 'etcd-guard.io/protect': protect } },
      });
      const job = await admin.create(`/apis/batch/v1/namespaces/${namespace}/jobs`, {
        metadata: { name: JOB.name },
        spec: { template: { spec: { containers: [ETCD], restartPolicy: 'Never' } } },
      });
      JOB.uid = job.metadata.uid ?? '';
      for (const [name, pod] of Object.entries(PODS)) await createPod(path, name, pod);
      for (const [name, metadata] of Object.entries(CLAIMS)) await upgraded.createClaim(path, { name, ...metadata });
    }
    await cluster.api.startScheduler();
  }, 120_000);

  describe.each([
    { label: 'auto', namespace: MIXED, suffix: '.auto', open: [...OPEN_IF_AUTO, ...OPEN_EVERYWHERE] },
    { label: 'enabled', namespace: BY_HAND, suffix: '', open: OPEN_EVERYWHERE },
  ])('in a namespace labelled $label', ({ namespace, suffix, open }) => {
    test.each(CLOSED)('FailForEtcd does not let %s %s %s', async (...request) => {
      const { answer, calls } = await traceCalls(() => send(request, namespace));
      expect(answer).toContain(`failed calling webhook "${getWebhook(request)}${suffix}.etcd-guard.io"`);
      expect(calls).toEqual([`${getWebhook(request)}${suffix}`]);
    });

    test.each(open)('FailForEtcd lets %s %s %s', async (...request) => {
      expect(await traceCalls(() => send(request, namespace))).toEqual({
        answer: 'allowed',
        calls: [`other-${getWebhook(request)}${suffix}`],
      });
    });
  });

  test('FailForEtcd allows image changes, and the series that the alert reads starts at 1', async () => {
    expect((await readCounts(FAILED_OPEN)).get('restarts.auto')).toBeUndefined();
    expect(await traceCalls(tryRestart)).toEqual({ answer: 'allowed', calls: ['restarts.auto'] });
    expect((await readCounts(FAILED_OPEN)).get('restarts.auto')).toBe(1);
  });

  test('the alert selects each webhook that has failed open', async () => {
    const alerts = await readAlerts(join(ROOT, RULES));
    const { expr = '' } = alerts.find(({ alert }) => alert === 'EtcdGuardReviewSkipped') ?? {};
    const [selector] = parseExpression(expr).selectors;
    const selected = new RegExp(`^(?:${selector?.matchers[0]?.value})$`);
    const names = [...(await readCounts(selector?.metric ?? '')).keys()];
    expect(names.filter((name) => selected.test(`${name}.etcd-guard.io`))).toEqual(
      expect.arrayContaining(['other-pods', 'other-claims', 'other-pods.auto', 'other-claims.auto', 'restarts.auto']),
    );
  });

  test("etcd-guard's own pods can be deleted, even if their namespace has the label", async () => {
    const own = '/api/v1/namespaces/etcd-guard';
    await admin.patch(own, { metadata: { labels } });
    await createPod(own, 'etcd-guard-abc', {});
    expect(await tryEvict(`${own}/pods/etcd-guard-abc`)).toBe('allowed');
    expect(await tryDelete(`${own}/pods/etcd-guard-abc`)).toBe('allowed');
  });

  describe.each([
    ['unguarded', '/api/v1/namespaces/default'],
    ['auto', MIXED],
    ['enabled', BY_HAND],
  ])('in an %s namespace', (kind, namespace) => {
    test('the scheduler preempts a member on a PVC to make room for a critical pod', async () => {
      const node = `full-${kind}`;
      await fillNode(node, namespace, { web: { containers: [WEB] }, etcd: ON_CLAIM });
      await admin.create('/api/v1/namespaces/kube-system/pods', {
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

    test('the taint controller deletes a Ready member on a PVC', async () => {
      const node = `tainted-${kind}`;
      await fillNode(node, namespace, { etcd: ON_CLAIM });
      await admin.patch(`/api/v1/nodes/${node}`, { spec: { taints: [{ key: 'repair', effect: 'NoExecute' }] } });
      await expect.poll(() => listPodsOn(node), POLL).toEqual([]);
    });
  });

  test('Fail refuses all that FailForEtcd does, and also other evictions, PVC deletions and image changes', async () => {
    await cluster.upgrade('autoProtect.failurePolicy=Fail', 'restarts.enabled=true');
    await expect.poll(tryRestart, POLL).toContain('failed calling webhook');
    const others: readonly Case[] = [
      ['alice', 'evict pod', 'kv-0-x7k2p'],
      ['alice', 'delete claim', 'data-postgres-0'],
    ];
    for (const request of [...CLOSED, ...others]) {
      for (const namespace of [MIXED, BY_HAND]) {
        expect(`${namespace} ${request.join(' ')}: ${await send(request, namespace)}`).toContain(
          'failed calling webhook',
        );
      }
    }
  });
});
