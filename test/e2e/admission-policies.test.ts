import { execa } from 'execa';
import { delimiter, dirname } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { BREAK_GLASS_ANNOTATION, BREAK_GLASS_UNTIL_ANNOTATION } from '../../src/decision/rules/break-glass.ts';
import { findOnly, renderTogether, type Manifest } from '../deploy/manifests.ts';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';

const COLLECTOR = 'system:serviceaccount:kube-system:pod-garbage-collector';
const TAINTS = 'system:serviceaccount:kube-system:node-controller';
const PODS = '/api/v1/namespaces/default/pods';
const FLOOR = 'leader-floor.etcd-guard.io';
const KEPT = `ValidatingAdmissionPolicy '${FLOOR}' with binding '${FLOOR}' denied request: `;
const CONTROLLER = 'system:serviceaccount:kube-system:statefulset-controller';

/** A deletion of the pod that is labelled leader. */
interface Deletion {
  readonly annotations?: Readonly<Record<string, string>>;
  readonly phase?: string;
  readonly user?: string;
}

function breakGlass(end?: string): Deletion {
  const annotations = { [BREAK_GLASS_ANNOTATION]: 'disk is gone' };
  if (end === undefined) return { annotations };
  return { annotations: { ...annotations, [BREAK_GLASS_UNTIL_ANNOTATION]: end } };
}

/** What the API server decides itself while no guard answers. */
describe('while etcd-guard is not running', () => {
  let api: KubeApiserver;
  /** A user that the admission policy leaves to the webhook. */
  let controller: KubeClient;
  let objects: readonly Manifest[];

  beforeAll(async () => {
    objects = await renderTogether(await findCurrentKubectl(), ['webhook'], ['webhook/components/role-floor']);
    api = await startKubeApiserver();
    controller = await api.createClient({ user: CONTROLLER, groups: ['system:masters'] });
    await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
  });

  afterAll(async () => {
    controller?.close();
    await api?.stop();
  });

  beforeEach(placePods);

  async function placePods(): Promise<void> {
    for (const [name, role] of [
      ['etcd-0', 'leader'],
      ['etcd-1', 'follower'],
    ] as const) {
      await place({ name, labels: { 'etcd-guard.io/role': role } });
    }
  }

  async function place(metadata: Manifest['metadata']): Promise<void> {
    const { name, namespace = 'default' } = metadata;
    const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
    await controller.delete(path, { gracePeriodSeconds: 0 }).catch(() => undefined);
    await api.apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata,
      // No kubelet runs there: what is deleted stays in Terminating.
      spec: { nodeName: 'node-a', containers: [{ name: 'etcd', image: 'etcd:test' }] },
    });
  }

  function remove(pod: string, ...more: readonly string[]): Promise<CommandResult> {
    return api.kubectl('delete', 'pod', pod, '--wait=false', ...more);
  }

  /** True if the admission policy refuses a dry run. The user has all permissions. */
  async function isRefused(user = 'alice', path = `${PODS}/etcd-0`): Promise<boolean> {
    const client = await api.createClient({ user, groups: ['system:masters'] });
    const refusal = await client.delete(path, { dryRun: ['All'] }).then(() => '', String);
    client.close();
    if (refusal === '') return false;
    if (refusal.includes(`${KEPT}etcd-0 is labelled`)) return true;
    throw new Error(refusal);
  }

  /** The API server applies policy changes with a delay. */
  async function waitForExitCode(exitCode: number): Promise<void> {
    await until(`the leader gets exit code ${exitCode}`, async () => {
      return (await remove('etcd-0', '--dry-run=server')).exitCode === exitCode;
    });
  }

  test("the role floor refuses the leader's deletion until break-glass is set or its binding is deleted", async () => {
    const policy = findOnly(objects, 'ValidatingAdmissionPolicy', FLOOR);
    const binding = findOnly(objects, 'ValidatingAdmissionPolicyBinding', FLOOR);
    await api.apply(policy, binding);
    await waitForExitCode(1);
    const { stderr } = await remove('etcd-0');
    expect(stderr).toContain(`${KEPT}etcd-0 is labelled etcd-guard.io/role: leader. Reason: LeaderProtected. `);
    expect(await remove('etcd-1')).toMatchObject({ exitCode: 0 });

    // Run the command that the denial prints.
    const command = /kubectl annotate .*/.exec(stderr)?.[0] ?? '';
    const kubectl = dirname(requireBinary('kubectl', api.binaries));
    const env = {
      KUBECONFIG: api.kubeconfig,
      PATH: `${kubectl}${delimiter}${process.env['PATH']}`,
    };
    await execa('sh', ['-c', command], { env });
    await waitForExitCode(0);
    await api.kubectl('annotate', 'pod', 'etcd-0', 'etcd-guard.io/break-glass-');
    await waitForExitCode(1);

    // As docs/operate/guard-down.md says for a guard that is down.
    await api.kubectl('delete', 'validatingadmissionpolicybinding', FLOOR);
    await waitForExitCode(0);
  });

  describe('the role floor', () => {
    beforeAll(async () => {
      await placePods();
      await api.apply(findOnly(objects, 'ValidatingAdmissionPolicy', FLOOR));
      await api.apply(findOnly(objects, 'ValidatingAdmissionPolicyBinding', FLOOR));
      await waitForExitCode(1);
    });

    afterAll(async () => {
      await api.kubectl('delete', 'validatingadmissionpolicybinding', FLOOR);
      await waitForExitCode(0);
    });

    async function isOneRefused({ annotations = {}, phase, user }: Deletion): Promise<boolean> {
      await place({ name: 'etcd-0', labels: { 'etcd-guard.io/role': 'leader' }, annotations });
      if (phase !== undefined) await api.admin.patch(`${PODS}/etcd-0/status`, { status: { phase } });
      return isRefused(user);
    }

    test.each<[string, Deletion]>([
      ['that is pending', {}],
      ['that is running', { phase: 'Running' }],
      ['whose phase is Unknown', { phase: 'Unknown' }],
      ['deleted by the garbage collector', { user: 'system:serviceaccount:kube-system:generic-garbage-collector' }],
      ['deleted by a kubelet', { user: 'system:node:a' }],
      ['with other annotations', { annotations: { 'example.com/x': 'y' } }],
      ['with a blank break-glass reason', { annotations: { [BREAK_GLASS_ANNOTATION]: ' \t ' } }],
      [
        'with a break-glass end but no reason',
        { annotations: { [BREAK_GLASS_UNTIL_ANNOTATION]: '2030-01-01T00:00:00Z' } },
      ],
      ...['', 'tomorrow', '2030-01-01', '2030-01-01T00:00:00', ' 2030-01-01T00:00:00Z'].map(
        (end): [string, Deletion] => [`until ${JSON.stringify(end)}`, breakGlass(end)],
      ),
    ])('protects a leader %s', async (_what, deletion) => {
      expect(await isOneRefused(deletion)).toBe(true);
    });

    test.each<[string, Deletion]>([
      ['has failed', { phase: 'Failed' }],
      ['has succeeded', { phase: 'Succeeded' }],
      ['is the mirror of a static pod', { annotations: { 'kubernetes.io/config.mirror': 'x' } }],
      ['a rolling update replaces', { user: CONTROLLER }],
      ['has to leave a tainted node', { user: TAINTS }],
      ['an operator replaces', { user: 'system:serviceaccount:kv:operator' }],
      ["a rolling update replaces under the controller manager's own user", { user: 'system:kube-controller-manager' }],
      ['has a break-glass reason', breakGlass()],
      ...['2030-01-01T00:00:00Z', '2030-01-01t00:00:00.5+02:00', '2020-01-01T00:00:00Z'].map(
        (end): [string, Deletion] => [`has a break-glass reason until ${end}`, breakGlass(end)],
      ),
    ])('does not refuse a leader that %s', async (_what, deletion) => {
      expect(await isOneRefused(deletion)).toBe(false);
    });

    test('does not refuse a terminating pod, or a pod in a terminating namespace', async () => {
      await controller.delete(`${PODS}/etcd-0`);
      expect(await isRefused()).toBe(false);

      const namespace = 'leaving';
      const pod = `/api/v1/namespaces/${namespace}/pods/etcd-0`;
      const metadata = { name: namespace, labels: PROTECTED };
      await api.apply({ apiVersion: 'v1', kind: 'Namespace', metadata });
      await place({ name: 'etcd-0', namespace, labels: { 'etcd-guard.io/role': 'leader' } });
      expect(await isRefused('alice', pod)).toBe(true);
      await api.admin.delete(`/api/v1/namespaces/${namespace}`);
      // The API server applies the change with a delay.
      await until('its pod can go', async () => !(await isRefused('alice', pod)));
    });
  });

  test('with the failure policy Fail, the component hibernation lets the garbage collector delete ended pods, but no running ones', async () => {
    const hibernating = await renderTogether(
      await findCurrentKubectl(),
      ['webhook'],
      ['webhook/components/hibernation', 'webhook/components/failure-policy-fail'],
    );
    const collector = await api.createClient({ user: COLLECTOR });
    const canClear = (pod: string): Promise<boolean> =>
      collector.delete(`${PODS}/${pod}`, { gracePeriodSeconds: 0 }).then(
        () => true,
        () => false,
      );
    await api.apply(findOnly(hibernating, 'ValidatingWebhookConfiguration'));
    await waitForExitCode(1);
    expect(await canClear('etcd-1')).toBe(false);
    await api.admin.patch(`${PODS}/etcd-1/status`, { status: { phase: 'Failed' } });
    expect((await remove('etcd-1')).exitCode).toBe(1);
    expect(await canClear('etcd-1')).toBe(true);
    // The pods' nodes don't exist, so the real pod garbage collector marks the other pod as Failed and deletes it.
    const manager = await api.startControllerManager(['pod-garbage-collector-controller']);
    await waitUntilGone(api, `${PODS}/etcd-0`, 120_000);
    await manager.kill();
    await api.kubectl('delete', 'validatingwebhookconfiguration', 'etcd-guard');
    await placePods();
    await waitForExitCode(0);
  }, 180_000);

  test('the match condition lets terminating pods finish, and no other pods be deleted', async () => {
    expect(await remove('etcd-1')).toMatchObject({ exitCode: 0 });
    await api.apply(findOnly(objects, 'ValidatingWebhookConfiguration'));
    await waitForExitCode(1);
    expect((await remove('etcd-0')).stderr).toContain('failed calling webhook "pods.etcd-guard.io"');
    const eviction = {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name: 'etcd-0', namespace: 'default' },
    };
    await expect(api.admin.requestText('POST', `${PODS}/etcd-0/eviction`, eviction)).rejects.toThrow(
      'failed calling webhook',
    );
    // As the kubelet does once its containers have ended.
    const ends = await api.admin.delete(`${PODS}/etcd-1`, { gracePeriodSeconds: 0 }).then(
      () => true,
      () => false,
    );
    expect(ends).toBe(true);
    await api.kubectl('delete', 'validatingwebhookconfiguration', 'etcd-guard');
    await waitForExitCode(0);
  });

  test('the match condition sends a StatefulSet change for review only if it removes pods', async () => {
    const path = '/apis/apps/v1/namespaces/default/statefulsets/db';
    const labels = { app: 'db' };
    const containers = [{ name: 'etcd', image: 'etcd:test' }];
    await api.apply({
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { name: 'db' },
      spec: {
        serviceName: 'db',
        replicas: 3,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers } },
      },
    });
    await api.apply(findOnly(objects, 'ValidatingWebhookConfiguration'));
    // With the shipped failurePolicy, Ignore, the test could not see whether the webhook was called.
    const fail = [{ op: 'replace', path: '/webhooks/1/failurePolicy', value: 'Fail' }];
    const configuration = ['validatingwebhookconfiguration', 'etcd-guard'];
    await api.kubectl('patch', ...configuration, '--type=json', '-p', JSON.stringify(fail));
    const isWebhookAsked = async (...command: readonly string[]): Promise<boolean> => {
      const { exitCode, stderr } = await api.kubectl(...command, '--dry-run=server');
      if (exitCode === 0) return false;
      if (stderr.includes('failed calling webhook "statefulsets.')) return true;
      throw new Error(stderr);
    };
    const canScale = (to: number): Promise<boolean> => isWebhookAsked('scale', 'statefulset/db', `--replicas=${to}`);
    await until('changes of StatefulSets are reviewed', () => canScale(2));
    expect(await canScale(0)).toBe(true);
    expect(await isWebhookAsked('delete', 'statefulset/db')).toBe(true);
    expect(await canScale(4)).toBe(false);
    expect(await isWebhookAsked('label', 'statefulset/db', 'seen=1')).toBe(false);

    await api.kubectl('delete', ...configuration);
    await until('it can go', () => api.admin.delete(path).then(() => true));
  });
});
