import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, inject, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { AutoProtected } from '../harness/auto-protected.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd-cluster.ts';
import { GUARD_USER } from '../harness/guarded-cluster.ts';
import type { KubeClient } from '../harness/kube-client.ts';
import { freePort } from '../harness/loopback.ts';

const PROTECT = 'etcd-guard.io/protect';
const POLL = { timeout: 60_000, interval: 200 };
const LABELS = { app: 'etcd' };
const LEADER_DENIED = /denied the request: .*\blead/;
const eventList = z.object({
  items: z.array(z.object({ reason: z.string(), message: z.string() })),
});

let cluster: AutoProtected;
let admin: KubeClient;
/** For the tests that leave their etcd as it is. */
let sharedEtcd: EtcdCluster;

async function startEtcd(): Promise<EtcdCluster> {
  const hosts = ['127.0.0.231', '127.0.0.232', '127.0.0.233'];
  const etcd = await startEtcdCluster({ members: 3, hosts, clientPort: await freePort(hosts[0]) });
  await etcd.moveLeader('etcd-0');
  return etcd;
}

async function startOwnEtcd(): Promise<EtcdCluster> {
  const etcd = await startEtcd();
  onTestFinished(() => etcd.stop());
  return etcd;
}

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'));
  ({ admin } = cluster.api);
  sharedEtcd = await startEtcd();
}, 180_000);

afterAll(async () => {
  await cluster?.stop();
  await sharedEtcd?.stop();
});

const getPort = (etcd: EtcdCluster) => etcd.member('etcd-0').port;

function buildStatefulSet(etcd: EtcdCluster) {
  const peers = etcd.members.map(({ name }) => `${name}=http://${name}.etcd:2380`);
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    command: [
      'etcd',
      `--listen-client-urls=http://0.0.0.0:${getPort(etcd)}`,
      '--data-dir=/data',
      `--initial-cluster=${peers.join(',')}`,
    ],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const template = { metadata: { labels: LABELS }, spec: { containers: [container] } };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: CLAIM_SPEC }];
  return {
    metadata: { name: 'etcd' },
    spec: {
      replicas: 3,
      serviceName: 'etcd',
      selector: { matchLabels: LABELS },
      template,
      volumeClaimTemplates,
    },
  };
}

const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

/** The garbage collector leaves objects alone whose owner is of a kind that it does not know. */
function buildCustomOwner(kind: string, name: string) {
  return { apiVersion: 'example.com/v1', kind, name, uid: `uid-of-${name}`, controller: true };
}

async function waitForMatch(read: () => Promise<object>, expected: object): Promise<void> {
  await expect.poll(read, POLL).toMatchObject(expected);
}

async function waitForText(read: () => Promise<string>, text: string): Promise<void> {
  await expect.poll(read, POLL).toContain(text);
}

/** A namespace with a StatefulSet `etcd`. */
class Installation {
  readonly core: string;
  readonly guards: string;
  readonly set: string;
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
    this.core = `/api/v1/namespaces/${namespace}`;
    this.guards = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
    this.set = `/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`;
  }

  /** Installs the etcd in a new namespace, and waits until its guard is in force. */
  static async create(namespace: string, etcd: EtcdCluster): Promise<Installation> {
    const installation = await Installation.prepare(namespace, etcd);
    await installation.install(etcd);
    await installation.waitForEvent('AutoProtected');
    return installation;
  }

  /** Creates the namespace, and a bound claim for each member. */
  static async prepare(namespace: string, etcd: EtcdCluster): Promise<Installation> {
    const installation = new Installation(namespace);
    await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
    for (const { name } of etcd.members) {
      const claims = `${installation.core}/persistentvolumeclaims`;
      const spec = { ...CLAIM_SPEC, volumeName: `${namespace}-${name}` };
      await admin.create(claims, { metadata: { name: `data-${name}` }, spec });
      await admin.patch(`${claims}/data-${name}/status`, { status: { phase: 'Bound' } });
    }
    return installation;
  }

  async install(etcd: EtcdCluster): Promise<void> {
    await cluster.run(this.#namespace, buildStatefulSet(etcd), etcd);
    await this.waitForGuard({ status: { health: '3/3' } });
  }

  /** Creates what an operator does: a Service without ports, then a bare pod with an owner of its own for each member. */
  async installBarePods(etcd: EtcdCluster): Promise<void> {
    const labels = { store: 'kv' };
    await admin.create(`${this.core}/services`, {
      metadata: { name: 'kv', ownerReferences: [buildCustomOwner('KvCluster', 'kv')] },
      spec: { clusterIP: 'None', selector: labels },
    });
    const { spec } = buildStatefulSet(etcd).spec.template;
    for (const { name, host } of etcd.members) {
      const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: `data-${name}` } }];
      await admin.create(`${this.core}/pods`, {
        metadata: { name, labels, ownerReferences: [buildCustomOwner('KvMember', name)] },
        spec: { ...spec, volumes, hostname: name, subdomain: 'kv', nodeName: `node-of-${name}` },
      });
      const conditions = [{ type: 'Ready', status: 'True' }];
      const status = { phase: 'Running', podIP: host, conditions };
      await admin.patch(`${this.core}/pods/${name}/status`, { status });
    }
  }

  /** Runs `etcd-guard init | kubectl apply -f -`, and returns the report of init. */
  async applyInit(): Promise<string> {
    const { api } = cluster;
    const args = ['init', '-n', this.#namespace, '--kubeconfig', api.kubeconfig];
    const { stdout, stderr } = await execa(process.execPath, [inject('program'), ...args]);
    const applied = await api.kubectlWith(stdout, 'apply', '-f', '-');
    if (applied.exitCode !== 0) throw new Error(applied.stderr);
    return stderr;
  }

  /** Deletes the StatefulSet, and plays the kubelet for the pods that the garbage collector deletes. */
  async uninstall(): Promise<void> {
    await admin.delete(this.set);
    const listPods = () => admin.list(`${this.core}/pods`);
    const listRunning = async () =>
      (await listPods()).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    await waitForMatch(listRunning, []);
    for (const { metadata } of await listPods()) await this.deletePod(metadata.name);
    await waitForMatch(() => this.listGuardNames(), []);
  }

  async waitForGuard(expected: object, name = 'etcd'): Promise<void> {
    await waitForMatch(() => admin.get(`${this.guards}/${name}`), expected);
  }

  async waitForEvent(reason: string): Promise<void> {
    await waitForText(() => this.readEvents(), `${reason}: `);
  }

  /**
   * Waits until auto-protect has acted on everything so far: it restores the guard's owner in the same patch in which it
   * would change the spec.
   */
  async waitForReconcile(): Promise<void> {
    await admin.patch(`${this.guards}/etcd`, { metadata: { ownerReferences: null } });
    await this.waitForGuard({ metadata: { ownerReferences: [{ name: 'etcd' }] } });
  }

  /** Returns a line `reason: message` for each of etcd-guard's Events. */
  async readEvents(): Promise<string> {
    const text = await admin.text('GET', `${this.core}/events?fieldSelector=source=etcd-guard`);
    const { items } = eventList.parse(JSON.parse(text));
    return items.map(({ reason, message }) => `${reason}: ${message}`).join('\n');
  }

  async listGuardNames(): Promise<readonly string[]> {
    return (await admin.list(this.guards)).map(({ metadata }) => metadata.name);
  }

  async createUserGuard(spec: object): Promise<void> {
    const type = { apiVersion: 'etcd-guard.io/v1alpha1', kind: 'EtcdGuard' };
    await admin.create(this.guards, { ...type, metadata: { name: 'mine' }, spec });
  }

  async scale(replicas: number): Promise<void> {
    await admin.patch(`${this.set}/scale`, { spec: { replicas } });
  }

  deletePod(name: string): Promise<void> {
    return admin.delete(`${this.core}/pods/${name}`, { gracePeriodSeconds: 0 });
  }

  /** Returns `allowed` or the denial, for a dry run of deleting e.g. `pods/etcd-0`. */
  tryDelete(path: string): Promise<string> {
    return admin.delete(`${this.core}/${path}`, { dryRun: ['All'] }).then(() => 'allowed', String);
  }
}

const ENFORCE = { spec: { policy: { quorum: 'Enforce' } } };

describe('the quorum policy of an auto-made guard', { timeout: 180_000 }, () => {
  it('is Enforce after a scale-down without member remove, and Warn after an orderly shrink', async () => {
    const etcd = await startOwnEtcd();
    const site = await Installation.create('shrinking', etcd);
    await site.scale(2);
    await site.deletePod('etcd-2');
    await etcd.stopMember('etcd-2');
    await site.waitForGuard({ status: { health: '2/3' } });
    await site.waitForReconcile();
    expect(await site.tryDelete('pods/etcd-1')).toMatch('would keep 1 healthy voter and needs 2');

    await etcd.removeMember('etcd-2');
    await site.waitForEvent('QuorumNotEnforced');
    await etcd.removeMember('etcd-1');
    await site.scale(1);
    await site.deletePod('etcd-1');
    await site.waitForGuard({ spec: { policy: { quorum: 'Warn' } }, status: { health: '1/1' } });
    expect(await site.tryDelete('pods/etcd-0')).toBe('allowed');
  });

  it('is Enforce throughout the replacement of a member', async () => {
    const etcd = await startOwnEtcd();
    const site = await Installation.create('replacing', etcd);
    await etcd.removeMember('etcd-2');
    await site.deletePod('etcd-2');
    await site.waitForGuard({ status: { health: '2/2' } });
    await site.waitForReconcile();
    expect(await site.tryDelete('pods/etcd-1')).toMatch('needs 2 for 3 expected voters');

    const { host } = await etcd.addLearner('etcd-2');
    await etcd.promote('etcd-2');
    await cluster.runPod(await admin.get(site.set), 2, host);
    await site.waitForGuard({ ...ENFORCE, metadata: { generation: 1 }, status: { health: '3/3' } });
    expect(await site.tryDelete('pods/etcd-1')).toBe('allowed');
  });
});

describe('an auto-made guard', { timeout: 180_000 }, () => {
  it('stays when its StatefulSet is labelled protect=true', async () => {
    const site = await Installation.create('labelled', sharedEtcd);
    await admin.patch(site.set, { metadata: { labels: { [PROTECT]: 'true' } } });
    await site.waitForReconcile();
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
  });

  it('protects pods, claims and the StatefulSet until a user guard with a wrong port is corrected', async () => {
    const site = await Installation.create('wrong-port', sharedEtcd);
    const members = { port: await freePort('127.0.0.231') };
    await site.createUserGuard({
      selector: { matchLabels: LABELS },
      members,
      policy: { unknown: 'AllowUntilSeen' },
    });
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    await site.waitForEvent('NotReplaced');
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    expect(await site.tryDelete('pods/etcd-1')).toBe('allowed');
    expect(await site.tryDelete('persistentvolumeclaims/data-etcd-1')).toMatch(
      /denied .*wrong-port\/etcd\b/s,
    );
    await expect(site.scale(1)).rejects.toThrow('would stop etcd cluster wrong-port/etcd');

    await admin.patch(`${site.guards}/mine`, { spec: { members: { port: getPort(sharedEtcd) } } });
    await site.waitForEvent('GuardRemoved');
    expect(await site.listGuardNames()).toEqual(['mine']);
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
  });

  it.each([[['etcd-1']], [['etcd-1', 'etcd-2']]])(
    'protects the pods that a user guard of %j leaves out',
    async (values) => {
      const site = await Installation.create(`only-${values.length}`, sharedEtcd);
      const key = 'statefulset.kubernetes.io/pod-name';
      const selector = { matchExpressions: [{ key, operator: 'In', values }] };
      await site.createUserGuard({ selector, members: { port: getPort(sharedEtcd) } });
      await site.waitForGuard({ status: { observedGeneration: 1 } }, 'mine');
      await site.waitForEvent('NotReplaced');
      await site.waitForReconcile();
      expect(await site.readEvents()).toContain('EtcdGuard mine does not select etcd-0');
      expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    },
  );

  it('is made again for a reinstallation under the same name, with no warning', async () => {
    const site = await Installation.create('reinstalled', sharedEtcd);
    await site.uninstall();
    await site.install(await startOwnEtcd());
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    expect(await site.readEvents()).not.toContain('not protected');
  });

  it('is made although etcd lists a member that has no pod', async () => {
    const etcd = await startOwnEtcd();
    const add = () => etcd.etcdctl('member', 'add', 'gone', '--peer-urls=http://127.0.0.234:2380');
    // etcd refuses a new voter until its members have been connected for five seconds.
    await waitForMatch(add, { exitCode: 0 });
    const site = await Installation.prepare('left-over', etcd);
    await cluster.run('left-over', buildStatefulSet(etcd), etcd);
    await site.waitForGuard({ ...ENFORCE, status: { health: '3/4' } });
    expect(await site.tryDelete('pods/etcd-1')).toMatch('needs 3');
  });

  it('is mended after the CRD and the auto-protect of earlier versions have had it', async () => {
    const site = await Installation.create('rolled-back', sharedEtcd);
    const key = 'etcd-guard.io/discovered';
    const { metadata, spec } = await admin.get(`${site.guards}/etcd`);
    const written = { ...JSON.parse(metadata.annotations?.[key] ?? ''), handOff: undefined };
    const earlier = await admin.patch(`${site.guards}/etcd`, {
      metadata: { annotations: { [key]: JSON.stringify(written) } },
      spec: { policy: { handOff: null, shutdown: null } },
    });
    expect(earlier.spec).not.toEqual(spec);
    await site.waitForGuard({ spec });
  });

  it('does not block the uninstall of an etcd that never came up', async () => {
    const etcd = await startOwnEtcd();
    const site = await Installation.prepare('never-up', etcd);
    const manifest = buildStatefulSet(etcd);
    for (const { name } of etcd.members) await etcd.killMember(name);
    const claims = `${site.core}/persistentvolumeclaims`;
    // Pods without a readiness probe are Ready, so a guard is made.
    await cluster.run('never-up', manifest, etcd);
    await site.waitForEvent('NotReached');
    await site.uninstall();
    for (const { name } of etcd.members) await admin.delete(`${claims}/data-${name}`);
    expect(await admin.list(`${site.core}/pods`)).toEqual([]);
  });
});

describe("an operator's bare pods", { timeout: 180_000 }, () => {
  it('are guarded by their Service, with their unlabelled claims, until that says no', async () => {
    const site = await Installation.prepare('operated', sharedEtcd);
    await site.installBarePods(sharedEtcd);
    await site.waitForEvent('AutoProtected');
    await site.waitForGuard({ metadata: { ownerReferences: [{ kind: 'KvCluster' }] } }, 'kv');
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    expect(await site.tryDelete('persistentvolumeclaims/data-etcd-1')).toMatch('denied');

    const service = `${site.core}/services/kv`;
    const optOut = { metadata: { labels: { [PROTECT]: 'disabled' } } };
    const own = await cluster.api.client({ user: GUARD_USER });
    onTestFinished(() => own.close());
    await expect(own.patch(service, optOut)).rejects.toThrow('forbidden');
    await admin.patch(service, optOut);
    await site.waitForEvent('GuardRemoved');
    expect(await site.tryDelete('pods/etcd-0')).toBe('allowed');

    expect(await site.applyInit()).toContain('operated/kv: etcd (etcd-0, etcd-1, etcd-2)');
    const spec = { selector: { matchLabels: { store: 'kv' } }, policy: { shutdown: 'Allow' } };
    await site.waitForGuard({ spec, status: { health: '3/3' } }, 'kv');
  });
});

describe('the guard that init prints', { timeout: 180_000 }, () => {
  it("lets a StatefulSet be deleted if it is Helm's and its data stays", async () => {
    const site = await Installation.create('released', sharedEtcd);
    const tryUninstall = () =>
      admin.delete(site.set, { dryRun: ['All'] }).then(() => 'allowed', String);
    await admin.patch(site.set, { metadata: { labels: { [PROTECT]: 'disabled' } } });
    await site.waitForEvent('GuardRemoved');
    await site.applyInit();
    await waitForText(tryUninstall, 'would stop etcd cluster released/etcd');

    const annotations = { 'meta.helm.sh/release-name': 'etcd' };
    await admin.patch(site.set, { metadata: { annotations } });
    expect(await site.applyInit()).toContain('Helm manages its StatefulSet');
    expect(await tryUninstall()).toBe('allowed');
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
  });
});
