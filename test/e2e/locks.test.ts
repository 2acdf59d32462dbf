import { writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { DEFAULT_RESOURCES } from '../../src/addons/locks/cluster/schema.ts';
import { PROTECTED } from '../harness/guard/admission-webhook.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { parseConsoleSteps } from '../harness/docs/console.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { KubeError, type KubeClient, type KubeObject } from '../harness/kubernetes/kube-client.ts';
import { LockedCluster, LOCK_CONFIGURATION, LOCK_WEBHOOK } from '../harness/installations/locked-cluster.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { describeOnce, testOnce } from '../harness/runner/once.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

const REFUSED = `admission webhook "${LOCK_WEBHOOK}" denied the request: denied by ExclusiveLock `;
const RED = { aura: 'red' };
/** The group that RBAC allows everything. */
const MASTERS = 'system:masters';
const OURS = '/apis/etcd-guard.io/v1alpha1';
const LABELLING = { metadata: { labels: { a: 'b' } } };

function lock(namespace: string, name: string, spec: Readonly<Record<string, unknown>> = {}) {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'ExclusiveLock',
    metadata: { name, namespace },
    spec: {
      selector: { matchLabels: RED },
      exclusive: [{ kind: 'ServiceAccount', name: 'jonny-op' }],
      ...spec,
    },
  };
}

/** Labels a lock so that it selects itself. */
function labelled({ metadata, ...rest }: ReturnType<typeof lock>) {
  return { ...rest, metadata: { ...metadata, labels: RED } };
}

function configMap(
  namespace: string,
  name: string,
  more: Readonly<Record<string, unknown>> = {},
  data: Readonly<Record<string, string>> = {},
) {
  const metadata = { name, namespace, labels: RED, ...more };
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata, data };
}

function pod(namespace: string, name: string, more: Readonly<Record<string, unknown>> = {}) {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace, labels: RED, ...more },
    spec: {
      nodeName: 'node-a',
      containers: [{ name: 'main', image: 'main:test' }],
      terminationGracePeriodSeconds: 30,
    },
  };
}

function deployment(namespace: string, name: string) {
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, namespace, labels: RED },
    spec: {
      replicas: 0,
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels: { app: name } },
        spec: { containers: [{ name: 'main', image: 'main:test' }] },
      },
    },
  };
}

/** A namespace of its own for each test. */
class TestNamespace {
  readonly name: string;
  readonly #cluster: LockedCluster;

  private constructor(cluster: LockedCluster, name: string) {
    this.#cluster = cluster;
    this.name = name;
  }

  static async open(cluster: LockedCluster, name: string, ...objects: readonly unknown[]): Promise<TestNamespace> {
    await cluster.api.apply({
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name, labels: { 'etcd-guard.io/lock': 'enabled' } },
    });
    const room = new TestNamespace(cluster, name);
    await room.apply(...objects);
    return room;
  }

  async apply(...objects: readonly unknown[]): Promise<void> {
    await this.#cluster.api.apply(...objects);
    await this.#cluster.waitUntilLocksEnforced(this.name);
  }

  /** Returns the API path of an object such as `pods/my-pod`. */
  path(object: string): string {
    const root = /^(exclusivelocks|etcdguards)\b/.test(object) ? OURS : '/api/v1';
    return `${root}/namespaces/${this.name}/${object}`;
  }

  /** Sets the label that enables the lock webhook in this namespace. Null removes it. */
  async label(value: 'enabled' | null): Promise<void> {
    const labels = { 'etcd-guard.io/lock': value };
    await this.admin.patch(`/api/v1/namespaces/${this.name}`, { metadata: { labels } });
  }

  get admin(): KubeClient {
    return this.#cluster.api.admin;
  }

  kubectl(...args: readonly string[]): Promise<CommandResult> {
    return this.#cluster.api.kubectl(`--namespace=${this.name}`, ...args);
  }

  /** Runs kubectl as the service account that these tests' locks allow. */
  runAsJonny(...args: readonly string[]): Promise<CommandResult> {
    return this.kubectl(...args, `--as=system:serviceaccount:${this.name}:jonny-op`, `--as-group=${MASTERS}`);
  }

  refusal(operation: string, resource: string): object {
    return {
      exitCode: 1,
      stderr: expect.stringContaining(
        `${REFUSED}${this.name}/red (aura=red): only ServiceAccount ${this.name}/jonny-op may ${operation} ${resource} here`,
      ),
    };
  }

  /** The same refusal in the API server's exact words. */
  refusalText(operation: string, resource: string): string {
    return `403 ${REFUSED}${this.name}/red (aura=red): only ServiceAccount ${this.name}/jonny-op may ${operation} ${resource} here${advice(this.name)}`;
  }
}

const DONE = { exitCode: 0 };
/** Well before the periodic reconcile of an unchanged lock. */
const SOON = { timeoutMs: 10_000 };

const eventsSchema = z.object({
  items: z.array(z.object({ reason: z.string(), involvedObject: z.record(z.string(), z.string()) })),
});
const statusSchema = z.object({
  denials: z.number().optional(),
  conditions: z
    .array(z.object({ type: z.string(), status: z.string(), reason: z.string(), message: z.string() }))
    .default([]),
});

/** Waits until the condition has this reason, and returns it as `status reason: message`. */
function waitForCondition(
  room: TestNamespace,
  name: string,
  [type, reason]: readonly [type: string, reason: string],
  { timeoutMs } = { timeoutMs: 45_000 },
): Promise<string> {
  return until(
    `${type} of ${name} is ${reason}`,
    async () => {
      const { status } = await room.admin.get(room.path(`exclusivelocks/${name}`));
      const { conditions } = statusSchema.parse(status);
      const found = conditions.find((one) => one.type === type);
      if (found?.reason === reason) return `${found.status} ${reason}: ${found.message}`;
      throw new Error(JSON.stringify(status));
    },
    { timeoutMs },
  );
}

/** Removes the "from ... namespace" that kubectl prints after a deletion since 1.34. */
function normalizeOutput(output: string): string {
  return output.replaceAll(/(?<=" deleted) from \S+ namespace$/gm, '');
}

async function catchRejection(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => null,
    (caught: unknown) => caught,
  );
  if (error instanceof KubeError) return `${error.code} ${error.message}`;
  throw error instanceof Error ? error : new Error('it was not refused');
}

function denialSeries(operation: string, resource: string): string {
  return `etcdguard_lock_denials_total{lock="red",namespace="dry",operation="${operation}",resource="${resource}"}`;
}

describe('ExclusiveLocks on a real API server', { timeout: 300_000 }, () => {
  let cluster: LockedCluster;

  beforeAll(async () => {
    cluster = await LockedCluster.start(inject('program'));
    await cluster.api.startControllerManager(['garbagecollector', 'namespace', 'clusterrole-aggregation']);
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  test('behave exactly as the walkthrough in docs/protect/locks.md shows', async () => {
    const directory = await createTemporaryDirectory('locks-page');
    await writeFile(join(directory.path, 'lock.yaml'), readBlock('docs/protect/locks.md:lock'));
    const { api } = cluster;
    const env = {
      KUBECONFIG: api.kubeconfig,
      HOME: directory.path,
      PATH: `${api.binaries}${delimiter}${process.env['PATH'] ?? ''}`,
    };
    const steps = parseConsoleSteps(
      readBlock('docs/protect/locks.md:prepare') + readBlock('docs/protect/locks.md:try-lock'),
    );
    expect(steps.length).toBeGreaterThan(5);
    for (const { command, output } of steps) {
      const options = {
        shell: true,
        reject: false,
        all: true,
        cwd: directory.path,
        env,
      } as const;
      const { all } = await execa(command, options);
      if (command.startsWith('kubectl apply')) await cluster.waitUntilLocksEnforced('default');
      expect({ command, output: normalizeOutput(all) }).toEqual({ command, output: normalizeOutput(output) });
    }
    await directory.remove();
  });

  test('refuse every way of deleting or changing an object', async () => {
    const room = await TestNamespace.open(
      cluster,
      'ways',
      pod('ways', 'my-pod'),
      configMap('ways', 'my-cm'),
      deployment('ways', 'my-app'),
      lock('ways', 'red'),
    );
    const { admin } = cluster.api;
    const pods = room.path('pods');
    const said = room.refusalText('DELETE', 'pods');
    expect(await catchRejection(admin.delete(`${pods}/my-pod`))).toBe(said);
    expect(await catchRejection(admin.delete(`${pods}/my-pod`, { gracePeriodSeconds: 0 }))).toBe(said);
    expect(await catchRejection(admin.delete(`${pods}?labelSelector=aura%3Dred`))).toBe(said);
    const eviction = {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name: 'my-pod', namespace: 'ways' },
    };
    expect(await catchRejection(admin.requestText('POST', `${pods}/my-pod/eviction`, eviction))).toBe(said);

    const scaled = room.refusal('UPDATE', 'deployments.apps');
    const scale = ['scale', 'deployment', 'my-app', '--replicas=2'];
    expect(await room.kubectl(...scale)).toMatchObject(scaled);
    expect(await room.runAsJonny(...scale)).toMatchObject(DONE);

    const directory = await createTemporaryDirectory('locks-ways');
    const file = join(directory.path, 'my-cm.json');
    await writeFile(file, JSON.stringify(configMap('ways', 'my-cm', {}, { a: 'b' })));
    const changed = room.refusal('UPDATE', 'configmaps');
    const apply = ['apply', '--server-side', '--force-conflicts', '-f', file];
    expect(await room.kubectl(...apply)).toMatchObject(changed);
    const replacing = admin.requestText('PUT', room.path('configmaps/my-cm'), configMap('ways', 'my-cm'));
    expect(await catchRejection(replacing)).toBe(room.refusalText('UPDATE', 'configmaps'));
    expect(await room.kubectl('replace', '--force', '-f', file)).toMatchObject(room.refusal('DELETE', 'configmaps'));
    expect(await room.runAsJonny(...apply)).toMatchObject(DONE);
    await directory.remove();
  });

  test('take their lists from a server-side apply without merging in the defaults', async () => {
    await TestNamespace.open(cluster, 'applied');
    const applyLock = async (spec: Readonly<Record<string, unknown>>): Promise<KubeObject> => {
      const document = JSON.stringify(lock('applied', 'red', spec));
      const apply = ['apply', '--server-side', '--filename=-'];
      expect(await cluster.api.kubectlWith(document, ...apply)).toMatchObject(DONE);
      return cluster.api.admin.get('/apis/etcd-guard.io/v1alpha1/namespaces/applied/exclusivelocks/red');
    };
    const byDefault = { operations: ['UPDATE', 'DELETE'], resources: DEFAULT_RESOURCES };
    expect(await applyLock({})).toMatchObject({ spec: byDefault });
    const named = { operations: ['DELETE'], resources: ['secrets', 'jobs.batch'] };
    expect(await applyLock(named)).toMatchObject({ spec: named });
    expect(await applyLock({})).toMatchObject({ spec: byDefault });
  });

  test('lock objects of a megabyte, and never log the content of a Secret', async () => {
    const secret = {
      ...configMap('large', 'my-secret'),
      kind: 'Secret',
      data: { key: Buffer.from('hidden-from-logs').toString('base64') },
    };
    const large = configMap('large', 'large', {}, { text: 'x'.repeat(1_000_000) });
    const room = await TestNamespace.open(cluster, 'large', secret, lock('large', 'red'));
    const { admin } = room;
    await admin.create(room.path('configmaps'), large);
    expect(await catchRejection(admin.patch(room.path('configmaps/large'), LABELLING))).toBe(
      room.refusalText('UPDATE', 'configmaps'),
    );
    expect(await catchRejection(admin.delete(room.path('secrets/my-secret')))).toBe(
      room.refusalText('DELETE', 'secrets'),
    );
    await until('it is logged', () => cluster.guard.process.output.includes('"name":"my-secret"'));
    const logs = cluster.guard.process.output;
    expect(logs).not.toContain('hidden-from-logs');
    expect(logs).not.toContain(Buffer.from('hidden-from-logs').toString('base64'));
  });

  test('answer a dry run like the real change, and do not count it', async () => {
    const room = await TestNamespace.open(
      cluster,
      'dry',
      configMap('dry', 'held'),
      lock('dry', 'red', { operations: ['CREATE', 'DELETE'] }),
    );
    const { admin } = room;
    const remove = (options: object) => catchRejection(admin.delete(room.path('configmaps/held'), options));
    expect(await remove({ dryRun: ['All'] })).toBe(room.refusalText('DELETE', 'configmaps'));
    expect(await readDenials('dry')).toEqual({});
    expect(await remove({})).toBe(room.refusalText('DELETE', 'configmaps'));
    expect(await catchRejection(admin.create(room.path('pods'), pod('dry', 'made')))).toBe(
      room.refusalText('CREATE', 'pods'),
    );
    const counted = await readDenials('dry');
    expect(Object.keys(counted).toSorted()).toEqual([
      denialSeries('CREATE', 'pods'),
      denialSeries('DELETE', 'configmaps'),
    ]);
    expect(counted[denialSeries('DELETE', 'configmaps')]).toBe(1);
    await until('Events on the object and on the lock', async () => {
      const { items } = eventsSchema.parse(JSON.parse(await admin.requestText('GET', room.path('events'))));
      const reported = items.map(
        ({ involvedObject: { kind, apiVersion, name }, reason }) => `${kind} ${apiVersion} ${name} ${reason}`,
      );
      expect(reported).toContain('ConfigMap v1 held Locked');
      expect(reported).toContain('ExclusiveLock etcd-guard.io/v1alpha1 red Locked');
      return true;
    });
  });

  async function readDenials(namespace: string): Promise<Readonly<Record<string, number>>> {
    const all = Object.entries(await cluster.guard.readSamples('etcdguard_lock_denials_total{'));
    return Object.fromEntries(all.filter(([series]) => series.includes(`namespace="${namespace}"`)));
  }

  describeOnce('their status', () => {
    test('shows what they lock, who may change it, and who was refused', async () => {
      const room = await TestNamespace.open(
        cluster,
        'shown',
        configMap('shown', 'one'),
        configMap('shown', 'two'),
        deployment('shown', 'my-app'),
        configMap('shown', 'other', { labels: {} }),
        lock('shown', 'red', { until: '2099-01-01T00:00:00Z' }),
      );
      expect(await waitForCondition(room, 'red', ['InForce', 'Enforced'])).toMatch(/^True Enforced: /);
      expect(await waitForCondition(room, 'red', ['Counted', 'NotCounted'])).toBe(
        'False NotCounted: matched leaves out secrets (no permission to list them); these are locked, too',
      );
      const kubeconfig = `--kubeconfig=${cluster.api.kubeconfig}`;
      const args = [inject('program'), 'status', kubeconfig, '--namespace=shown'];
      const reported = await execa(process.execPath, args, { reject: false });
      expect(reported).toMatchObject({
        exitCode: 0,
        stderr: 'etcd-guard: no EtcdGuard in namespace shown (-A for all)',
      });
      expect(reported.stdout).toMatch(
        /^LOCK .*\nshown\/red +aura=red +ServiceAccount shown\/jonny-op +3 +2099-01-01T00:00:00Z +yes \(Enforced\)$/,
      );
      const alice = await cluster.api.createClient({ user: 'oidc:alice', groups: [MASTERS] });
      for (const name of ['one', 'two', 'one', 'two']) {
        await catchRejection(alice.patch(room.path(`configmaps/${name}`), LABELLING));
      }
      const { stdout } = await room.kubectl('get', 'exclusivelocks');
      const [header = '', row = ''] = stdout.split('\n');
      expect(header.split(/\s{2,}/)).toEqual(['NAME', 'MATCHED', 'EXCLUSIVE', 'UNTIL', 'AGE', 'REASON', 'LAST CHECK']);
      expect(row).toMatch(/^red +3 +ServiceAccount shown\/jonny-op +2099-01-01T00:00:00Z +\d+s +\d+s *$/);
      const path = '/apis/etcd-guard.io/v1alpha1/namespaces/shown/exclusivelocks/red';
      // API servers may ask twice about one request.
      const counted = Object.values(await readDenials('shown')).reduce((sum, one) => sum + one, 0);
      expect(counted).toBeGreaterThanOrEqual(4);
      const areAllWritten = async () => {
        const { status } = await cluster.api.admin.get(path);
        return statusSchema.parse(status).denials === counted;
      };
      await until('all denials are written down', areAllWritten, { timeoutMs: 15_000 });
      expect((await cluster.api.admin.get(path)).status).toMatchObject({
        lastDenied: { user: 'oidc:alice', resource: 'configmaps', name: 'two' },
      });
    });

    test('is followed by status --watch until the lock is deleted', async () => {
      const room = await TestNamespace.open(cluster, 'watched', lock('watched', 'red'));
      await waitForCondition(room, 'red', ['InForce', 'Enforced']);
      const kubeconfig = `--kubeconfig=${cluster.api.kubeconfig}`;
      const args = [inject('program'), 'status', '--watch', kubeconfig, '--namespace=watched'];
      const watching = await ManagedProcess.start(process.execPath, args);
      await watching.waitForOutput(/^watched\/red .* yes \(Enforced\)$/m);
      const path = room.path('exclusivelocks/red');
      await room.admin.patch(path, { spec: { until: '2020-01-01T00:00:00Z' } });
      await watching.waitForOutput(/Z lock watched\/red: in force no \(Expired\) \(was yes \(Enforced\)\)$/m);
      await room.admin.delete(path);
      await watching.waitForOutput(/Z lock watched\/red: gone$/m);
      await expect(watching.kill('SIGINT')).resolves.toStrictEqual({ code: 130, signal: null });
    });

    test('reports locks that have less effect than they seem to', async () => {
      const impossible = {
        matchLabels: RED,
        matchExpressions: [{ key: 'aura', operator: 'DoesNotExist' }],
      };
      const room = await TestNamespace.open(
        cluster,
        'verdicts',
        configMap('verdicts', 'held'),
        lock('verdicts', 'impossible', { selector: impossible }),
        lock('verdicts', 'unknown', { resources: ['statefulsets', 'gizmos.example.com'] }),
        lock('verdicts', 'unasked', { resources: ['cronjobs.batch', 'secrets'] }),
        lock('verdicts', 'over', { until: '2020-01-01T00:00:00Z' }),
      );
      expect(await waitForCondition(room, 'impossible', ['Accepted', 'ImpossibleSelector'])).toBe(
        'False ImpossibleSelector: spec.selector: no object can meet all of its requirements for the label aura; so the lock has no effect',
      );
      expect(await waitForCondition(room, 'unknown', ['Accepted', 'UnknownResource'])).toBe(
        'False UnknownResource: the API server has no such namespaced resource: statefulsets (is statefulsets.apps meant?), gizmos.example.com',
      );
      expect(await waitForCondition(room, 'unasked', ['InForce', 'ResourceNotAsked'])).toBe(
        'False ResourceNotAsked: the rules of ValidatingWebhookConfiguration etcd-guard-locks do not name cronjobs.batch, so they are not locked: add them to exclusiveLocks.resources of the chart (with --reset-then-reuse-values), or to your kustomization',
      );
      expect(await waitForCondition(room, 'unasked', ['Counted', 'NotCounted'])).toBe(
        'False NotCounted: matched leaves out secrets (no permission to list them); these are locked, too',
      );
      expect(await waitForCondition(room, 'over', ['InForce', 'Expired'])).toMatch(
        /^False Expired: it ended at 2020-01-01T00:00:00.000Z/,
      );
      await room.admin.patch(room.path('configmaps/held'), LABELLING);
      const touched = await room.kubectl('annotate', 'exclusivelock', 'impossible', 'over', 'a=b');
      expect(touched.stderr.split('\n')).toEqual([
        'Warning: spec.selector: no object can meet all of its requirements for the label aura; so the lock has no effect',
        'Warning: spec.until has passed: the lock has no effect',
      ]);
    });

    test('follows the label of their namespace at once, and names it when it is missing', async () => {
      const room = await TestNamespace.open(cluster, 'relabelled', lock('relabelled', 'red'));
      await waitForCondition(room, 'red', ['InForce', 'Enforced']);
      await room.label(null);
      expect(await waitForCondition(room, 'red', ['InForce', 'NamespaceNotLabelled'], SOON)).toBe(
        'False NamespaceNotLabelled: namespace relabelled is not labelled etcd-guard.io/lock=enabled, so the lock has no effect there: kubectl label namespace relabelled etcd-guard.io/lock=enabled',
      );
      await room.label('enabled');
      await waitForCondition(room, 'red', ['InForce', 'Enforced'], SOON);
    });
  });

  testOnce('print their reason without control characters wherever it is shown', async () => {
    const reason = 'do not\u001B[2J\u202E touch\nit';
    const shown = 'configmaps here; do not [2J touch it';
    const room = await TestNamespace.open(
      cluster,
      'text',
      configMap('text', 'denied'),
      configMap('text', 'warned', { labels: { aura: 'blue' } }),
      lock('text', 'red', { reason }),
      lock('text', 'blue', {
        reason,
        enforcement: 'Warn',
        selector: { matchLabels: { aura: 'blue' } },
      }),
    );
    const denied = room.admin.patch(room.path('configmaps/denied'), LABELLING);
    expect(await catchRejection(denied)).toContain(shown);
    // API servers drop a warning with control characters.
    expect(await room.kubectl('label', 'cm', 'warned', 'a=b')).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining(shown),
    });
    await until('both Events are there', async () => {
      const events = await room.admin.requestText('GET', room.path('events'));
      return events.split(shown).length > 2;
    });
  });

  testOnce('do not count as protection of an etcd, although their webhook also reviews pods', async () => {
    const etcdGuard = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: 'unguarded' },
      spec: { selector: { matchLabels: RED } },
    };
    await TestNamespace.open(cluster, 'unguarded', pod('unguarded', 'etcd-0'), etcdGuard);
    const kubeconfig = `--kubeconfig=${cluster.api.kubeconfig}`;
    const args = [inject('program'), 'check', 'etcd-0', kubeconfig, '--namespace=unguarded'];
    expect(await execa(process.execPath, args, { reject: false })).toMatchObject({
      exitCode: 3,
      stdout: expect.stringContaining(
        'etcd-0 is not protected, so it would be deleted. There is no ValidatingWebhookConfiguration etcd-guard for deletions of pods',
      ),
    });
  });

  describe('allow what the cluster needs to keep running', () => {
    const LOCKED = { operations: ['CREATE', 'UPDATE', 'DELETE'], exclusive: [] };
    let kubelet: KubeClient;

    beforeAll(async () => {
      await cluster.api.apply({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'node-a' } });
      kubelet = await cluster.api.createClient({
        user: 'system:node:node-a',
        groups: ['system:nodes'],
      });
    });

    test('the kubelet’s status updates, and its final DELETE of a terminating pod', async () => {
      const room = await TestNamespace.open(cluster, 'nodes', pod('nodes', 'my-pod'));
      await room.admin.delete(room.path('pods/my-pod'));
      await room.apply(pod('nodes', 'other'), lock('nodes', 'red', LOCKED));
      const path = '/api/v1/namespaces/nodes/pods';
      const status = { status: { phase: 'Running', message: 'said' } };
      await kubelet.patch(`${path}/other/status`, status);
      const refused = `403 ${REFUSED.replace(LOCK_WEBHOOK, `status.${LOCK_WEBHOOK}`)}nodes/red (aura=red): nobody may UPDATE pods here${advice('nodes')}`;
      const { admin } = cluster.api;
      expect(await catchRejection(admin.patch(`${path}/other/status`, status))).toBe(refused);
      await kubelet.delete(`${path}/my-pod`, { gracePeriodSeconds: 0 });
      await until('my-pod is gone', async () =>
        (await admin.list(path)).every(({ metadata }) => metadata.name !== 'my-pod'),
      );
      // Even the kubelet may not delete a locked pod that is not terminating.
      expect(await catchRejection(kubelet.delete(`${path}/other`))).toContain('nobody may DELETE pods');
    });

    test('garbage collection of an object whose owner was deleted', async () => {
      const room = await TestNamespace.open(cluster, 'garbage', configMap('garbage', 'owner', { labels: {} }));
      const { admin } = cluster.api;
      const configMaps = '/api/v1/namespaces/garbage/configmaps';
      const owner = await admin.get(`${configMaps}/owner`);
      const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid: owner.metadata.uid }];
      await room.apply(configMap('garbage', 'owned', { ownerReferences }), lock('garbage', 'red', LOCKED));
      expect(await catchRejection(admin.delete(`${configMaps}/owned`))).toContain(REFUSED);
      await admin.delete(`${configMaps}/owner`);
      await until(
        'the owned one is collected',
        async () => (await admin.list(configMaps)).every(({ metadata }) => metadata.name !== 'owned'),
        { timeoutMs: 150_000 },
      );
    });

    test('the deletion of a namespace, whatever is locked in it', async () => {
      const room = await TestNamespace.open(
        cluster,
        'ending',
        configMap('ending', 'held'),
        deployment('ending', 'my-app'),
        labelled(
          lock('ending', 'red', {
            ...LOCKED,
            resources: ['configmaps', 'deployments.apps', 'exclusivelocks.etcd-guard.io'],
          }),
        ),
      );
      expect(await catchRejection(room.admin.delete(room.path('exclusivelocks/red')))).toContain(REFUSED);
      await room.admin.delete('/api/v1/namespaces/ending');
      await waitUntilGone(cluster.api, '/api/v1/namespaces/ending', 180_000);
    });
  });

  test("can lock themselves, and are released by removing the namespace's label", async () => {
    const room = await TestNamespace.open(
      cluster,
      'itself',
      lock('itself', 'red', {
        exclusive: [],
        resources: ['exclusivelocks.etcd-guard.io', 'etcdguards.etcd-guard.io'],
      }),
    );
    const { admin } = room;
    const labelling = admin.patch(room.path('exclusivelocks/red'), { metadata: { labels: RED } });
    expect(await catchRejection(labelling)).toContain('nobody may UPDATE exclusivelocks.etcd-guard.io here');
    await room.apply(labelled(lock('itself', 'own', { exclusive: [], resources: ['exclusivelocks.etcd-guard.io'] })));
    const remove = () => admin.delete(room.path('exclusivelocks/own')).then(() => true);
    expect(await catchRejection(remove())).toContain(REFUSED);
    await room.label(null);
    await until('the lock can be deleted', remove);
  });

  test('ignore namespaces without the label, and refuse all changes in the others while etcd-guard is down', async () => {
    const room = await TestNamespace.open(cluster, 'alone', configMap('alone', 'held', { labels: {} }));
    const { admin } = room;
    const outside = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'outside' } };
    await cluster.api.apply(outside, configMap('outside', 'held'), lock('outside', 'red'));
    await cluster.guard.process.stop();
    await admin.patch('/api/v1/namespaces/outside/configmaps/held', LABELLING);
    const label = () => admin.patch(room.path('configmaps/held'), LABELLING);
    expect(await catchRejection(label())).toContain(`failed calling webhook "${LOCK_WEBHOOK}"`);
    await admin.delete(LOCK_CONFIGURATION);
    await until('all locks are lifted', label);
  });

  /** Waits until the object in the default namespace has this `status.reason`. */
  async function waitForReason(object: string, reason: string): Promise<void> {
    await until(`${object} is ${reason}`, async () => {
      const { status } = await cluster.api.admin.get(`${OURS}/namespaces/default/${object}`);
      return status?.['reason'] === reason;
    });
  }

  describe('when their component is not installed', () => {
    beforeAll(() => cluster.removeComponent());

    test('are created with a warning, and report that they have no effect', async () => {
      const { api } = cluster;
      await until('the author is warned', async () => {
        const document = JSON.stringify(lock('default', 'red'));
        const { exitCode, stderr } = await api.kubectlWith(document, 'create', '--filename=-');
        expect(exitCode).toBe(0);
        if (stderr === '') await api.admin.delete(`${OURS}/namespaces/default/exclusivelocks/red`);
        return stderr.includes(
          "Warning: the lock has no effect: install the component exclusive-locks (upgrade etcd-guard's Helm release with --reset-then-reuse-values --set exclusiveLocks.enabled=true)",
        );
      });
      await waitForReason('exclusivelocks/red', 'WebhookNotRegistered');
    });

    test('spec.inject of an EtcdGuard also warns and reports that it has no effect', async () => {
      const { api } = cluster;
      const labels = { app: 'web', 'etcd-guard.io/runs': 'etcd' };
      const guard = {
        apiVersion: 'etcd-guard.io/v1alpha1',
        kind: 'EtcdGuard',
        metadata: { name: 'web', namespace: 'default' },
        spec: { selector: { matchLabels: labels }, inject: { terminationGracePeriodSeconds: 60 } },
      };
      await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
      await api.apply(pod('default', 'web', { labels }));
      const applied = await api.kubectlWith(JSON.stringify(guard), 'create', '--filename=-');
      expect(applied.stderr).toContain(
        "Warning: spec.inject has no effect: install the component injection (upgrade etcd-guard's Helm release with --reset-then-reuse-values --set injection.enabled=true)",
      );
      await waitForReason('etcdguards/web', 'InjectionNotInstalled');
    });

    test('can be read, like EtcdGuards, by all who may view the namespace, but changed only with etcd-guard-edit', async () => {
      const { api } = cluster;
      const isAllowed = async (user: string, verb: string, resource: string): Promise<boolean> => {
        const resourceAttributes = { namespace: 'default', group: 'etcd-guard.io', resource, verb };
        const { status } = await api.admin.create('/apis/authorization.k8s.io/v1/subjectaccessreviews', {
          spec: { user, resourceAttributes },
        });
        return status?.['allowed'] === true;
      };
      for (const name of ['view', 'edit', 'admin', 'etcd-guard-edit']) {
        await api.apply({
          apiVersion: 'rbac.authorization.k8s.io/v1',
          kind: 'RoleBinding',
          metadata: { name },
          roleRef: { kind: 'ClusterRole', name },
          subjects: [{ kind: 'User', name }],
        });
      }
      for (const type of ['etcdguards', 'exclusivelocks']) {
        for (const user of ['view', 'edit', 'admin']) {
          await until(`${user} sees ${type}`, () => isAllowed(user, 'list', type));
          expect(await isAllowed(user, 'update', type)).toBe(false);
        }
      }
      await until('its own role may write', () => isAllowed('etcd-guard-edit', 'create', 'etcdguards'));
    });
  });
});

function advice(namespace: string): string {
  return `\nNext: ask whoever set the lock.\nOverride (ends the lock for everybody):\n  kubectl delete exclusivelock red -n ${namespace}\nReason: Locked`;
}
