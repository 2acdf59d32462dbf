import { startEtcdCluster, type EtcdCluster, type EtcdClusterOptions } from '../etcd/etcd-cluster.ts';
import { claim, createMemberRunner } from './etcd-pods.ts';
import { getNode } from '../installations/guarded-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type KubeletOptions } from '../kubernetes/kubelet.ts';
import { findFreePort } from '../network/loopback.ts';
import { until } from '../processes/until.ts';

const PODS = '/api/v1/namespaces/default/pods';

export interface StatefulEtcdOptions {
  /** The name of the StatefulSet and its EtcdGuard. It is also the pods' label `app` and their name prefix. */
  readonly name: string;
  /** The last byte of the first member's loopback address; the others follow. */
  readonly firstHost: number;
  readonly podManagementPolicy?: 'OrderedReady' | 'Parallel';
  /** More labels of the pods. */
  readonly labels?: Readonly<Record<string, string>>;
  /** More fields for the EtcdGuard's spec. With null, no EtcdGuard is created. */
  readonly guard?: Readonly<Record<string, unknown>> | null;
  readonly etcd?: EtcdClusterOptions;
  /** Replaces the default pod spec, which declares the client port. */
  readonly spec?: (etcd: EtcdCluster) => unknown;
  /** Each pod has its data on a claim of its own, `data-POD`. */
  readonly claims?: boolean;
  /** What runs a pod instead of `createMemberRunner`. */
  readonly run?: (etcd: EtcdCluster) => KubeletOptions['run'];
}

type SetOptions = Pick<StatefulEtcdOptions, 'name' | 'podManagementPolicy' | 'labels' | 'claims'>;

/**
 * A StatefulSet of three members. The real controller creates the pods, so a controller manager must run. This class
 * binds each pod to its own node.
 */
export class StatefulEtcd {
  readonly etcd: EtcdCluster;
  readonly #api: KubeApiserver;
  readonly #options: StatefulEtcdOptions;
  readonly #kubelets: Kubelet[];
  /** The replacement node of each member whose node is switched off. */
  readonly #spareNodes = new Map<string, string>();
  readonly #ended = new AbortController();

  private constructor(
    api: KubeApiserver,
    options: StatefulEtcdOptions,
    parts: { readonly etcd: EtcdCluster; readonly kubelets: readonly Kubelet[] },
  ) {
    this.#api = api;
    this.#options = options;
    this.etcd = parts.etcd;
    this.#kubelets = [...parts.kubelets];
  }

  static async start(api: KubeApiserver, options: StatefulEtcdOptions): Promise<StatefulEtcd> {
    const { name, firstHost, run = createMemberRunner } = options;
    const hosts = [0, 1, 2].map((ordinal) => `127.0.0.${firstHost + ordinal}`);
    const etcd = await startEtcdCluster({
      ...options.etcd,
      names: hosts.map((_, ordinal) => `${name}-${ordinal}`),
      hosts,
      clientPort: await findFreePort(hosts[0]),
    });
    const kubelets = await Promise.all(
      etcd.members.map((member) => startKubelet({ api, nodeName: getNode(member.name), run: run(etcd) })),
    );
    const stateful = new StatefulEtcd(api, options, { etcd, kubelets });
    stateful.#bindPods();
    return stateful;
  }

  /** The denials of the kubelets' final DELETE requests. There must never be any. */
  get refusals(): readonly string[] {
    return this.#kubelets.flatMap(({ refusals }) => refusals.map(({ message }) => message));
  }

  /** Applies the original EtcdGuard and StatefulSet, and waits until all members run. */
  async apply(): Promise<void> {
    if (this.#options.guard !== null) await this.#api.apply(this.#guard());
    const { members } = this.etcd;
    const pods = { replicas: members.length, port: members[0]?.port };
    await this.#api.apply(
      headlessService(this.#options.name),
      statefulSet(this.#options, { ...pods, spec: this.#options.spec?.(this.etcd) }),
    );
    await this.waitForRollout();
  }

  async waitForRollout(): Promise<void> {
    const args = ['rollout', 'status', `statefulset/${this.#options.name}`, '--timeout=90s'];
    const { exitCode, stdout, stderr } = await this.#api.kubectl(...args);
    if (exitCode !== 0) throw new Error(`${stdout}\n${stderr}`);
    await this.etcd.waitHealthy();
  }

  /** Stops a member and its kubelet without telling the API server. Its next pod gets a new node and the same data. */
  async switchNodeOff(member: string): Promise<void> {
    const { run = createMemberRunner } = this.#options;
    await this.#kubelets.find(({ nodeName }) => nodeName === getNode(member))?.stop();
    const nodeName = `spare-${getNode(member)}`;
    this.#kubelets.push(await startKubelet({ api: this.#api, nodeName, run: run(this.etcd) }));
    this.#spareNodes.set(member, nodeName);
  }

  listPods(): Promise<readonly KubeObject[]> {
    return this.#api.admin.list(`${PODS}?labelSelector=app%3D${this.#options.name}`);
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    await Promise.all([
      ...this.#kubelets.map((kubelet) => kubelet.stop()),
      // A kubelet waits for a member that is starting, which takes a minute without a quorum.
      ...this.etcd.members.map(({ process }) => process.kill()),
    ]);
    await this.etcd.stop();
  }

  /** Stops etcd, and deletes the objects that would keep etcd-guard, the controllers and `Heartbeats` busy. */
  async uninstall(): Promise<void> {
    await this.stop();
    const { name } = this.#options;
    const collections = [
      `/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards?fieldSelector=metadata.name%3D${name}`,
      `/apis/apps/v1/namespaces/default/statefulsets?fieldSelector=metadata.name%3D${name}`,
      `${PODS}?labelSelector=app%3D${name}`,
      ...this.#kubelets.map(({ nodeName }) => `/api/v1/nodes?fieldSelector=metadata.name%3D${nodeName}`),
    ];
    for (const path of collections) {
      await until(`${path} is deleted`, () => this.#api.admin.delete(path, { gracePeriodSeconds: 0 }).then(() => true));
    }
  }

  #bindPods(): void {
    const bind = (pod: KubeObject): void => this.#bind(pod);
    const handlers = {
      synced: (pods: readonly KubeObject[]) => pods.forEach(bind),
      changed: bind,
      deleted: () => undefined,
    };
    const path = `${PODS}?labelSelector=app%3D${this.#options.name}`;
    void this.#api.admin.watch(path, handlers, this.#ended.signal).catch(() => undefined);
  }

  #bind({ metadata: { name }, spec }: KubeObject): void {
    if (spec?.['nodeName'] !== undefined) return;
    this.#api.admin
      .requestText('POST', `${PODS}/${name}/binding`, {
        apiVersion: 'v1',
        kind: 'Binding',
        metadata: { name, namespace: 'default' },
        target: { apiVersion: 'v1', kind: 'Node', name: this.#spareNodes.get(name) ?? getNode(name) },
      })
      // The pod was already bound after an earlier watch event, or has been deleted.
      .catch(() => undefined);
  }

  #guard(): unknown {
    const { name, guard = {} } = this.#options;
    return {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name, namespace: 'default' },
      spec: { selector: { matchLabels: { app: name } }, ...guard },
    };
  }
}

/** Returns the headless Service for the StatefulSet of this name. */
export function headlessService(name: string): unknown {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name, namespace: 'default' },
    spec: { clusterIP: 'None', selector: { app: name }, ports: [{ name: 'peer', port: 2380 }] },
  };
}

/** The manifest of a StatefulSet whose pods are etcd members. */
export function statefulSet(
  { name, podManagementPolicy = 'OrderedReady', labels: more = {}, claims = false }: SetOptions,
  { replicas, port, spec }: { readonly replicas: number; readonly port: number | undefined; readonly spec?: unknown },
): KubeObject {
  const labels = { app: name };
  const ports = [{ name: 'client', containerPort: port }];
  const data = {
    args: ['--data-dir=/data/etcd'],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const container = { name: 'etcd', image: 'etcd:test', ports, ...(claims && data) };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name, namespace: 'default' },
    spec: {
      replicas,
      serviceName: name,
      podManagementPolicy,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels: { ...labels, ...more } },
        spec: spec ?? { containers: [container] },
      },
      ...(claims && { volumeClaimTemplates: [claim('data')] }),
    },
  };
}
