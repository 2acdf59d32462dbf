import { readFile, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { z } from 'zod';
import { DEFAULT_RESOURCES } from '../../src/addons/locks/cluster/schema.ts';
import { consoleSteps, blocksOf } from '../harness/console.ts';
import type { CommandResult } from '../harness/etcd-cluster.ts';
import { GuardedCluster } from '../harness/guarded-cluster.ts';
import { KubeError, type KubeClient, type KubeObject } from '../harness/kube-client.ts';
import { installLocks, LockedCluster, LOCK_WEBHOOK } from '../harness/locked-cluster.ts';
import { ManagedProcess } from '../harness/managed-process.ts';
import { describeOnce, itOnce } from '../harness/once.ts';
import { temporaryDirectory } from '../harness/reaper.ts';
import { until } from '../harness/until.ts';

const PAGE = new URL('../../docs/locks.md', import.meta.url);
const REFUSED = `admission webhook "${LOCK_WEBHOOK}" denied the request: denied by ExclusiveLock `;
const RED = { aura: 'red' };
/** Whom RBAC lets do everything, whatever their names. */
const MASTERS = '--as-group=system:masters';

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

/** A lock that holds itself. */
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
class Room {
  readonly name: string;
  readonly #cluster: LockedCluster;

  private constructor(cluster: LockedCluster, name: string) {
    this.#cluster = cluster;
    this.name = name;
  }

  static async open(
    cluster: LockedCluster,
    name: string,
    ...objects: readonly unknown[]
  ): Promise<Room> {
    await cluster.api.apply({
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name, labels: { 'etcd-guard.io/lock': 'enabled' } },
    });
    const room = new Room(cluster, name);
    await room.#isAsked();
    if (objects.length > 0) await cluster.apply(...objects);
    return room;
  }

  get admin(): KubeClient {
    return this.#cluster.api.admin;
  }

  kubectl(...args: readonly string[]): Promise<CommandResult> {
    return this.#cluster.api.kubectl(`--namespace=${this.name}`, ...args);
  }

  /** As an actor whom the locks of these tests let pass. */
  asJonny(...args: readonly string[]): Promise<CommandResult> {
    return this.kubectl(...args, `--as=system:serviceaccount:${this.name}:jonny-op`, MASTERS);
  }

  refusal(name: string, operation: string, resource: string): object {
    return {
      exitCode: 1,
      stderr: expect.stringContaining(
        `${REFUSED}${this.name}/${name} (aura=red): only ServiceAccount ${this.name}/jonny-op may ${operation} ${resource} here`,
      ),
    };
  }

  /** The API server learns of a namespace's labels with a delay of its own. */
  async #isAsked(): Promise<void> {
    const { api } = this.#cluster;
    await api.apply(
      lock(this.name, 'probe', {
        operations: ['CREATE'],
        selector: { matchLabels: { probe: 'yes' } },
      }),
    );
    const probe = configMap(this.name, 'probe', { labels: { probe: 'yes' } });
    await until(`changes in ${this.name} are held against locks`, async () =>
      api.admin.create(`/api/v1/namespaces/${this.name}/configmaps?dryRun=All`, probe).then(
        () => false,
        (error: unknown) => String(error).includes('denied by ExclusiveLock'),
      ),
    );
    await this.kubectl('delete', 'exclusivelock', 'probe');
  }
}

const DONE = { exitCode: 0 };
/** Well before the turn of a lock that nothing has happened to. */
const SOON = { timeoutMs: 10_000 };

const webhookSchema = z.looseObject({ rules: z.array(z.unknown()) });
const webhooksSchema = z.object({ webhooks: z.tuple([webhookSchema], webhookSchema) });
const statusSchema = z.object({
  denials: z.number().optional(),
  conditions: z
    .array(
      z.object({ type: z.string(), status: z.string(), reason: z.string(), message: z.string() }),
    )
    .default([]),
});

/** The condition of this type as `status reason: message`, once it has this reason. */
function condition(
  room: Room,
  name: string,
  [type, reason]: readonly [type: string, reason: string],
  { timeoutMs } = { timeoutMs: 45_000 },
): Promise<string> {
  const path = `/apis/etcd-guard.io/v1alpha1/namespaces/${room.name}/exclusivelocks/${name}`;
  return until(
    `${type} of ${name} is ${reason}`,
    async () => {
      const { status } = await room.admin.get(path);
      const { conditions } = statusSchema.parse(status);
      const found = conditions.find((one) => one.type === type);
      if (found?.reason === reason) return `${found.status} ${reason}: ${found.message}`;
      throw new Error(JSON.stringify(status));
    },
    { timeoutMs },
  );
}

/** Without what kubectl says of a deletion since 1.34 only. */
function plain(output: string): string {
  return output.replaceAll(/(?<=" deleted) from \S+ namespace$/gm, '');
}

async function rejection(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => null,
    (caught: unknown) => caught,
  );
  if (error instanceof KubeError) return `${error.code} ${error.message}`;
  throw error instanceof Error ? error : new Error('it was not refused');
}

function denialsOf(operation: string, resource: string): string {
  return `etcdguard_lock_denials_total{lock="red",namespace="dry",operation="${operation}",resource="${resource}"}`;
}

describe('ExclusiveLocks on a real API server', { timeout: 300_000 }, () => {
  let cluster: LockedCluster;

  beforeAll(async () => {
    cluster = await LockedCluster.start(inject('program'));
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  it('walk through as docs/locks.md says, word for word', async () => {
    const page = await readFile(PAGE, 'utf8');
    const directory = await temporaryDirectory('locks-page');
    const manifests = blocksOf(page, 'yaml').filter((block) => /^kind:/m.test(block));
    expect(manifests).toHaveLength(1);
    await writeFile(join(directory.path, 'lock.yaml'), manifests[0] ?? '');
    const { api } = cluster;
    const env = {
      KUBECONFIG: api.kubeconfig,
      HOME: directory.path,
      PATH: `${api.binaries}${delimiter}${process.env['PATH'] ?? ''}`,
    };
    const steps = consoleSteps(page);
    expect(steps.length).toBeGreaterThan(10);
    for (const { command, output } of steps) {
      const options = {
        shell: true,
        reject: false,
        all: true,
        cwd: directory.path,
        env,
      } as const;
      const { all } = await execa(command, options);
      if (command.startsWith('kubectl apply')) await cluster.locksAreKnown();
      expect({ command, output: plain(all) }).toEqual({ command, output: plain(output) });
    }
    await directory.remove();
  });

  it('holds labels before and after: nothing slips out, and nothing in', async () => {
    const room = await Room.open(
      cluster,
      'slips',
      configMap('slips', 'held'),
      configMap('slips', 'free', { labels: {} }),
      lock('slips', 'red'),
    );
    const refused = room.refusal('red', 'UPDATE', 'configmaps');
    expect(await room.kubectl('label', 'cm', 'held', 'aura-')).toMatchObject(refused);
    expect(await room.kubectl('label', 'cm', 'free', 'aura=red')).toMatchObject(refused);
    expect(await room.kubectl('label', 'cm', 'free', 'aura=blue')).toMatchObject(DONE);
    expect(await room.asJonny('label', 'cm', 'free', 'aura=red', '--overwrite')).toMatchObject(
      DONE,
    );
    expect(await room.kubectl('label', 'cm', 'free', 'aura-')).toMatchObject(refused);
    expect(await room.asJonny('label', 'cm', 'held', 'aura-')).toMatchObject(DONE);
    expect(await room.kubectl('label', 'cm', 'held', 'owner=me')).toMatchObject(DONE);
  });

  it('holds whatever way an object is deleted or changed', async () => {
    const room = await Room.open(
      cluster,
      'ways',
      pod('ways', 'my-pod'),
      configMap('ways', 'my-cm'),
      deployment('ways', 'my-app'),
      lock('ways', 'red'),
    );
    const { admin } = cluster.api;
    const pods = '/api/v1/namespaces/ways/pods';
    const deleted = room.refusal('red', 'DELETE', 'pods');
    expect(await room.kubectl('delete', 'pod', 'my-pod')).toMatchObject(deleted);
    expect(await room.kubectl('delete', 'pod', '--all')).toMatchObject(deleted);
    const force = ['--force', '--grace-period=0'];
    expect(await room.kubectl('delete', 'pod', 'my-pod', ...force)).toMatchObject(deleted);
    const said = `403 ${REFUSED}ways/red (aura=red): only ServiceAccount ways/jonny-op may DELETE pods here${advice('ways')}`;
    expect(await rejection(admin.delete(`${pods}?labelSelector=aura%3Dred`))).toBe(said);
    const eviction = {
      apiVersion: 'policy/v1beta1',
      kind: 'Eviction',
      metadata: { name: 'my-pod', namespace: 'ways' },
    };
    expect(await rejection(admin.text('POST', `${pods}/my-pod/eviction`, eviction))).toBe(said);

    const scaled = room.refusal('red', 'UPDATE', 'deployments.apps');
    const scale = ['scale', 'deployment', 'my-app', '--replicas=2'];
    expect(await room.kubectl(...scale)).toMatchObject(scaled);
    expect(await room.asJonny(...scale)).toMatchObject(DONE);

    const directory = await temporaryDirectory('locks-ways');
    const file = join(directory.path, 'my-cm.json');
    await writeFile(file, JSON.stringify(configMap('ways', 'my-cm', {}, { a: 'b' })));
    const changed = room.refusal('red', 'UPDATE', 'configmaps');
    const apply = ['apply', '--server-side', '--force-conflicts', '-f', file];
    expect(await room.kubectl(...apply)).toMatchObject(changed);
    expect(await room.kubectl('apply', '-f', file)).toMatchObject(changed);
    expect(await room.kubectl('replace', '-f', file)).toMatchObject(changed);
    expect(await room.kubectl('replace', '--force', '-f', file)).toMatchObject(
      room.refusal('red', 'DELETE', 'configmaps'),
    );
    expect(await room.asJonny(...apply)).toMatchObject(DONE);
    expect(await room.asJonny('replace', '--force', '-f', file)).toMatchObject(DONE);
    await directory.remove();
  });

  it('are about what a server-side apply names, and nothing that was there by default', async () => {
    await Room.open(cluster, 'applied');
    const applied = async (spec: Readonly<Record<string, unknown>>): Promise<KubeObject> => {
      const document = JSON.stringify(lock('applied', 'red', spec));
      const apply = ['apply', '--server-side', '--filename=-'];
      expect(await cluster.api.kubectlWith(document, ...apply)).toMatchObject(DONE);
      return cluster.api.admin.get(
        '/apis/etcd-guard.io/v1alpha1/namespaces/applied/exclusivelocks/red',
      );
    };
    const byDefault = { operations: ['UPDATE', 'DELETE'], resources: DEFAULT_RESOURCES };
    expect(await applied({})).toMatchObject({ spec: byDefault });
    const named = { operations: ['DELETE'], resources: ['secrets', 'jobs.batch'] };
    expect(await applied(named)).toMatchObject({ spec: named });
    expect(await applied({})).toMatchObject({ spec: byDefault });
  });

  it('holds objects of a megabyte, and says nothing of what is in a Secret', async () => {
    const secret = {
      ...configMap('large', 'my-secret'),
      kind: 'Secret',
      data: { key: Buffer.from('hidden-from-logs').toString('base64') },
    };
    const large = configMap('large', 'large', {}, { text: 'x'.repeat(1_000_000) });
    const room = await Room.open(cluster, 'large', secret, lock('large', 'red'));
    await cluster.api.admin.create('/api/v1/namespaces/large/configmaps', large);
    expect(await room.kubectl('label', 'cm', 'large', 'a=b')).toMatchObject(
      room.refusal('red', 'UPDATE', 'configmaps'),
    );
    expect(await room.asJonny('label', 'cm', 'large', 'a=b')).toMatchObject(DONE);
    expect(await room.kubectl('delete', 'secret', 'my-secret')).toMatchObject(
      room.refusal('red', 'DELETE', 'secrets'),
    );
    const logs = cluster.replicas.map(({ process }) => process.output).join('\n');
    expect(logs).toContain('"name":"my-secret"');
    expect(logs).not.toContain('hidden-from-logs');
    expect(logs).not.toContain(Buffer.from('hidden-from-logs').toString('base64'));
  });

  itOnce('knows actors by their whole name, and asks every lock', async () => {
    const exclusive = [
      { kind: 'ServiceAccount', name: 'jonny-op' },
      { kind: 'User', name: 'oidc:https://id.example:alice' },
      { kind: 'Group', name: 'ops:etcd' },
    ];
    const room = await Room.open(
      cluster,
      'actors',
      configMap('actors', 'held'),
      lock('actors', 'b-second', { exclusive: exclusive.slice(1) }),
      lock('actors', 'a-first', { exclusive }),
    );
    let serial = 0;
    const label = async (...as: readonly string[]): Promise<string> => {
      serial += 1;
      const args = ['label', 'cm', 'held', `serial=${serial}`, '--overwrite'];
      const { exitCode, stderr } = await room.kubectl(...args, ...as, MASTERS);
      return exitCode === 0 ? 'passes' : (/ExclusiveLock (\S+)/.exec(stderr)?.[1] ?? stderr);
    };
    expect(await label('--as=oidc:https://id.example:alice')).toBe('passes');
    expect(await label('--as=bob', '--as-group=ops:etcd')).toBe('passes');
    expect(await label('--as=alice')).toBe('actors/a-first');
    expect(await label('--as=bob', '--as-group=etcd')).toBe('actors/a-first');
    expect(await label('--as=system:serviceaccount:actors:jonny-op')).toBe('actors/b-second');
    expect(await label('--as=system:serviceaccount:default:jonny-op')).toBe('actors/a-first');
    expect(await label('--as=jonny-op')).toBe('actors/a-first');
  });

  itOnce(
    'is as if it were not there past its end, and only warns where it is told to',
    async () => {
      const room = await Room.open(
        cluster,
        'soft',
        configMap('soft', 'held'),
        lock('soft', 'over', { until: '2020-01-01T00:00:00Z' }),
        lock('soft', 'warns', { enforcement: 'Warn', reason: 'soon for good' }),
      );
      expect(await room.kubectl('label', 'cm', 'held', 'a=b')).toMatchObject({
        exitCode: 0,
        stderr:
          'Warning: would be denied by ExclusiveLock soft/warns (aura=red): only ServiceAccount soft/jonny-op may UPDATE configmaps here; soon for good',
      });
    },
  );

  it('says of a dry run what the change would get, and counts it nowhere', async () => {
    const room = await Room.open(
      cluster,
      'dry',
      configMap('dry', 'held'),
      lock('dry', 'red', { operations: ['CREATE', 'DELETE'] }),
    );
    expect(await room.kubectl('delete', 'cm', 'held', '--dry-run=server')).toMatchObject(
      room.refusal('red', 'DELETE', 'configmaps'),
    );
    expect(await denials('dry')).toEqual({});
    expect(await room.kubectl('delete', 'cm', 'held')).toMatchObject({ exitCode: 1 });
    const create = room.refusal('red', 'CREATE', 'pods');
    expect(
      await room.kubectl('run', 'made', '--image=main:test', '--labels=aura=red'),
    ).toMatchObject(create);
    const counted = await denials('dry');
    expect(Object.keys(counted).toSorted()).toEqual([
      denialsOf('CREATE', 'pods'),
      denialsOf('DELETE', 'configmaps'),
    ]);
    // API servers before 1.23 ask twice about a DELETE that is refused.
    expect([1, 2]).toContain(counted[denialsOf('DELETE', 'configmaps')]);
    await until('Events on the object and on the lock', async () => {
      const { stdout } = await room.kubectl(
        'get',
        'events',
        '-o=jsonpath={range .items[*]}{.involvedObject.kind} {.involvedObject.apiVersion} {.involvedObject.name} {.reason}{"\\n"}{end}',
      );
      return (
        stdout.includes('ConfigMap v1 held Locked') &&
        stdout.includes('ExclusiveLock etcd-guard.io/v1alpha1 red Locked')
      );
    });
  });

  /** Of all replicas together. */
  async function denials(namespace: string): Promise<Readonly<Record<string, number>>> {
    const each = await Promise.all(
      cluster.replicas.map((replica) => replica.samples('etcdguard_lock_denials_total{')),
    );
    const sums: Record<string, number> = {};
    for (const [series, value] of each.flatMap((samples) => Object.entries(samples))) {
      if (!series.includes(`namespace="${namespace}"`)) continue;
      sums[series] = (sums[series] ?? 0) + value;
    }
    return sums;
  }

  describeOnce('their status', () => {
    it('tells what they hold, whom they let pass, and whom they have refused', async () => {
      const room = await Room.open(
        cluster,
        'shown',
        configMap('shown', 'one'),
        configMap('shown', 'two'),
        deployment('shown', 'my-app'),
        configMap('shown', 'other', { labels: {} }),
        lock('shown', 'red', { until: '2099-01-01T00:00:00Z' }),
      );
      expect(await condition(room, 'red', ['InForce', 'Enforced'])).toBe(
        'True Enforced: changes by others are refused',
      );
      expect(await condition(room, 'red', ['Counted', 'NotCounted'])).toBe(
        'False NotCounted: matched leaves out secrets (no right to list them); these are locked, too',
      );
      const kubeconfig = `--kubeconfig=${cluster.api.kubeconfig}`;
      const args = [inject('program'), 'status', kubeconfig, '--namespace=shown'];
      const told = await execa(process.execPath, args, { reject: false });
      expect(told).toMatchObject({
        exitCode: 0,
        stderr: 'etcd-guard: no EtcdGuard in namespace shown (-A for all)',
      });
      expect(told.stdout).toMatch(
        /^LOCK .*\nshown\/red +aura=red +ServiceAccount shown\/jonny-op +3 +2099-01-01T00:00:00Z +yes \(Enforced\)$/,
      );
      for (const name of ['one', 'two', 'one', 'two']) {
        const as = ['--as=oidc:alice', MASTERS];
        expect(await room.kubectl('label', 'cm', name, 'a=b', ...as)).toMatchObject({
          exitCode: 1,
        });
      }
      const { stdout } = await room.kubectl('get', 'exclusivelocks');
      const [header = '', row = ''] = stdout.split('\n');
      expect(header.split(/\s{2,}/)).toEqual([
        'NAME',
        'MATCHED',
        'EXCLUSIVE',
        'UNTIL',
        'AGE',
        'REASON',
        'LAST CHECK',
      ]);
      expect(row).toMatch(
        /^red +3 +ServiceAccount shown\/jonny-op +2099-01-01T00:00:00Z +\d+s +\d+s *$/,
      );
      const path = '/apis/etcd-guard.io/v1alpha1/namespaces/shown/exclusivelocks/red';
      // API servers may ask twice about one request.
      const counted = Object.values(await denials('shown')).reduce((sum, one) => sum + one, 0);
      expect(counted).toBeGreaterThanOrEqual(4);
      await until('all denials are written down', async () => {
        const { status } = await cluster.api.admin.get(path);
        return statusSchema.parse(status).denials === counted;
      });
      expect((await cluster.api.admin.get(path)).status).toMatchObject({
        lastDenied: { user: 'oidc:alice', resource: 'configmaps', name: 'two' },
      });
    });

    it('is followed by status --watch, until the lock has gone', async () => {
      const room = await Room.open(cluster, 'watched', lock('watched', 'red'));
      await condition(room, 'red', ['InForce', 'Enforced']);
      const kubeconfig = `--kubeconfig=${cluster.api.kubeconfig}`;
      const args = [inject('program'), 'status', '--watch', kubeconfig, '--namespace=watched'];
      const watching = await ManagedProcess.start(process.execPath, args);
      await watching.waitForOutput(/^watched\/red .* yes \(Enforced\)$/m);
      const patch = '{"spec":{"until":"2020-01-01T00:00:00Z"}}';
      const patched = await room.kubectl(
        'patch',
        'exclusivelock',
        'red',
        '--type=merge',
        '-p',
        patch,
      );
      expect(patched).toMatchObject(DONE);
      await watching.waitForOutput(
        /Z lock watched\/red: in force no \(Expired\) \(was yes \(Enforced\)\)$/m,
      );
      expect(await room.kubectl('delete', 'exclusivelock', 'red')).toMatchObject(DONE);
      await watching.waitForOutput(/Z lock watched\/red: gone$/m);
      await expect(watching.kill('SIGINT')).resolves.toStrictEqual({ code: 130, signal: null });
    });

    it('gives a verdict on locks that hold less than they look', async () => {
      const impossible = {
        matchLabels: RED,
        matchExpressions: [{ key: 'aura', operator: 'DoesNotExist' }],
      };
      const room = await Room.open(
        cluster,
        'verdicts',
        configMap('verdicts', 'held'),
        lock('verdicts', 'impossible', { selector: impossible }),
        lock('verdicts', 'unknown', { resources: ['statefulsets', 'gizmos.example.com'] }),
        lock('verdicts', 'unasked', { resources: ['endpoints', 'pods'] }),
        lock('verdicts', 'over', { until: '2020-01-01T00:00:00Z' }),
      );
      expect(await condition(room, 'impossible', ['Accepted', 'ImpossibleSelector'])).toBe(
        'False ImpossibleSelector: spec.selector: no object can meet all that it asks of the label aura; so the lock has no effect',
      );
      expect(await condition(room, 'unknown', ['Accepted', 'UnknownResource'])).toBe(
        'False UnknownResource: the API server serves no such resource in namespaces: statefulsets (is statefulsets.apps meant?), gizmos.example.com',
      );
      expect(await condition(room, 'unasked', ['InForce', 'ResourceNotAsked'])).toBe(
        'False ResourceNotAsked: the rules of ValidatingWebhookConfiguration etcd-guard-locks do not name endpoints, so they are not locked: add them to exclusiveLocks.resources of the chart, or to your kustomization',
      );
      expect(await condition(room, 'over', ['InForce', 'Expired'])).toMatch(
        /^False Expired: it ended at 2020-01-01T00:00:00.000Z/,
      );
      expect(await room.kubectl('label', 'cm', 'held', 'a=b')).toMatchObject(DONE);
      const said = async (name: string): Promise<string> => {
        const touched = await room.kubectl('annotate', 'exclusivelock', name, 'read=again');
        return touched.stderr;
      };
      expect(await said('impossible')).toBe(
        'Warning: spec.selector: no object can meet all that it asks of the label aura; so the lock has no effect',
      );
      expect(await said('over')).toBe('Warning: spec.until has passed: the lock has no effect');
    });

    it('does not call locked in one condition what is not in another, and sees at once what the rules are given', async () => {
      const room = await Room.open(
        cluster,
        'jobs',
        lock('jobs', 'red', { resources: ['cronjobs.batch', 'secrets'] }),
      );
      expect(await condition(room, 'red', ['InForce', 'ResourceNotAsked'])).toContain(
        'do not name cronjobs.batch, so they are not locked',
      );
      expect(await condition(room, 'red', ['Counted', 'NotCounted'])).toBe(
        'False NotCounted: matched leaves out secrets (no right to list them); these are locked, too',
      );
      const path =
        '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard-locks';
      const rule = {
        apiGroups: ['batch'],
        apiVersions: ['*'],
        operations: ['CREATE', 'UPDATE', 'DELETE'],
        resources: ['cronjobs', 'cronjobs/scale'],
        scope: 'Namespaced',
      };
      const { webhooks } = webhooksSchema.parse(await cluster.api.admin.get(path));
      const [first, ...others] = webhooks;
      const more = [{ ...first, rules: [...first.rules, rule] }, ...others];
      await cluster.api.admin.patch(path, { webhooks: more });
      await condition(room, 'red', ['InForce', 'Enforced'], SOON);
      await cluster.api.admin.patch(path, { webhooks });
    });

    it('follows the label of their namespace at once', async () => {
      const room = await Room.open(cluster, 'relabelled', lock('relabelled', 'red'));
      await condition(room, 'red', ['InForce', 'Enforced']);
      for (const [label, reason] of [
        ['etcd-guard.io/lock-', 'NamespaceNotLabelled'],
        ['etcd-guard.io/lock=enabled', 'Enforced'],
      ] as const) {
        await cluster.api.kubectl('label', 'namespace', 'relabelled', label);
        expect(await condition(room, 'red', ['InForce', reason], SOON)).toContain(reason);
      }
    });

    it('names the label that a namespace lacks', async () => {
      const room = await Room.open(cluster, 'unlabelled');
      await cluster.api.kubectl('label', 'namespace', 'unlabelled', 'etcd-guard.io/lock-');
      await cluster.apply(lock('unlabelled', 'red'));
      expect(await condition(room, 'red', ['InForce', 'NamespaceNotLabelled'])).toBe(
        'False NamespaceNotLabelled: namespace unlabelled is not labelled etcd-guard.io/lock=enabled, so the lock has no effect there: kubectl label namespace unlabelled etcd-guard.io/lock=enabled',
      );
    });
  });

  itOnce('prints a reason as text wherever it is shown, whatever it holds', async () => {
    const reason = 'do not\u001B[2J\u202E touch\nit';
    const shown = 'configmaps here; do not [2J touch it';
    const room = await Room.open(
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
    expect(await room.kubectl('label', 'cm', 'denied', 'a=b')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(shown),
    });
    // API servers drop a warning with control characters.
    expect(await room.kubectl('label', 'cm', 'warned', 'a=b')).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining(shown),
    });
    await until('both Events are there', async () => {
      const { stdout } = await room.kubectl('get', 'events', '-o=jsonpath={..message}');
      return stdout.split(shown).length > 2;
    });
  });

  it('protects no etcd, though its webhook is asked about pods too', async () => {
    const etcdGuard = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: 'unguarded' },
      spec: { selector: { matchLabels: RED } },
    };
    await Room.open(cluster, 'unguarded', pod('unguarded', 'etcd-0'), etcdGuard);
    const kubeconfig = `--kubeconfig=${cluster.api.kubeconfig}`;
    const args = [inject('program'), 'check', 'etcd-0', kubeconfig, '--namespace=unguarded'];
    expect(await execa(process.execPath, args, { reject: false })).toMatchObject({
      exitCode: 3,
      stdout: expect.stringContaining(
        'etcd-0 is not protected, so it would be deleted. There is no ValidatingWebhookConfiguration etcd-guard for deletions of pods',
      ),
    });
  });

  describe('what keeps the cluster alive passes', () => {
    const LOCKED = { operations: ['CREATE', 'UPDATE', 'DELETE'], exclusive: [] };
    let kubelet: KubeClient;

    beforeAll(async () => {
      await cluster.api.apply({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'node-a' } });
      kubelet = await cluster.api.client({
        user: 'system:node:node-a',
        groups: ['system:nodes'],
      });
      await cluster.api.startControllerManager();
    });

    it('the kubelet’s status, and its last DELETE of a terminating pod', async () => {
      const room = await Room.open(cluster, 'nodes', pod('nodes', 'my-pod'));
      await room.kubectl('delete', 'pod', 'my-pod', '--wait=false');
      await cluster.apply(pod('nodes', 'other'), lock('nodes', 'red', LOCKED));
      const path = '/api/v1/namespaces/nodes/pods';
      const status = { status: { phase: 'Running', message: 'said' } };
      await kubelet.patch(`${path}/other/status`, status);
      const refused = `403 ${REFUSED.replace(LOCK_WEBHOOK, `status.${LOCK_WEBHOOK}`)}nodes/red (aura=red): nobody may UPDATE pods here${advice('nodes')}`;
      const { admin } = cluster.api;
      expect(await rejection(admin.patch(`${path}/other/status`, status))).toBe(refused);
      await kubelet.delete(`${path}/my-pod`, { gracePeriodSeconds: 0 });
      await until('my-pod is gone', async () =>
        (await admin.list(path)).every(({ metadata }) => metadata.name !== 'my-pod'),
      );
      // It is nobody's privilege to delete what is not terminating.
      expect(await rejection(kubelet.delete(`${path}/other`))).toContain('nobody may DELETE pods');
    });

    it('garbage collection of what has lost its owner', async () => {
      const room = await Room.open(
        cluster,
        'garbage',
        configMap('garbage', 'owner', { labels: {} }),
      );
      const { admin } = cluster.api;
      const configMaps = '/api/v1/namespaces/garbage/configmaps';
      const owner = await admin.get(`${configMaps}/owner`);
      const ownerReferences = [
        { apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid: owner.metadata.uid },
      ];
      await cluster.apply(
        configMap('garbage', 'owned', { ownerReferences }),
        lock('garbage', 'red', LOCKED),
      );
      expect(await room.kubectl('delete', 'cm', 'owned')).toMatchObject({ exitCode: 1 });
      expect(await room.kubectl('delete', 'cm', 'owner')).toMatchObject(DONE);
      await until(
        'the owned one is collected',
        async () =>
          (await admin.list(configMaps)).every(({ metadata }) => metadata.name !== 'owned'),
        { timeoutMs: 150_000 },
      );
    });

    it('the end of a namespace, whatever is locked in it', async () => {
      const room = await Room.open(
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
      expect(await room.kubectl('delete', 'exclusivelock', 'red')).toMatchObject({ exitCode: 1 });
      const gone = ['delete', 'namespace', 'ending', '--timeout=180s'];
      expect(await cluster.api.kubectl(...gone)).toMatchObject(DONE);
    });
  });

  it('can lock itself, and has a way out', async () => {
    const room = await Room.open(
      cluster,
      'itself',
      lock('itself', 'red', {
        exclusive: [],
        resources: ['exclusivelocks.etcd-guard.io', 'etcdguards.etcd-guard.io'],
      }),
    );
    expect(await room.kubectl('label', 'exclusivelock', 'red', 'aura=red')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('nobody may UPDATE exclusivelocks.etcd-guard.io here'),
    });
    await cluster.apply(
      labelled(
        lock('itself', 'own', { exclusive: [], resources: ['exclusivelocks.etcd-guard.io'] }),
      ),
    );
    expect(await room.kubectl('delete', 'exclusivelock', 'own')).toMatchObject({ exitCode: 1 });
    const label = (change: string): Promise<CommandResult> =>
      cluster.api.kubectl('label', 'namespace', 'itself', change);
    expect(await label('etcd-guard.io/lock-')).toMatchObject(DONE);
    await until('the lock can be deleted', async () => {
      const { exitCode } = await room.kubectl('delete', 'exclusivelock', 'own');
      return exitCode === 0;
    });
  });

  it('asks nothing of namespaces without the label, and refuses all changes while no guard answers', async () => {
    const room = await Room.open(cluster, 'alone', configMap('alone', 'held', { labels: {} }));
    const outside = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'outside' } };
    await cluster.api.apply(outside, configMap('outside', 'held'), lock('outside', 'red'));
    await Promise.all(cluster.replicas.map((replica) => replica.stop()));
    const label = ['label', 'cm', 'held', 'a=b'];
    expect(await cluster.api.kubectl('--namespace=outside', ...label)).toMatchObject(DONE);
    expect(await room.kubectl(...label)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(`failed calling webhook "${LOCK_WEBHOOK}"`),
    });
    await cluster.api.admin.delete(
      '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard-locks',
    );
    await until('all locks are lifted', async () => (await room.kubectl(...label)).exitCode === 0);
  });
});

describe('ExclusiveLocks where their component is not installed', { timeout: 120_000 }, () => {
  let cluster: GuardedCluster;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    // It outlives the component: Helm keeps it.
    await installLocks(cluster.api);
    await cluster.registerFrom('60-webhook.yaml');
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  it('are made with a warning, and say that they have no effect', async () => {
    const { api } = cluster;
    await until('the author is warned', async () => {
      const document = JSON.stringify(lock('default', 'red'));
      const { exitCode, stderr } = await api.kubectlWith(document, 'apply', '--filename=-');
      expect(exitCode).toBe(0);
      if (stderr === '') await api.kubectl('delete', 'exclusivelock', 'red');
      return stderr.includes(
        'Warning: the lock has no effect: install the component exclusive-locks (exclusiveLocks.enabled=true with the chart)',
      );
    });
    const reason = ['get', 'exclusivelock', 'red', '-o=jsonpath={.status.reason}'];
    await until(
      'its status says so',
      async () => (await api.kubectl(...reason)).stdout === 'WebhookNotRegistered',
      SOON,
    );
  });

  it('nor has spec.inject of an EtcdGuard an effect, and says so', async () => {
    const { api } = cluster;
    const guard = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'web', namespace: 'default' },
      spec: { selector: { matchLabels: RED }, inject: { terminationGracePeriodSeconds: 60 } },
    };
    await api.apply(pod('default', 'web'));
    const applied = await api.kubectlWith(JSON.stringify(guard), 'apply', '--filename=-');
    expect(applied.stderr).toContain(
      'Warning: spec.inject has no effect: install the component injection (injection.enabled=true with the chart)',
    );
    const reason = ['get', 'etcdguard', 'web', '-o=jsonpath={.status.reason}'];
    await until(
      'its status says so',
      async () => (await api.kubectl(...reason)).stdout === 'InjectionNotInstalled',
      SOON,
    );
  });

  it('are seen, as EtcdGuards are, by who may view the namespace, and changed by nobody who was not given that', async () => {
    const { api } = cluster;
    const roles = fileURLToPath(new URL('../../deploy/webhook/25-roles.yaml', import.meta.url));
    expect(await api.kubectl('apply', '-f', roles)).toMatchObject(DONE);
    await api.startControllerManager(['clusterrole-aggregation']);
    const may = async (user: string, verb: string, type: string): Promise<boolean> => {
      const asked = await api.kubectl('auth', 'can-i', verb, type, '-n=default', `--as=${user}`);
      return asked.stdout === 'yes';
    };
    for (const role of ['view', 'edit', 'admin', 'etcd-guard-edit']) {
      const binding = ['create', 'rolebinding', role, `--clusterrole=${role}`, `--user=${role}`];
      expect(await api.kubectl(...binding)).toMatchObject(DONE);
    }
    for (const type of ['etcdguards', 'exclusivelocks']) {
      for (const user of ['view', 'edit', 'admin']) {
        await until(`${user} sees ${type}`, () => may(user, 'list', type));
        expect(await may(user, 'update', type)).toBe(false);
      }
    }
    expect(await may('etcd-guard-edit', 'create', 'etcdguards')).toBe(true);
  });
});

function advice(namespace: string): string {
  return `\nNext: ask whoever set the lock.\nOverride (ends the lock for everybody):\n  kubectl delete exclusivelock red -n ${namespace}`;
}
