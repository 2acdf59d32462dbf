import { toRecord } from '../../src/text/json.ts';
import {
  DELETION_PROTECTION,
  FAIL_FOR_ETCD,
  installChart,
  startChartReplica,
} from '../../test/harness/installations/auto-protected.ts';
import { startEtcdCluster, type EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import { GUARD_USER } from '../../test/harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import { findFreePort } from '../../test/harness/network/loopback.ts';
import { startServiceNetwork, type ServiceNetwork } from '../../test/harness/network/service-network.ts';
import { until } from '../../test/harness/processes/until.ts';
import { createEtcd } from '../tenants.ts';

/** The namespace whose etcd auto-protect finds. */
export const AUTO = 'tenant';
/** The same etcd once more, under an EtcdGuard that a user wrote. */
export const BY_HAND = 'by-hand';
/** No webhook selects it. */
export const UNWATCHED = 'unwatched';
/** Separate from the pods, whose deletions would otherwise be checked against the locks, too. */
export const WITH_LOCKS = 'with-locks';

/** The values of the README's command, plus locks, whose webhook sees only its own namespace. */
const VALUES = [FAIL_FOR_ETCD, DELETION_PROTECTION, 'exclusiveLocks.enabled=true'];
const HOSTS = ['127.0.0.234', '127.0.0.235', '127.0.0.236'];
const WAIT = { timeoutMs: 120_000, intervalMs: 250 };

export type Replica = Awaited<ReturnType<typeof startChartReplica>>;

interface Parts {
  readonly program: string;
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  readonly network: ServiceNetwork;
}

/** An API server with the chart installed as in the README, a real etcd, and one replica that gets all reviews. */
export class Installation {
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  readonly #parts: Parts;
  #replica: Replica | null = null;

  private constructor(parts: Parts) {
    this.api = parts.api;
    this.etcd = parts.etcd;
    this.#parts = parts;
  }

  /** Starts an installation, and stops it after the work. */
  static async use<T>(program: string, work: (one: Installation) => Promise<T>): Promise<T> {
    const stops: (() => Promise<unknown>)[] = [];
    try {
      const network = await startServiceNetwork();
      stops.push(() => network.close());
      const api = await startKubeApiserver({ args: network.args });
      stops.push(() => api.stop());
      const etcd = await startEtcdCluster({
        members: HOSTS.length,
        hosts: HOSTS,
        clientPort: await findFreePort(HOSTS[0]),
        // An election would be measured as a slow review.
        electionTimeoutMs: 5_000,
        heartbeatMs: 500,
      });
      stops.push(() => etcd.stop());
      const installation = new Installation({ program, api, etcd, network });
      stops.push(() => installation.#stopReplica());
      await installation.#setUp();
      return await work(installation);
    } finally {
      for (const stop of stops.toReversed()) await stop();
    }
  }

  get replica(): Replica {
    if (this.#replica === null) throw new Error('no replica runs');
    return this.#replica;
  }

  /** Replaces the replica with one that has reviewed nothing, and to which the API server has no connection. */
  async restartReplica(): Promise<void> {
    const { program, api, network } = this.#parts;
    await this.#stopReplica();
    const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
    this.#replica = await startChartReplica({
      api,
      program,
      kubeconfig,
      logLevel: 'info',
    });
    network.endpoints.add(this.#replica.reviews);
  }

  /** Waits until the status of both EtcdGuards shows all members. Reviews read the pods that it names. */
  async waitUntilHealthy(): Promise<void> {
    for (const namespace of [AUTO, BY_HAND]) {
      const isHealthy = async (): Promise<boolean> => {
        const { status } = await this.api.admin.get(`${getGuardsPath(namespace)}/etcd`);
        return toRecord(status)['health'] === '3/3';
      };
      await until(`the etcd in ${namespace} is healthy`, isHealthy, WAIT);
    }
  }

  async #setUp(): Promise<void> {
    const { api, etcd } = this;
    await installChart(api, VALUES);
    const labelsByNamespace = {
      [AUTO]: {},
      [BY_HAND]: { 'etcd-guard.io/protect': 'enabled' },
      [UNWATCHED]: {},
      [WITH_LOCKS]: { 'etcd-guard.io/lock': 'enabled' },
    };
    for (const [name, labels] of Object.entries(labelsByNamespace))
      await api.admin.create('/api/v1/namespaces', { metadata: { name, labels } });
    await api.admin.create(getGuardsPath(BY_HAND), {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd' },
      spec: {
        selector: { matchLabels: { 'app.kubernetes.io/name': 'etcd' } },
        members: { port: etcd.members[0]?.port },
      },
    });
    for (const namespace of [AUTO, BY_HAND]) await createEtcd(api.admin, etcd, { namespace, name: 'etcd' });
    await this.restartReplica();
    await this.waitUntilHealthy();
  }

  async #stopReplica(): Promise<void> {
    this.#parts.network.endpoints.clear();
    await this.#replica?.process.stop();
  }
}

function getGuardsPath(namespace: string): string {
  return `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
}
