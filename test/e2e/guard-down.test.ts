import { execa } from 'execa';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from 'vitest';
import { CHART } from '../../scripts/chart/files.ts';
import { renderComponents } from '../deploy/installations.ts';
import { parseObjects, findOnly, ROOT } from '../deploy/manifests.ts';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { install } from '../harness/installations/guarded-cluster.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { unpackEarlierTree } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../harness/programs/releases.ts';
import { describeNightly } from '../harness/runner/once.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { readOffSwitchArguments } from '../harness/docs/off-switch.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { waitForWebhookChanges } from '../harness/kubernetes/webhook-changes.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { MEMBERS, OTHERS, buildPod, type Shape } from '../pods/shapes.ts';

const PODS = '/api/v1/namespaces/default/pods';
const DOWN = 'failed calling webhook "pods.etcd-guard.io"';
const MEMBER: Shape = { containers: [{ name: 'etcd', image: 'etcd' }] };

let api: KubeApiserver;
let pods = 0;

beforeAll(async () => {
  api = await startKubeApiserver();
  await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
});

afterAll(async () => {
  await api?.stop();
});

async function create(shape: Shape): Promise<string> {
  pods += 1;
  const { metadata, spec } = buildPod(shape);
  const name = `pod-${pods}`;
  await api.apply({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, name },
    spec: { nodeName: 'node-a', ...spec },
  });
  return name;
}

async function canDelete(shape: Shape): Promise<boolean> {
  return canGo(await create(shape));
}

async function canGo(name: string, options: object = { gracePeriodSeconds: 0 }): Promise<boolean> {
  try {
    await api.admin.delete(`${PODS}/${name}`, options);
    return true;
  } catch (error) {
    if (String(error).includes(DOWN)) return false;
    throw error;
  }
}

/** Applies the webhook configuration of this name, as the chart renders it. */
async function applyWebhooks(name: string, ...flags: readonly string[]): Promise<void> {
  const all = ['template', join(ROOT, CHART), '--kube-version=1.34.3', ...flags];
  const { stdout } = await execa(await findHelmBinary(), all);
  await api.apply(findOnly(parseObjects(stdout), 'ValidatingWebhookConfiguration', name));
}

describe("with the chart's defaults, while etcd-guard is down", () => {
  beforeAll(async () => {
    await applyWebhooks('etcd-guard');
    await until('the webhook is in force', async () => !(await canDelete(MEMBER)));
  });

  afterAll(async () => {
    await api.kubectl('delete', 'validatingwebhookconfiguration', 'etcd-guard');
    await until('no webhook is in force', () => canDelete(MEMBER));
  });

  test.each(MEMBERS)("an etcd member can't be deleted: %s", async (_name, shape) => {
    expect(await canDelete(shape)).toBe(false);
  });

  test.each(OTHERS)('another pod can be deleted: %s', async (_name, shape) => {
    expect(await canDelete(shape)).toBe(true);
  });

  test.each([
    ['one of 200 kB', ['x'.repeat(200_000)]],
    ['as many as a pod can have', Array.from({ length: 7 }, () => 'x'.repeat(200_000))],
  ])('a pod with long arguments can be deleted: %s', async (_name, args) => {
    expect(await canDelete({ containers: [{ name: 'web', image: 'web', args }] })).toBe(true);
  });
});

describe('in a namespace with exclusive locks, while etcd-guard is down', () => {
  const clients: KubeClient[] = [];

  beforeAll(async () => {
    const labels = { 'etcd-guard.io/lock': 'enabled' };
    await api.apply(
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'locked', labels } },
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'one', namespace: 'locked' } },
    );
  });

  afterAll(async () => {
    for (const client of clients) client.close();
    await api.kubectl('delete', 'validatingwebhookconfiguration', 'etcd-guard-locks');
  });

  test('changes are refused, but the kubelet can finish deleting a terminating pod', async () => {
    const pod = '/api/v1/namespaces/locked/pods/ending';
    const spec = { nodeName: 'a', containers: [{ name: 'web', image: 'web' }] };
    const metadata = { name: 'ending', namespace: 'locked' };
    await api.apply({ apiVersion: 'v1', kind: 'Pod', metadata, spec });
    await api.admin.delete(pod);
    await applyWebhooks('etcd-guard-locks', '--set=exclusiveLocks.enabled=true');
    const change = { metadata: { labels: { aura: 'red' } } };
    const patchLocked = () =>
      api.admin.patch('/api/v1/namespaces/locked/configmaps/one', change).then(() => '', String);
    await until('changes wait', async () =>
      (await patchLocked()).includes('failed calling webhook "locks.etcd-guard.io"'),
    );

    const kubelet = await api.createClient({ user: 'system:node:a', groups: ['system:nodes'] });
    clients.push(kubelet);
    const ended = await kubelet.delete(pod, { gracePeriodSeconds: 0 }).then(() => '', String);
    expect(ended).toBe('');
  });
});

/** Extracts `deploy` of an earlier revision. Returns the directory that contains it. */
async function unpackDeploy({ path }: TemporaryDirectory, revision: string): Promise<string> {
  const checkout = join(path, revision);
  await mkdir(checkout);
  await unpackEarlierTree(revision, 'deploy', checkout);
  return checkout;
}

describe('the off switch, while etcd-guard is down', () => {
  const KINDS = ['Validating', 'Mutating'].map((kind) => `${kind}WebhookConfiguration`);
  const leader = { ...MEMBER, labels: { 'etcd-guard.io/role': 'leader' } };
  let directory: TemporaryDirectory;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('off-switch');
  });

  // A merge would mix the variables of the two versions' policies.
  afterEach(() => api.kubectl('delete', 'validatingadmissionpolicies,validatingadmissionpolicybindings', '--all'));

  afterAll(async () => {
    await directory?.remove();
  });

  test.each([
    ['this version', null],
    ['the latest release', LATEST_RELEASE],
  ] as const)('lets pods be created and deleted again with all components of %s', async (_name, revision) => {
    const pod = await create(leader);
    const parts = ['exclusiveLocks', 'injection', 'roleFloor'];
    const { stdout } = await execa(await findHelmBinary(), [
      'template',
      join(revision === null ? ROOT : await unpackDeploy(directory, revision), CHART),
      '--kube-version=1.34.3',
      ...parts.map((part) => `--set=${part}.enabled=true`),
    ]);
    const objects = parseObjects(stdout).filter(({ apiVersion }) => apiVersion.startsWith('admission'));
    await api.apply(...objects);
    await api.kubectl('label', 'namespace', 'default', 'etcd-guard.io/lock=enabled');
    const attempt = (): Promise<string> => create(MEMBER).then(() => '', String);
    await until('no pod can be made', async () => (await attempt()).includes('locks.etcd-guard.io'));
    await expect(api.admin.delete(`${PODS}/${pod}`, { dryRun: ['All'] })).rejects.toThrow('etcd-guard');

    expect(await api.kubectl(...readOffSwitchArguments())).toMatchObject({
      exitCode: 0,
      stderr: '',
    });

    await until('pods can be made', async () => (await attempt()) === '');
    await until('the leader can be deleted', () => canGo(pod));
    await api.kubectl('label', 'namespace', 'default', 'etcd-guard.io/lock-');
    const kinds = [...KINDS, 'ValidatingAdmissionPolicyBinding'];
    const left = await api.kubectl('get', kinds.join(), '-o=jsonpath={.items[*].metadata.name}');
    // Deletion protection stays, and so do the limits of etcd-guard's own account.
    const bindings = objects.flatMap(({ kind, metadata }) => (kind.endsWith('PolicyBinding') ? [metadata.name] : []));
    expect(bindings).toContain('deletion-protection.etcd-guard.io');
    expect(left.stdout.split(' ')).toEqual(bindings.filter((name) => name !== 'leader-floor.etcd-guard.io').toSorted());
  });
});

async function readStatus(): Promise<string> {
  const args = [inject('program'), 'status', `--kubeconfig=${api.kubeconfig}`, '-n', 'default'];
  return (await execa(process.execPath, args, { reject: false, all: true })).all;
}

async function applyComponents(...components: readonly string[]): Promise<void> {
  const objects = await renderComponents(await findCurrentKubectl(), components);
  await api.apply(objects['ValidatingWebhookConfiguration/etcd-guard']);
  await waitForWebhookChanges(api);
}

describeNightly('a selected pod that does not look like etcd', () => {
  const dryRun = { dryRun: ['All'] };
  let hidden: string;

  beforeAll(async () => {
    hidden = await create({ labels: { app: 'kv' }, containers: [{ name: 'kv', image: 'kv' }] });
    await install(api, []);
    await api.apply({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'kv', namespace: 'default' },
      spec: { selector: { matchLabels: { app: 'kv' } } },
    });
  });

  test('is protected with the component no-etcd-only', async () => {
    await applyComponents('no-etcd-only');
    expect(await canGo(hidden, dryRun)).toBe(false);
    expect(await readStatus()).not.toContain('kubectl label pod');
  });

  test('is protected by the default installation after the command that status prints', async () => {
    await applyComponents();
    expect(await canGo(hidden, dryRun)).toBe(true);
    const [command = ''] = /kubectl label pod [^,]*=etcd/.exec(await readStatus()) ?? [];
    expect(await api.kubectl(...command.split(' ').slice(1))).toMatchObject({ exitCode: 0 });
    expect(await canGo(hidden, dryRun)).toBe(false);
    expect(await readStatus()).not.toContain('kubectl label pod');
  });
});
