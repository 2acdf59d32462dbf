import { execa } from 'execa';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test, onTestFinished } from 'vitest';
import { z } from 'zod';
import { AutoProtected, NO_DELETION_PROTECTION } from '../harness/installations/auto-protected.ts';
import {
  LASTING_LEADER,
  startEtcdCluster,
  type EtcdCluster,
  type EtcdClusterOptions,
} from '../harness/etcd/etcd-cluster.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { runProgram } from '../harness/guard/command-line.ts';
import { startLabellingWebhook } from '../harness/kubernetes/labelling-webhook.ts';
import { findFreePort } from '../harness/network/loopback.ts';

const PROTECT = 'etcd-guard.io/protect';
const POLL = { timeout: 60_000, interval: 200 };
const LABELS = { app: 'etcd' };
const LEADER_DENIED = /denied the request: .*\blead/;
const CLAIMS = ['data-etcd-0', 'data-etcd-1', 'data-etcd-2'];
const conditionList = z.object({
  conditions: z.array(z.looseObject({ type: z.string(), message: z.string() })),
});
const eventList = z.object({
  items: z.array(z.object({ reason: z.string(), message: z.string() })),
});

let cluster: AutoProtected;
let admin: KubeClient;
/** For the tests that leave their etcd as it is. */
let sharedEtcd: EtcdCluster;
/** The namespaces that were created since the last `removeGuards`. */
const namespaces: string[] = [];

async function startEtcd(options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
  const hosts = ['127.0.0.231', '127.0.0.232', '127.0.0.233'];
  const etcd = await startEtcdCluster({ members: 3, hosts, clientPort: await findFreePort(hosts[0]), ...options });
  await etcd.moveLeader('etcd-0');
  return etcd;
}

async function startOwnEtcd(options?: EtcdClusterOptions): Promise<EtcdCluster> {
  const etcd = await startEtcd(options);
  onTestFinished(() => etcd.stop());
  return etcd;
}

beforeAll(async () => {
  // Most tests delete an EtcdGuard or its PVCs. The last ones turn deletion protection on.
  cluster = await AutoProtected.start(inject('program'), { values: [NO_DELETION_PROTECTION] });
  ({ admin } = cluster.api);
  sharedEtcd = await startEtcd(LASTING_LEADER);
}, 180_000);

afterAll(async () => {
  await cluster?.stop();
  await sharedEtcd?.stop();
});

async function removeGuards(): Promise<void> {
  for (const namespace of namespaces.splice(0)) await cluster.removeGuards(namespace);
}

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

/** As `buildStatefulSet`, for an etcd that wants client certificates. */
function buildSecureStatefulSet(etcd: EtcdCluster) {
  const set = buildStatefulSet(etcd);
  const flags = '--client-cert-auth --trusted-ca-file=/tls/ca.crt --cert-file=/tls/tls.crt --key-file=/tls/tls.key';
  const containers = set.spec.template.spec.containers.map(({ name, image, command, volumeMounts }) => ({
    name,
    image,
    command: command.map((word) => word.replace('client-urls=http:', 'client-urls=https:')).concat(flags.split(' ')),
    volumeMounts: volumeMounts.concat({ name: 'tls', mountPath: '/tls' }),
  }));
  const spec = { containers, volumes: [{ name: 'tls', secret: { secretName: 'tls' } }] };
  return { ...set, spec: { ...set.spec, template: { ...set.spec.template, spec } } };
}

const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

/** The garbage collector ignores an object if it does not know the kind of its owner. */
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
  readonly claims: string;
  readonly guards: string;
  readonly set: string;
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
    this.core = `/api/v1/namespaces/${namespace}`;
    this.claims = `${this.core}/persistentvolumeclaims`;
    this.guards = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
    this.set = `/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`;
  }

  /** Installs the etcd in a new namespace, and waits until its guard is in force. */
  static async create(namespace: string, etcd: EtcdCluster): Promise<Installation> {
    const installation = await Installation.prepare(namespace, etcd);
    await installation.install(etcd);
    await installation.waitForEvent('AutoProtected');
    await installation.waitForOwners(['etcd', ...CLAIMS]);
    return installation;
  }

  /** Creates the namespace, and a bound claim for each member. */
  static async prepare(namespace: string, etcd: EtcdCluster): Promise<Installation> {
    const installation = new Installation(namespace);
    await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
    namespaces.push(namespace);
    await installation.createClaims(etcd);
    return installation;
  }

  async createClaims(etcd: EtcdCluster): Promise<void> {
    for (const { name } of etcd.members) {
      const spec = { ...CLAIM_SPEC, volumeName: `${this.#namespace}-${name}` };
      await admin.create(this.claims, { metadata: { name: `data-${name}` }, spec });
      await admin.patch(`${this.claims}/data-${name}/status`, { status: { phase: 'Bound' } });
    }
  }

  /** Gives the claims to the StatefulSet, as its controller does for `whenDeleted: Delete`. */
  async giveClaimsToSet(): Promise<void> {
    const { name, uid } = (await admin.get(this.set)).metadata;
    const owner = {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      name,
      uid,
      blockOwnerDeletion: true,
    };
    for (const claim of CLAIMS)
      await admin.patch(`${this.claims}/${claim}`, { metadata: { ownerReferences: [owner] } });
  }

  /** Returns the claims that are not being deleted. */
  async listKeptClaims(): Promise<readonly string[]> {
    const claims = (await admin.list(this.claims)).map(({ metadata }) => metadata);
    return claims.filter((claim) => claim.deletionTimestamp === undefined).map(({ name }) => name);
  }

  async waitForOwners(names: readonly string[]): Promise<void> {
    await this.waitForGuard({ metadata: { ownerReferences: names.map((name) => ({ name })) } });
  }

  /** Runs the `kubectl patch` of that kind in a message. */
  async runPrinted(message: string, kind: string): Promise<void> {
    const [, target = '', patch = ''] = new RegExp(`kubectl patch (${kind} [^']+) -p '([^']+)'`).exec(message) ?? [];
    const result = await cluster.api.kubectl('patch', ...target.split(' '), '-p', patch);
    if (result.exitCode !== 0) throw new Error(result.stderr);
  }

  /** Makes the conditions look old. etcd-guard keeps those times until a condition changes again. */
  async backdateConditions(): Promise<void> {
    const { conditions } = conditionList.parse((await admin.get(`${this.guards}/etcd`)).status);
    const backdated = conditions.map((condition) => ({ ...condition, lastTransitionTime: '2020-01-01T00:00:00Z' }));
    await admin.patch(`${this.guards}/etcd/status`, { status: { conditions: backdated } });
  }

  async readCondition(type: string): Promise<string> {
    const { conditions } = conditionList.parse((await admin.get(`${this.guards}/etcd`)).status);
    return conditions.find((condition) => condition.type === type)?.message ?? '';
  }

  async install(etcd: EtcdCluster): Promise<void> {
    await cluster.run(this.#namespace, buildStatefulSet(etcd), etcd);
    await this.waitForGuard({ status: { health: '3/3' } });
  }

  /**
   * Creates what an operator does: a Service without ports, then a bare pod with an owner of its own for each member.
   */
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

  async uninstall(): Promise<void> {
    await admin.delete(this.set);
    await this.endPods();
  }

  /** Plays the kubelet for the pods that the garbage collector deletes. */
  async endPods(): Promise<void> {
    const listPods = () => admin.list(`${this.core}/pods`);
    const listRunning = async () =>
      (await listPods()).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    await waitForMatch(listRunning, []);
    for (const { metadata } of await listPods()) await this.deletePod(metadata.name);
  }

  async waitForGuard(expected: object, name = 'etcd'): Promise<void> {
    await waitForMatch(() => admin.get(`${this.guards}/${name}`), expected);
  }

  async waitForEvent(reason: string): Promise<void> {
    await waitForText(() => this.readEvents(), `${reason}: `);
  }

  /**
   * Waits until auto-protect has acted on everything so far: it restores the guard's owner in the same patch in which
   * it would change the spec.
   */
  async waitForReconcile(): Promise<void> {
    const path = `${this.guards}/etcd`;
    await admin.patch(path, { metadata: { ownerReferences: null } });
    await waitForText(() => admin.requestText('GET', path), '"kind":"StatefulSet"');
  }

  /** Returns a line `reason: message` for each of etcd-guard's Events. */
  async readEvents(): Promise<string> {
    const text = await admin.requestText('GET', `${this.core}/events?fieldSelector=source=etcd-guard`);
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

describe('the quorum policy of an EtcdGuard made by auto-protect', { timeout: 180_000 }, () => {
  afterEach(removeGuards);

  test('is Enforce after a scale-down without member remove, and Warn after an orderly shrink', async () => {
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

  test('is Enforce throughout the replacement of a member', async () => {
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

describe('an EtcdGuard made by auto-protect', { timeout: 180_000 }, () => {
  afterEach(removeGuards);

  test("protects pods, PVCs and the StatefulSet until the wrong port in a user's EtcdGuard is fixed", async () => {
    const site = await Installation.create('wrong-port', sharedEtcd);
    const members = { port: await findFreePort('127.0.0.231') };
    await site.createUserGuard({
      selector: { matchLabels: LABELS },
      members,
      policy: { unknown: 'AllowUntilSeen' },
    });
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    await site.waitForEvent('NotReplaced');
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    expect(await site.tryDelete('pods/etcd-1')).toBe('allowed');
    expect(await site.tryDelete('persistentvolumeclaims/data-etcd-1')).toMatch(/denied .*wrong-port\/etcd\b/s);
    await expect(site.scale(1)).rejects.toThrow('would stop etcd cluster wrong-port/etcd');

    await admin.patch(`${site.guards}/mine`, { spec: { members: { port: getPort(sharedEtcd) } } });
    await site.waitForEvent('GuardRemoved');
    expect(await site.listGuardNames()).toEqual(['mine']);
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
  });

  test.each([[['etcd-1']], [['etcd-1', 'etcd-2']]])(
    "protects the pods that a user's EtcdGuard for %j leaves out",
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

  test('is removed when its PVCs are deleted while the pods terminate, and is recreated on reinstall', async () => {
    const site = await Installation.create('reinstalled', sharedEtcd);
    await admin.delete(site.set);
    const deletion = await cluster.api.kubectl(...'delete pvc --all -n reinstalled --wait=false'.split(' '));
    expect(deletion).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining('is lost with it'),
    });
    await site.endPods();
    await waitForMatch(() => site.listGuardNames(), []);

    const etcd = await startOwnEtcd();
    await site.createClaims(etcd);
    await site.install(etcd);
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    expect(await site.readEvents()).not.toContain('not protected');
  });

  test('protects the last copy when a StatefulSet without a quorum is deleted and applied again', async () => {
    const etcd = await startOwnEtcd();
    const site = await Installation.create('applied-again', etcd);
    for (const name of ['etcd-1', 'etcd-2']) await etcd.killMember(name);
    await admin.patch(`${site.guards}/etcd`, { spec: { suspend: true } });
    await site.uninstall();
    await site.waitForEvent('EtcdDeleted');
    expect(await cluster.readMetrics()).toContain(
      'etcdguard_auto_protect_idle{namespace="applied-again",guard="etcd"} 1',
    );
    await site.waitForOwners(CLAIMS);
    await cluster.run('applied-again', buildStatefulSet(etcd), etcd);
    await site.waitForOwners(['etcd', ...CLAIMS]);
    await waitForText(() => site.tryDelete('persistentvolumeclaims/data-etcd-0'), 'this may be the last copy');
  });

  test('names autoProtect.secrets when etcd is installed again on its PVCs, with client certificates', async () => {
    const plain = await startOwnEtcd();
    const site = await Installation.create('secured', plain);
    await site.uninstall();
    await site.waitForEvent('EtcdDeleted');
    for (const { name } of plain.members) await plain.killMember(name);
    const secure = await startOwnEtcd({ clientCertAuth: true, clientPort: getPort(plain) });
    await cluster.run('secured', buildSecureStatefulSet(secure), secure);
    await waitForText(() => site.readCondition('Reachable'), 'TLS');
    expect(await site.readCondition('Reachable')).toContain('autoProtect.secrets');
    expect(await site.tryDelete('pods/etcd-1')).toMatch(/Next: .*autoProtect\.secrets/);
    await expect.poll(() => site.readEvents(), POLL).toMatch(/NeedsSecrets: .*autoProtect\.secrets/);
  });

  test('is created after the printed command if a mutating webhook adds a label to its namespace', async () => {
    const site = await Installation.prepare('mutated', sharedEtcd);
    onTestFinished(await startLabellingWebhook(cluster.api, 'mutated'));
    await cluster.run('mutated', buildStatefulSet(sharedEtcd), sharedEtcd);
    await waitForText(() => site.readEvents(), 'may only add the label');
    const command = `label namespace mutated ${PROTECT}=auto`;
    expect(await site.readEvents()).toContain(`kubectl ${command}`);
    await cluster.api.kubectl(...command.split(' '));
    await site.waitForEvent('AutoProtected');
  });

  test('is created while a member is down, and restores the label of its namespace', async () => {
    const etcd = await startOwnEtcd();
    await etcd.killMember('etcd-2');
    const site = await Installation.prepare('two-of-three', etcd);
    const set = await admin.create(site.set.replace(/\/etcd$/, ''), buildStatefulSet(etcd));
    for (const ordinal of [0, 1]) await cluster.runPod(set, ordinal, etcd.member(`etcd-${ordinal}`).host);
    await admin.patch(`${site.set}/status`, { status: { replicas: 2, readyReplicas: 2 } });
    await site.waitForGuard({ ...ENFORCE, status: { health: '2/3' } });

    await admin.patch(site.core, { metadata: { labels: null } });
    await site.waitForEvent('LabelRestored');
    await expect.poll(() => site.tryDelete('pods/etcd-1'), POLL).toContain('would keep 1 healthy voter');
  });

  test('keeps the PVCs under shutdown: Deny if the deletion of the StatefulSet is not reviewed', async () => {
    const site = await Installation.create('unreviewed', sharedEtcd);
    await admin.patch(`${site.guards}/etcd`, { spec: { policy: { shutdown: 'Deny' } } });
    await site.giveClaimsToSet();
    await cluster.stopReplica();
    await admin.delete(site.set);
    await site.waitForOwners(CLAIMS);
    await cluster.startReplica();
    await site.waitForGuard({ status: { reason: 'ClaimOwnerDeleted' } });
    expect(await site.tryDelete('persistentvolumeclaims/data-etcd-0')).toContain('denied');
    expect(await site.listKeptClaims()).toEqual(CLAIMS);
  });

  test('is created even if etcd lists a member that has no pod', async () => {
    const etcd = await startOwnEtcd();
    const add = () => etcd.etcdctl('member', 'add', 'gone', '--peer-urls=http://127.0.0.234:2380');
    // etcd refuses a new voter until its members have been connected for five seconds.
    await waitForMatch(add, { exitCode: 0 });
    const site = await Installation.prepare('left-over', etcd);
    await cluster.run('left-over', buildStatefulSet(etcd), etcd);
    await site.waitForGuard({ ...ENFORCE, status: { health: '3/4' } });
    expect(await site.tryDelete('pods/etcd-1')).toMatch('needs 3');
  });

  test('offers suspend while voters run without pods, and init warns of them', async () => {
    const hosts = [231, 232, 233, 234].map((host) => `127.0.0.${host}`);
    const etcd = await startEtcdCluster({ members: 4, hosts, clientPort: await findFreePort(hosts[0]) });
    onTestFinished(() => etcd.stop());
    await etcd.moveLeader('etcd-0');
    const site = await Installation.prepare('stretched', etcd);
    const manifest = buildStatefulSet(etcd);
    await cluster.run('stretched', { ...manifest, spec: { ...manifest.spec, replicas: 4 } }, etcd);
    await site.waitForGuard({ status: { health: '4/4' } });
    // The members outlive their pods here. After the second deletion, too few pods remain to agree on a member list.
    for (const pod of ['pods/etcd-3', 'pods/etcd-2']) {
      await admin.patch(`${site.core}/${pod}`, { metadata: { annotations: { 'etcd-guard.io/break-glass': 'moved' } } });
      await admin.delete(`${site.core}/${pod}`, { gracePeriodSeconds: 0 });
      if (pod === 'pods/etcd-3') {
        // For the first two minutes, the denial only says that the pod was just deleted.
        await site.waitForGuard({ status: { health: '3/4' } });
        await site.backdateConditions();
      }
      const refusal = await site.tryDelete('pods/etcd-1');
      expect(refusal).toContain('may run elsewhere');
      expect(refusal).not.toMatch(/retry|bring back/);
      const init = await runProgram(['init', '-n', 'stretched'], { KUBECONFIG: cluster.api.kubeconfig });
      expect(init.stderr).toMatch(/tried from here: .*\n {2}warning: .*may run elsewhere/);
    }
    await waitForText(() => site.readCondition('Reachable'), 'may run elsewhere');
    await site.runPrinted(await site.tryDelete('pods/etcd-1'), 'etcdguard');
    expect(await site.tryDelete('pods/etcd-1')).not.toContain('denied');
  });

  test('is completed if it was stored without handOff, shutdown and deletionProtection', async () => {
    const site = await Installation.create('incomplete', sharedEtcd);
    const key = 'etcd-guard.io/discovered';
    const { metadata, spec } = await admin.get(`${site.guards}/etcd`);
    const written = {
      ...JSON.parse(metadata.annotations?.[key] ?? ''),
      handOff: undefined,
      deletionProtection: undefined,
    };
    const earlier = await admin.patch(`${site.guards}/etcd`, {
      metadata: { annotations: { [key]: JSON.stringify(written) } },
      spec: { policy: { handOff: null, shutdown: null, deletionProtection: null } },
    });
    expect(earlier.spec).not.toEqual(spec);
    await site.waitForGuard({ spec });
  });

  test('does not block the uninstall of an etcd that never came up', async () => {
    const etcd = await startOwnEtcd();
    const site = await Installation.prepare('never-up', etcd);
    const manifest = buildStatefulSet(etcd);
    for (const { name } of etcd.members) await etcd.killMember(name);
    // Pods without a readiness probe are Ready, so a guard is made.
    await cluster.run('never-up', manifest, etcd);
    await site.waitForEvent('NotReached');
    await site.uninstall();
    // The guard has recorded the PVCs of the Ready pods, so it is deleted with them.
    for (const claim of CLAIMS) await admin.delete(`${site.claims}/${claim}`);
    await waitForMatch(() => site.listGuardNames(), []);
    expect(await admin.list(`${site.core}/pods`)).toEqual([]);
  });
});

describe("an operator's bare pods", { timeout: 180_000 }, () => {
  afterEach(removeGuards);

  test('are protected through their Service, with their unlabelled PVCs, until the Service opts out', async () => {
    const site = await Installation.prepare('operated', sharedEtcd);
    await site.installBarePods(sharedEtcd);
    await site.waitForEvent('AutoProtected');
    const ownerReferences = ['kv', ...CLAIMS].map((name) => ({ name }));
    await site.waitForGuard({ metadata: { ownerReferences } }, 'kv');
    expect(await site.tryDelete('pods/etcd-0')).toMatch(LEADER_DENIED);
    expect(await site.tryDelete('persistentvolumeclaims/data-etcd-1')).toMatch('denied');

    const service = `${site.core}/services/kv`;
    const optOut = { metadata: { labels: { [PROTECT]: 'disabled' } } };
    const own = await cluster.api.createClient({ user: GUARD_USER });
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

describe('the EtcdGuard that init prints', { timeout: 180_000 }, () => {
  afterEach(removeGuards);

  test('allows deleting a StatefulSet if Helm manages it and its data is kept', async () => {
    const site = await Installation.create('released', sharedEtcd);
    const tryUninstall = () => admin.delete(site.set, { dryRun: ['All'] }).then(() => 'allowed', String);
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

  test("comes with a warning about the namespace's label, and about each policy field that applying it changes", async () => {
    const site = await Installation.create('taken-over', sharedEtcd);
    const path = `${site.guards}/etcd`;
    const readPolicy = async () => z.record(z.string(), z.unknown()).parse((await admin.get(path)).spec?.['policy']);
    // kubectl removes a field that it has applied, and keeps one that was patched.
    const { metadata, spec } = await admin.get(path);
    const exported = {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: 'taken-over', annotations: metadata.annotations },
      spec: { ...spec, policy: { ...(await readPolicy()), maxRaftLag: 7 } },
    };
    expect(await cluster.api.kubectlWith(JSON.stringify(exported), 'apply', '-f', '-')).toMatchObject({ exitCode: 0 });
    await admin.patch(path, { spec: { policy: { leader: 'HandOff', unknown: 'Deny', exempt: ['user:admin'] } } });
    const before = await readPolicy();

    const report = await site.applyInit();
    await expect.poll(async () => (await admin.get(path)).metadata.labels ?? {}, POLL).toEqual({});
    const after = await readPolicy();
    const changed = Object.keys(before).filter((field) => !isDeepStrictEqual(before[field], after[field]));
    expect(report.match(/(?<=changes policy\.)\w+/g)?.toSorted()).toEqual(changed.toSorted());
    expect(changed.toSorted()).toEqual(['deletionProtection', 'leader', 'maxRaftLag', 'shutdown', 'unknown']);
    expect(report).toContain(`policy.maxRaftLag of EtcdGuard etcd from 7 to ${String(after['maxRaftLag'])}`);
    expect(report).not.toContain(PROTECT);
    expect(await site.applyInit()).not.toContain('applying this changes');
  });
});

describe('with autoProtect.deletionProtection', { timeout: 180_000 }, () => {
  let site: Installation;

  test('an existing EtcdGuard gets deletion protection, and neither it nor its namespace can be deleted', async () => {
    site = await Installation.create('protected', sharedEtcd);
    await cluster.install();
    await site.waitForGuard({ spec: { policy: { deletionProtection: true } } });
    const list = async () => (await cluster.api.kubectl(...'get etcdguards -n protected -o wide'.split(' '))).stdout;
    await expect.poll(list, POLL).toMatch(/DELETION PROTECTION +MODE\n.* True +Enforce$/);
    const args = ['status', '-n', 'protected', '--kubeconfig', cluster.api.kubeconfig];
    const status = await execa(process.execPath, [inject('program'), ...args]);
    expect(status.stdout).toContain('Deletion protection keeps data-etcd-0');
    for (const path of [site.core, `${site.guards}/etcd`]) {
      const tryDelete = () => admin.delete(path, { dryRun: ['All'] }).then(() => '', String);
      await waitForText(tryDelete, 'has deletion protection');
    }
  });

  test('the PVCs survive a foreground deletion of their StatefulSet, and the printed command lets it finish', async () => {
    await site.giveClaimsToSet();
    await admin.patch(`${site.guards}/etcd`, { spec: { suspend: true } });
    await admin.delete(site.set, { propagationPolicy: 'Foreground' });
    await site.endPods();
    await site.waitForGuard({ status: { reason: 'ClaimOwnerDeleted' } });
    expect(await site.tryDelete('persistentvolumeclaims/data-etcd-0')).toContain('has deletion protection');

    await site.runPrinted(await site.readCondition('DataKept'), 'pvc');
    await waitForText(() => admin.requestText('GET', site.set).catch(String), 'not found');
    await site.install(sharedEtcd);
    expect(await site.listKeptClaims()).toEqual(CLAIMS);
  });

  test('after the printed command lifts the protection, the same deletion removes everything', async () => {
    await site.waitForOwners(['etcd', ...CLAIMS]);
    await site.giveClaimsToSet();
    const refusal = await admin.delete(site.core, { dryRun: ['All'] }).then(() => '', String);
    await site.runPrinted(refusal, 'etcdguard');
    await site.uninstall();
    await expect.poll(() => admin.list(site.claims), POLL).toEqual([]);
    await expect.poll(() => site.listGuardNames(), POLL).toEqual([]);
  });
});
