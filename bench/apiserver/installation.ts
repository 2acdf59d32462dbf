import { setTimeout as delay } from 'node:timers/promises';
import { ApiProxy } from '../../test/chaos/data/api-proxy.ts';
import { installChart, startChartReplica } from '../../test/harness/installations/auto-protected.ts';
import { startEtcdCluster, type EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import { GUARD_USER } from '../../test/harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../../test/harness/kubernetes/kube-client.ts';
import { findFreePort } from '../../test/harness/network/loopback.ts';
import { startServiceNetwork, type ServiceNetwork } from '../../test/harness/network/service-network.ts';
import { createTemporaryDirectory } from '../../test/harness/processes/reaper.ts';
import { until } from '../../test/harness/processes/until.ts';
import { findTenantPorts, startTenantEtcd } from '../tenants.ts';

const HOSTS = ['127.0.0.234', '127.0.0.235', '127.0.0.236'];
const WAIT = { timeoutMs: 300_000, intervalMs: 1_000 };
/** Time for the API server to notice that its connections are closed. It does not repeat a review that it sent on one. */
const DISCONNECT_MS = 100;

export type Replica = Awaited<ReturnType<typeof startChartReplica>>;

interface Parts {
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  readonly metricsPorts: readonly number[];
  readonly network: ServiceNetwork;
}

interface InstallationOptions {
  /** The directory of another chart than this checkout's. */
  readonly chart?: string;
  /** If set, etcd requires client certificates, and has a metrics port for each of this many clusters. */
  readonly securedClusters?: number;
}

/** Starts an etcd without TLS. Its members share a port, as the pods of a StatefulSet do. */
export async function startPlainEtcd(): Promise<EtcdCluster> {
  return startEtcdCluster({
    members: HOSTS.length,
    hosts: HOSTS,
    clientPort: await findFreePort(HOSTS[0]),
    // An election would be measured as a slow review.
    electionTimeoutMs: 5_000,
    heartbeatMs: 500,
  });
}

/** An API server with the chart installed as in the README, a real etcd, and one replica that gets all reviews. */
export class Installation {
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  /** One for each cluster that etcd plays. With the same port, all clusters would share their rounds and connections. */
  readonly metricsPorts: readonly number[];
  readonly #network: ServiceNetwork;
  readonly #running: Replica[] = [];
  #replica: Replica | null = null;
  #proxy: ApiProxy | null = null;

  private constructor(parts: Parts) {
    this.api = parts.api;
    this.etcd = parts.etcd;
    this.metricsPorts = parts.metricsPorts;
    this.#network = parts.network;
  }

  /** Starts an installation with these chart values and no replica, and stops it after the work. */
  static async use<T>(
    values: readonly string[],
    work: (one: Installation) => Promise<T>,
    { chart, securedClusters = 0 }: InstallationOptions = {},
  ): Promise<T> {
    const stops: (() => Promise<unknown>)[] = [];
    try {
      const network = await startServiceNetwork();
      stops.push(() => network.close());
      const api = await startKubeApiserver({ args: network.args });
      stops.push(() => api.stop());
      const metricsPorts = await findTenantPorts(securedClusters);
      const etcd = await (securedClusters > 0 ? startTenantEtcd(metricsPorts) : startPlainEtcd());
      stops.push(() => etcd.stop());
      const installation = new Installation({ api, etcd, metricsPorts, network });
      stops.push(() => installation.stopReplicas());
      await installChart(api, values, chart);
      return await work(installation);
    } finally {
      for (const stop of stops.toReversed()) await stop();
    }
  }

  get replica(): Replica {
    if (this.#replica === null) throw new Error('no replica runs');
    return this.#replica;
  }

  /** Replaces all replicas with one that has reviewed nothing, and to which the API server has no connection. */
  async restartReplica(program: string): Promise<void> {
    await this.stopReplicas();
    await this.routeTo(await this.addReplica(program));
  }

  /** Starts a replica that gets no reviews yet. */
  async addReplica(program: string): Promise<Replica> {
    const { api } = this;
    const kubeconfig = this.#proxy?.kubeconfig ?? (await api.writeKubeconfig({ user: GUARD_USER }));
    const replica = await startChartReplica({ api, program, kubeconfig, logLevel: 'info' });
    this.#running.push(replica);
    return replica;
  }

  /** Delays each API call of the replicas that start during the work. They are stopped after it. */
  async withDistantApiServer<T>(delayMs: number, work: () => Promise<T>): Promise<T> {
    const directory = await createTemporaryDirectory('api-proxy');
    const proxy = await ApiProxy.start(this.api, directory.path);
    proxy.slowDown(delayMs);
    this.#proxy = proxy;
    try {
      return await work();
    } finally {
      await this.stopReplicas();
      this.#proxy = null;
      proxy.close();
      await directory.remove();
    }
  }

  /** Sends all reviews to this replica, over new connections. */
  async routeTo(replica: Replica): Promise<void> {
    this.#replica = replica;
    this.#network.endpoints.clear();
    this.#network.endpoints.add(replica.reviews);
    this.#network.disconnect();
    await delay(DISCONNECT_MS);
  }

  /** Waits until the status of this many EtcdGuards shows all members. Reviews read the pods that it names. */
  async waitUntilHealthy(count: number): Promise<void> {
    const areHealthy = async (): Promise<boolean> => {
      const guards = await this.listGuards();
      return guards.filter(({ status }) => status?.['health'] === '3/3').length === count;
    };
    await until(`${count} etcd clusters are healthy`, areHealthy, WAIT);
  }

  listGuards(): Promise<readonly KubeObject[]> {
    return this.api.admin.list('/apis/etcd-guard.io/v1alpha1/etcdguards');
  }

  async stopReplicas(): Promise<void> {
    this.#network.endpoints.clear();
    for (const replica of this.#running.splice(0)) await replica.process.stop();
  }
}
