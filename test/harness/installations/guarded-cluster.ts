import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { z } from 'zod';
import { PROTECTED, webhookConfiguration } from '../guard/admission-webhook.ts';
import {
  startEtcdCluster,
  type CommandResult,
  type EtcdCluster,
  type EtcdClusterOptions,
  type EtcdMember,
} from '../etcd/etcd-cluster.ts';
import { waitUntilReady, etcdPod, createMemberRunner } from '../workloads/etcd-pods.ts';
import { waitForCrds } from '../kubernetes/crds.ts';
import { waitUntilGone } from '../kubernetes/gone.ts';
import { startGuard, type GuardProcess, type GuardProcessOptions, type LogLine } from '../guard/guard-process.ts';
import { startKubeApiserver, type KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type KubeletOptions, type RunningPod } from '../kubernetes/kubelet.ts';
import { findFreePort, startRoundRobin, type Listener } from '../network/loopback.ts';
import { until } from '../processes/until.ts';

const MANIFESTS = fileURLToPath(new URL('../../../deploy/webhook/', import.meta.url));
/** The user in the shipped ClusterRoleBinding. */
export const GUARD_USER = 'system:serviceaccount:etcd-guard:etcd-guard';

const entrySchema = z.object({
  pod: z.string(),
  time: z.string(),
  by: z.string(),
  reason: z.string(),
  handOffTo: z.string().optional(),
});
const statusSchema = z.looseObject({
  disruptedPods: z.record(z.string(), entrySchema).optional(),
});
const configurationSchema = z.looseObject({
  webhooks: z.array(
    z.looseObject({
      name: z.string(),
      clientConfig: z.object({ service: z.looseObject({ path: z.string() }) }),
    }),
  ),
});

const patchSchema = z.array(z.looseObject({ path: z.string() }));

/** An entry of `status.disruptedPods`. */
export type Entry = z.infer<typeof entrySchema>;

export interface GuardedClusterOptions {
  /** More arguments of `serve`. */
  readonly args?: readonly string[];
  /** Files of deploy/webhook that are applied besides the CRD and the rights. */
  readonly manifests?: readonly string[];
  /** More arguments of the API server. */
  readonly apiArgs?: readonly string[];
  /** The API server's etcd. By default it starts its own. */
  readonly store?: EtcdCluster;
  /** The Node binary of each replica. The default is the one that runs the tests. */
  readonly nodes?: readonly [string, string];
}

/** How a pod keeps its data. */
export interface PodData {
  readonly volumes: readonly unknown[];
  readonly container: Readonly<Record<string, unknown>>;
  /** Pod-level resources. */
  readonly resources?: unknown;
}

export interface GuardedEtcdOptions extends EtcdClusterOptions {
  /** Also the pods' label `app` and the start of the members' names. */
  readonly name: string;
  /** The last byte of the first member's loopback address; the others follow. */
  readonly firstHost: number;
  readonly namespace?: string;
  /** The pods' headless Service. Without it they have no DNS names. */
  readonly subdomain?: string;
  /** More of the EtcdGuard's spec. */
  readonly guard?: Readonly<Record<string, unknown>>;
  /** Where each pod keeps its data. The default is a volume that outlives the pod. */
  readonly data?: PodData;
}

/**
 * A real API server with the shipped CRD and rights, two replicas of the built program behind one
 * address, registered as a webhook, and as many etcd clusters as are added.
 */
export class GuardedCluster {
  readonly api: KubeApiserver;
  readonly replicas: readonly [GuardProcess, GuardProcess];
  readonly #program: string;
  readonly #balancer: Listener;
  readonly #etcds: GuardedEtcd[] = [];

  private constructor(init: {
    api: KubeApiserver;
    replicas: readonly [GuardProcess, GuardProcess];
    program: string;
    balancer: Listener;
  }) {
    this.api = init.api;
    this.replicas = init.replicas;
    this.#program = init.program;
    this.#balancer = init.balancer;
  }

  static async start(
    program: string,
    { args = [], manifests = [], apiArgs = [], store, nodes }: GuardedClusterOptions = {},
  ): Promise<GuardedCluster> {
    const api = await startKubeApiserver({ args: apiArgs, store });
    try {
      await api.admin.patch('/api/v1/namespaces/default', { metadata: { labels: PROTECTED } });
      await install(api, manifests);
      const start = (node?: string): Promise<GuardProcess> => startReplica(api, { program, args, node });
      const replicas = await Promise.all([start(nodes?.[0]), start(nodes?.[1])]);
      const balancer = await startRoundRobin(replicas.map(({ https }) => https));
      const authorities = replicas.map(({ ca }) => ca).join('\n');
      await api.apply(webhookConfiguration(balancer.port, authorities));
      return new GuardedCluster({ api, replicas, program, balancer });
    } catch (error) {
      await api.stop();
      throw error;
    }
  }

  /** Starts a replica that no webhook configuration points to. */
  startReplica(): Promise<GuardProcess> {
    return startReplica(this.api, { program: this.#program });
  }

  /** Registers the webhook configuration of a component. */
  register(component: string): Promise<void> {
    return this.registerFrom(`components/${component}/webhook.yaml`);
  }

  /** Registers a webhook configuration from deploy/webhook, pointed at the local replicas. */
  async registerFrom(file: string): Promise<void> {
    const authorities = this.replicas.map(({ ca }) => ca).join('\n');
    await this.api.apply(await readShippedWebhooks(file, this.#balancer.port, authorities));
  }

  /** Applies what a component changes in the first webhook, which is the only one that is registered here. */
  async extend(component: string): Promise<void> {
    const text = await readFile(`${MANIFESTS}components/${component}/webhook.yaml`, 'utf8');
    const changes = patchSchema.parse(parse(text)).filter(({ path }) => path.startsWith('/webhooks/0/'));
    const patch = [{ op: 'add', path: '/webhooks/0/matchConditions', value: [] }, ...changes];
    const command = ['patch', 'validatingwebhookconfiguration/etcd-guard', '--type=json'];
    const { exitCode, stderr } = await this.api.kubectl(...command, `--patch=${JSON.stringify(patch)}`);
    if (exitCode !== 0) throw new Error(stderr);
  }

  /** Starts an etcd cluster, a node and a pod for each member, and its EtcdGuard. */
  async addEtcd(options: GuardedEtcdOptions): Promise<GuardedEtcd> {
    const etcd = await GuardedEtcd.start(this, options);
    this.#etcds.push(etcd);
    await etcd.isWatched();
    return etcd;
  }

  /** Stops the etcd clusters and deletes their EtcdGuards, so that they take no CPU time from later tests. */
  async removeEtcds(): Promise<void> {
    for (const etcd of this.#etcds.splice(0)) {
      await etcd.stop();
      await this.api.admin.delete(etcd.guardPath);
    }
  }

  /** Returns both replicas' decisions about this pod since then, in order and without dry runs. */
  listDecisions(pod: string, since: Date): readonly LogLine[] {
    return this.replicas
      .flatMap(({ log }) => log)
      .filter(({ msg, dryRun }) => msg === 'decided' && dryRun !== true)
      .filter((line) => line['pod'] === pod)
      .filter(({ time }) => Date.parse(String(time)) >= since.getTime())
      .toSorted((a, b) => Date.parse(String(a['time'])) - Date.parse(String(b['time'])));
  }

  /** Waits for the first decision about this pod since then. */
  async waitForDecision(pod: string, since: Date): Promise<LogLine> {
    return until(`a decision about ${pod}`, () => this.listDecisions(pod, since)[0]);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#etcds.map((etcd) => etcd.stop()));
    await this.#balancer.close();
    await Promise.all(this.replicas.map((replica) => replica.stop()));
    await this.api.stop();
  }
}

interface WithApi {
  readonly api: KubeApiserver;
}

/** An etcd cluster as pods, and its EtcdGuard, all of one name. */
export class GuardedEtcd {
  readonly etcd: EtcdCluster;
  readonly namespace: string;
  /** What the kubelet runs instead of the etcd member, by pod name. */
  readonly insteadOf = new Map<string, KubeletOptions['run']>();
  readonly #cluster: WithApi;
  readonly #options: GuardedEtcdOptions;
  #kubelets: readonly Kubelet[] = [];

  private constructor(cluster: WithApi, options: GuardedEtcdOptions, etcd: EtcdCluster) {
    this.#cluster = cluster;
    this.#options = options;
    this.etcd = etcd;
    this.namespace = options.namespace ?? 'default';
  }

  static async start(cluster: WithApi, options: GuardedEtcdOptions): Promise<GuardedEtcd> {
    const { name, firstHost, members = 3 } = options;
    const hosts = Array.from({ length: members }, (_, at) => `127.0.0.${firstHost + at}`);
    const etcd = await startEtcdCluster({
      ...options,
      names: hosts.map((_, ordinal) => `${name}-${ordinal}`),
      hosts,
      clientPort: await findFreePort(hosts[0]),
    });
    const guarded = new GuardedEtcd(cluster, options, etcd);
    guarded.#kubelets = await Promise.all(
      etcd.members.map((member) =>
        startKubelet({
          api: cluster.api,
          nodeName: getNode(member.name),
          run: (pod) => guarded.#run(pod),
        }),
      ),
    );
    await guarded.applyGuard();
    await guarded.bringBack(...etcd.members);
    return guarded;
  }

  /** The denials of the kubelets' final DELETE requests. There must never be any. */
  get refusals(): readonly string[] {
    return this.#kubelets.flatMap(({ refusals }) => refusals.map(({ message }) => message));
  }

  get guardPath(): string {
    const { name } = this.#options;
    return `/apis/etcd-guard.io/v1alpha1/namespaces/${this.namespace}/etcdguards/${name}`;
  }

  podPath(name: string): string {
    return `/api/v1/namespaces/${this.namespace}/pods/${name}`;
  }

  /** Applies the EtcdGuard's original spec, with these fields replaced. */
  async applyGuard(spec: Readonly<Record<string, unknown>> = {}): Promise<void> {
    const { name, guard = {} } = this.#options;
    await this.#cluster.api.apply({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name, namespace: this.namespace },
      spec: { selector: { matchLabels: { app: name } }, ...guard, ...spec },
    });
  }

  /** The API server picks up configurations with a delay. The first refusal shows that this one is in force. */
  async isWatched(): Promise<void> {
    const { name } = await this.etcd.waitForLeader();
    await until('the webhook is in force', async () => {
      const asked = this.#cluster.api.admin.delete(this.podPath(name), { dryRun: ['All'] });
      return asked.then(
        () => false,
        (error: unknown) => String(error).includes('denied the request'),
      );
    });
  }

  async readRoles(): Promise<{ leader: EtcdMember; first: EtcdMember; second: EtcdMember }> {
    const leader = await this.etcd.waitForLeader();
    const [first, second] = this.etcd.members.filter(({ id }) => id !== leader.id);
    if (first === undefined || second === undefined) throw new Error('three members are needed');
    return { leader, first, second };
  }

  remove(...args: readonly string[]): Promise<CommandResult> {
    return this.#cluster.api.kubectl('delete', 'pod', `--namespace=${this.namespace}`, ...args);
  }

  /** POST pods/NAME/eviction; rejects with a KubeError. */
  async evict(name: string, deleteOptions: unknown = {}, query = ''): Promise<void> {
    const { api } = this.#cluster;
    await api.admin.requestText('POST', `${this.podPath(name)}/eviction${query}`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name, namespace: this.namespace },
      deleteOptions,
    });
  }

  /** Returns undefined if the pod does not exist. */
  async readPod(name: string): Promise<KubeObject | undefined> {
    try {
      return await this.#cluster.api.admin.get(this.podPath(name));
    } catch (error) {
      if (error instanceof KubeError && error.code === 404) return undefined;
      throw error;
    }
  }

  async waitUntilGone(name: string): Promise<void> {
    await waitUntilGone(this.#cluster.api, this.podPath(name));
  }

  /** The ledger, by pod uid. */
  async readLedger(): Promise<Readonly<Record<string, Entry>>> {
    return parseLedger(await this.#cluster.api.admin.get(this.guardPath));
  }

  async clearLedger(): Promise<void> {
    const status = { disruptedPods: null };
    await this.#cluster.api.admin.patch(`${this.guardPath}/status`, { status });
  }

  /** Writes an entry for this pod as another replica would have, this many seconds ago. */
  async reserve(name: string, agoSeconds: number, more: Partial<Entry> = {}): Promise<void> {
    const { metadata } = await this.#cluster.api.admin.get(this.podPath(name));
    const time = new Date(Date.now() - agoSeconds * 1_000).toISOString();
    const entry = { pod: name, time, by: 'alice', reason: 'Spared', ...more };
    await this.#cluster.api.admin.patch(`${this.guardPath}/status`, {
      status: { disruptedPods: { [metadata.uid ?? '']: entry } },
    });
  }

  /** Restores the initial state: all pods run and are healthy, nothing is reserved, and no node is cordoned. */
  async makeWhole(): Promise<void> {
    this.insteadOf.clear();
    await this.applyGuard();
    await this.clearLedger();
    for (const { name } of this.etcd.members) await uncordon(this.#cluster.api, getNode(name));
    await this.bringBack(...this.etcd.members);
  }

  /** Recreates the pods as a controller would, and waits until their members are healthy voters. */
  async bringBack(...members: readonly EtcdMember[]): Promise<void> {
    await this.replace(...members);
    await waitUntilReady(this.#cluster.api, ...members.map(({ name }) => this.podPath(name)));
    await this.etcd.waitHealthy();
    await this.etcd.waitForLeader();
  }

  /** Recreates the pods without waiting for their members. */
  async replace(...members: readonly EtcdMember[]): Promise<void> {
    for (const { name } of members) {
      await until(`${name} is not terminating`, async () => {
        const pod = await this.readPod(name);
        return pod?.metadata.deletionTimestamp === undefined;
      });
    }
    await this.#cluster.api.apply(...members.map((member) => this.#manifest(member)));
  }

  /** Waits until the pod's status shows a waiting or terminated container. */
  async waitUntilDown(name: string): Promise<void> {
    await until(`the container of ${name} is down`, async () => {
      const pod = await this.readPod(name);
      return /"(?:waiting|terminated)":/.test(JSON.stringify(pod?.status ?? {}));
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#kubelets.map((kubelet) => kubelet.stop()));
    await this.etcd.stop();
  }

  #run(pod: KubeObject): Promise<RunningPod> {
    const run = this.insteadOf.get(pod.metadata.name) ?? createMemberRunner(this.etcd);
    return run(pod);
  }

  #manifest(member: EtcdMember): unknown {
    const { name, data, subdomain } = this.#options;
    const { namespace } = this;
    const labels = { app: name };
    const pod = etcdPod(member, { nodeName: getNode(member.name), namespace, labels, subdomain });
    if (data === undefined) return pod;
    const ports = [{ name: 'client', containerPort: member.port }];
    return {
      ...pod,
      spec: {
        nodeName: getNode(member.name),
        volumes: data.volumes,
        resources: data.resources,
        containers: [{ name: 'etcd', image: 'etcd:test', ports, ...data.container }],
      },
    };
  }
}

/** Reads a webhook configuration from deploy/webhook, and points it at this port of 127.0.0.1. `ca` is PEM. */
export async function readShippedWebhooks(file: string, port: number, ca: string) {
  const text = await readFile(`${MANIFESTS}${file}`, 'utf8');
  const configuration = configurationSchema.parse(parse(text));
  const webhooks = configuration.webhooks.map(({ clientConfig, ...rest }) => ({
    ...rest,
    clientConfig: {
      url: `https://127.0.0.1:${port}${clientConfig.service.path}`,
      caBundle: Buffer.from(`${ca}\n`).toString('base64'),
    },
  }));
  return { ...configuration, webhooks };
}

/** The entries of an EtcdGuard, by pod uid. */
export function parseLedger({ status }: KubeObject): Readonly<Record<string, Entry>> {
  return statusSchema.parse(status ?? {}).disruptedPods ?? {};
}

export async function uncordon(api: KubeApiserver, node: string): Promise<void> {
  await api.admin.patch(`/api/v1/nodes/${node}`, { spec: { unschedulable: null } });
}

/** The node that a member's pod is bound to. */
export function getNode(member: string): string {
  return `node-of-${member}`;
}

async function startReplica(
  api: KubeApiserver,
  { args = [], ...options }: Omit<GuardProcessOptions, 'guards'>,
): Promise<GuardProcess> {
  const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
  return startGuard({ ...options, guards: null, args: [`--kubeconfig=${kubeconfig}`, ...args] });
}

/** Installs the CRD, with or without CEL as the server supports it, and etcd-guard's RBAC. */
export async function install(api: KubeApiserver, manifests: readonly string[]): Promise<void> {
  const files = ['10-crd.yaml', '20-rbac.yaml', ...manifests];
  const args = ['apply', '--validate=false', ...files.map((file) => `--filename=${MANIFESTS}${file}`)];
  const { exitCode, stderr } = await api.kubectl(...args);
  if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
  await waitForCrds(api);
}
