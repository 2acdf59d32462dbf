import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { ROOT } from '../deploy/manifests.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { allocateAddresses } from '../harness/kubernetes/pod-processes.ts';
import { etcdEnvironment } from '../harness/etcd/etcd-cluster.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';
import { TemplatedEtcd } from '../harness/workloads/templated-etcd.ts';
import { runInShell } from '../harness/docs/shell.ts';

// Tests auto-protect during everyday Helm operations, with the real StatefulSet controller and real etcd.

const POLL = { timeout: 90_000, interval: 200 };
const withGeneration = z.object({ metadata: z.object({ generation: z.number() }) });
const conditionList = z.object({ conditions: z.array(z.object({ type: z.string(), message: z.string() })) });
const getAddress = allocateAddresses('127.0.115');

let cluster: AutoProtected;

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'), { controllers: ['statefulset'] });
}, 180_000);

afterAll(() => cluster?.stop());

async function prepare(namespace: string): Promise<TemplatedEtcd> {
  const release = await TemplatedEtcd.prepare(cluster.api, namespace, getAddress);
  onTestFinished(() => release.stop());
  onTestFinished(() => cluster.removeGuards(namespace));
  return release;
}

const getPodsPath = ({ namespace }: TemplatedEtcd) => `/api/v1/namespaces/${namespace}/pods`;
const getGuardPath = ({ namespace }: TemplatedEtcd) =>
  `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/etcd`;

async function waitForGuard(release: TemplatedEtcd, expected: object): Promise<void> {
  await expect.poll(() => cluster.api.admin.get(getGuardPath(release)), POLL).toMatchObject(expected);
}

/** Returns the message of a condition, or null if the status lacks it. */
async function readCondition(release: TemplatedEtcd, type: string): Promise<string | null> {
  const { conditions } = conditionList.parse((await cluster.api.admin.get(getGuardPath(release))).status);
  return conditions.find((condition) => condition.type === type)?.message ?? null;
}

/** Waits until the controller has only up-to-date pods, and this many. */
async function waitForRollout({ namespace }: TemplatedEtcd, replicas: number): Promise<void> {
  const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`;
  const observedGeneration = withGeneration.parse(await cluster.api.admin.get(path)).metadata.generation;
  const status = { observedGeneration, replicas, updatedReplicas: replicas, readyReplicas: replicas };
  await expect.poll(() => cluster.api.admin.get(path), POLL).toMatchObject({ status });
}

/** Returns `allowed` or the denial, for a dry run. */
function tryDelete(release: TemplatedEtcd, pod: string): Promise<string> {
  return cluster.api.admin.delete(`${getPodsPath(release)}/${pod}`, { dryRun: ['All'] }).then(() => 'allowed', String);
}

/** Runs etcdctl against the first member, and returns its output. Rejects if it fails. */
async function runEtcdctl(release: TemplatedEtcd, command: string): Promise<string> {
  const args = [`--endpoints=${release.getHost('etcd-0')}:2379`, ...command.split(' ')];
  return (await execa(requireBinary('etcdctl'), args, { extendEnv: false, env: etcdEnvironment() })).stdout;
}

/** Creates the finished pod that `helm test` leaves behind. */
async function leaveTestPod(release: TemplatedEtcd, labels: Readonly<Record<string, string>>): Promise<void> {
  const containers = [{ name: 'test', image: 'etcd:test', command: ['etcdctl', 'endpoint', 'health'] }];
  const spec = { nodeName: 'elsewhere', restartPolicy: 'Never', containers };
  await cluster.api.admin.create(getPodsPath(release), { metadata: { name: 'etcd-test', labels }, spec });
  await cluster.api.admin.patch(`${getPodsPath(release)}/etcd-test/status`, { status: { phase: 'Succeeded' } });
}

describe('a pod that helm test has left', { timeout: 300_000 }, () => {
  test('does not stop the rollout that gives the members one of its labels', async () => {
    const release = await prepare('labelled');
    await leaveTestPod(release, { app: 'etcd', component: 'test' });
    await release.apply({ replicas: 3 });
    await waitForGuard(release, { status: { health: '3/3' } });

    await release.apply({ replicas: 3, podLabels: { component: 'test' } });
    await waitForRollout(release, 3);
    await waitForGuard(release, { metadata: { generation: 1 }, status: { health: '3/3' } });
    const scaling = await cluster.api.kubectl(...'scale statefulset etcd -n labelled --replicas=1'.split(' '));
    expect(scaling.stderr).toContain('would stop etcd cluster labelled/etcd');
  });

  test.each(['before', 'after'])(
    'with exactly the members’ labels, %s the EtcdGuard was created, does not keep an only member that hangs',
    async (when) => {
      const release = await prepare(`tested-${when}`);
      if (when === 'before') await leaveTestPod(release, { app: 'etcd' });
      await release.apply({ replicas: 1 });
      await waitForGuard(release, { status: { health: '1/1' } });
      if (when === 'after') await leaveTestPod(release, { app: 'etcd' });

      release.processes.get('etcd-0')?.pause();
      onTestFinished(() => release.processes.get('etcd-0')?.resume());
      await waitForGuard(release, { status: { health: '0/1' } });
      await expect.poll(() => tryDelete(release, 'etcd-0'), POLL).toBe('allowed');
    },
  );
});

/** Scales up, and keeps the restarted first pod from running until the returned function is called. */
async function scaleUp(release: TemplatedEtcd): Promise<() => void> {
  await release.apply({ replicas: 1 });
  await waitForGuard(release, { status: { health: '1/1' } });
  await runEtcdctl(release, 'put key value');
  const { promise, resolve } = Promise.withResolvers<void>();
  release.delays.set('etcd-0', promise);
  onTestFinished(() => resolve());
  await release.apply({ replicas: 5 });
  await waitForGuard(release, { status: { health: '4/5' } });
  // Auto-protect restores the owners in the same patch in which it would change the policy.
  await cluster.api.admin.patch(getGuardPath(release), { metadata: { ownerReferences: null } });
  await expect.poll(() => cluster.api.admin.requestText('GET', getGuardPath(release)), POLL).toContain('StatefulSet"');
  return resolve;
}

/** Waits until only the first member is left, and returns the value that was stored before the scale-up. */
async function readAfterScaleBack(release: TemplatedEtcd): Promise<string> {
  await waitForRollout(release, 1);
  await waitForGuard(release, { spec: { policy: { quorum: 'Warn' } }, status: { health: '1/1' } });
  return until('a read from the first member', () => runEtcdctl(release, 'get key --print-value-only'));
}

describe('one member that is scaled to five in a chart that can’t add members', { timeout: 300_000 }, () => {
  test('can be scaled back once the first pod is back', async () => {
    const release = await prepare('scaled');
    const startFirstPod = await scaleUp(release);
    startFirstPod();
    await expect.poll(() => readCondition(release, 'Reachable'), POLL).toContain('two clusters');
    await release.apply({ replicas: 1 });
    expect(await readAfterScaleBack(release)).toBe('value');
  });

  test('can be scaled back while only the empty voters answer', async () => {
    const release = await prepare('scaled-early');
    const startFirstPod = await scaleUp(release);
    await release.apply({ replicas: 1 });
    startFirstPod();
    expect(await readAfterScaleBack(release)).toBe('value');
  });
});

async function enableAuthentication(release: TemplatedEtcd): Promise<void> {
  for (const command of ['user add root:secret', 'role add root', 'user grant-role root root', 'auth enable']) {
    await runEtcdctl(release, command);
  }
}

/** Runs the numbered steps of the section that the message links to. */
async function followAdvice({ namespace }: TemplatedEtcd, message: string): Promise<void> {
  const [, page = '', anchor = ''] = /(docs\/[\w/-]+\.md)#([\w-]+)/.exec(message) ?? [];
  const sections = (await readFile(join(ROOT, page), 'utf8')).split(/^#+ /m);
  const section = sections.find((text) => text.toLowerCase().startsWith(`${anchor.replaceAll('-', ' ')}\n`)) ?? '';
  const commands = Array.from(section.matchAll(/ ```sh [\w-]+\n(.*?)```/gs), ([, block]) => block).join('');
  expect(commands).not.toBe('');
  const script = commands
    .replaceAll(/\bNS\b/g, namespace)
    .replaceAll(/\bNAME\b/g, 'etcd')
    .replace('PASSWORD', 'secret');
  const env = { KUBECONFIG: cluster.api.kubeconfig, PATH: `${cluster.api.binaries}:${process.env['PATH']}` };
  await runInShell(script, { env });
}

/** Waits until the EtcdGuard has logged in, and no longer needs the metrics. */
async function waitForLogin(release: TemplatedEtcd): Promise<void> {
  await expect.poll(() => readCondition(release, 'MetricsReachable'), POLL).toBeNull();
  await waitForGuard(release, { spec: { members: { auth: {} } }, status: { health: '3/3' } });
  await expect.poll(() => readCondition(release, 'Authenticated'), POLL).toBeNull();
}

describe('authentication that was turned on by hand', { timeout: 300_000 }, () => {
  const ADVICE = /Next: .*spec\.members\.auth.* Role /;

  test('is reported at once, and the rollout to an etcd that requires it finishes by the metrics', async () => {
    const release = await prepare('authenticated');
    await release.apply({ replicas: 3 });
    await waitForGuard(release, { status: { health: '3/3' } });
    await enableAuthentication(release);
    await expect.poll(() => readCondition(release, 'Authenticated'), POLL).toContain('spec.members.auth');

    await release.apply({ replicas: 3, binaries: await findLoginEtcd() });
    await waitForRollout(release, 3);
    expect(await readCondition(release, 'MetricsReachable')).toContain("by etcd's metrics");
    expect(await readCondition(release, 'Authenticated')).toMatch(ADVICE);
  });

  test('stops that rollout under a user’s EtcdGuard, until the denial’s advice is followed', async () => {
    const release = await prepare('own-guard');
    await cluster.api.apply({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: release.namespace },
      spec: { selector: { matchLabels: { app: 'etcd' } } },
    });
    await release.apply({ replicas: 3 });
    await waitForGuard(release, { status: { health: '3/3' } });
    await enableAuthentication(release);
    await expect.poll(() => readCondition(release, 'Authenticated'), POLL).toContain('spec.members.auth');

    await release.apply({ replicas: 3, binaries: await findLoginEtcd() });
    await expect.poll(() => tryDelete(release, 'etcd-1'), POLL).toMatch(ADVICE);
    await followAdvice(release, await tryDelete(release, 'etcd-1'));
    await waitForRollout(release, 3);
    await waitForLogin(release);
  });

  test('gets the same advice if every member requires it, and not autoProtect.secrets', async () => {
    const release = await prepare('locked-out');
    await release.apply({ replicas: 3, binaries: await findLoginEtcd() });
    await waitForGuard(release, { status: { health: '3/3' } });
    await enableAuthentication(release);
    await expect.poll(() => readCondition(release, 'MetricsReachable'), POLL).toContain("by etcd's metrics");

    const advice = (await readCondition(release, 'Authenticated')) ?? '';
    expect(advice).toMatch(ADVICE);
    const events = await cluster.api.kubectl('get', 'events', '-n', release.namespace);
    const status = await cluster.api.admin.requestText('GET', getGuardPath(release));
    expect([events.stdout, status].join()).not.toContain('autoProtect.secrets');
    await followAdvice(release, advice);
    await waitForLogin(release);
  });

  test('is reported while the Secret has a password that etcd rejects', async () => {
    const release = await prepare('new-password');
    await release.apply({ replicas: 3 });
    await waitForGuard(release, { status: { health: '3/3' } });
    await enableAuthentication(release);
    await expect.poll(() => readCondition(release, 'Authenticated'), POLL).toMatch(ADVICE);
    await followAdvice(release, (await readCondition(release, 'Authenticated')) ?? '');
    await waitForLogin(release);

    const storePassword = (password: string) =>
      cluster.api.kubectl(
        'patch',
        'secret/etcd-guard-auth',
        '-n',
        release.namespace,
        '-p',
        JSON.stringify({ stringData: { password } }),
      );
    await storePassword('generated');
    await expect.poll(() => readCondition(release, 'Authenticated'), POLL).toContain('#the-root-password-is-lost');
    await storePassword('secret');
    await waitForLogin(release);
  });
});
