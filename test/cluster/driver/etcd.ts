import type { V1Endpoints } from '@kubernetes/client-node';
import { isIPv6 } from 'node:net';
import type { Cluster } from './cluster.ts';
import { getNode, isReady, isRunning, isTerminating, type Pods } from './pods.ts';
import { attempt, kubectl } from './programs.ts';
import { log } from './scope.ts';
import { waitUntil } from './wait.ts';

export const MEMBERS = ['etcd-0', 'etcd-1', 'etcd-2'];

export interface Answer {
  readonly header: { readonly cluster_id: string; readonly member_id: string };
  readonly leader?: string;
  readonly kvs?: readonly { readonly key: string; readonly value?: string }[];
  readonly dbSize?: string;
  readonly members?: readonly { readonly ID: string; readonly name?: string; readonly isLearner?: boolean }[];
}

export interface EtcdGuard {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly status?: {
    readonly leader?: string;
    readonly voters?: number;
    readonly expectedVoters?: number;
    readonly healthyVoters?: number;
    readonly conditions?: readonly Readonly<Record<'type' | 'status' | 'reason' | 'message', string>>[];
    readonly members?: readonly { readonly pod?: string; readonly role?: string }[];
  };
}

export const encode = (text: string): string => Buffer.from(text).toString('base64');
export const decode = (text = ''): string => Buffer.from(text, 'base64').toString();

const findMetricsStatus = (guard: EtcdGuard | undefined): string | undefined =>
  guard?.status?.conditions?.find(({ type }) => type === 'MetricsReachable')?.status;

/** The StatefulSet `etcd` of deploy/etcd in some namespace. Requests to etcd itself work only without TLS. */
export class Etcd {
  readonly cluster: Cluster;
  readonly namespace: string;
  readonly path: string;
  readonly statefulSetPath: string;
  readonly guardsPath: string;
  /** All pods of the namespace. */
  readonly pods: Pods;
  /** Once this is set, each request to etcd logs in first. */
  login: { readonly name: string; readonly password: string } | undefined;

  constructor(cluster: Cluster, namespace: string) {
    this.cluster = cluster;
    this.namespace = namespace;
    this.path = `/api/v1/namespaces/${namespace}`;
    this.statefulSetPath = `/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`;
    this.guardsPath = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
    this.pods = cluster.watchPods(namespace);
  }

  /** `ask` goes through the API server, which the NetworkPolicy of deploy/etcd keeps out. This adds a second policy. */
  async admitApiServer(): Promise<void> {
    const path = '/api/v1/namespaces/default/endpoints/kubernetes';
    const { subsets = [] } = await this.cluster.request<V1Endpoints>('GET', path);
    const from = subsets
      .flatMap(({ addresses = [] }) => addresses)
      .map(({ ip }) => ({ ipBlock: { cidr: `${ip}/${isIPv6(ip) ? 128 : 32}` } }));
    await this.cluster.apply(`/apis/networking.k8s.io/v1/namespaces/${this.namespace}/networkpolicies/api-server`, {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'api-server' },
      spec: {
        podSelector: { matchLabels: { 'app.kubernetes.io/name': 'etcd' } },
        ingress: [{ from, ports: [{ port: 2379, protocol: 'TCP' }] }],
      },
    });
  }

  /** Lifts deletion protection and deletes the namespace. It does not wait until that is gone. */
  async remove(): Promise<void> {
    // The API server takes a moment to see that the protection is lifted.
    await waitUntil(`${this.namespace} is deleted`, async () => {
      for (const { metadata } of await this.cluster.list<EtcdGuard>(this.guardsPath)) {
        const unprotected = { spec: { policy: { deletionProtection: false } } };
        await this.cluster.patch(`${this.guardsPath}/${metadata.name}`, unprotected);
      }
      await kubectl('delete', 'namespace', this.namespace, '--ignore-not-found', '--wait=false');
      // Members that stop together use up their grace period.
      return kubectl('delete', 'pods', '--all', '-n', this.namespace, '--grace-period=1', '--wait=false');
    });
  }

  /** Works after the watch has ended, too. */
  async awaitPodsGone(): Promise<void> {
    const areGone = async (): Promise<boolean> => (await this.cluster.list(`${this.path}/pods`)).length === 0;
    await waitUntil(`the pods of ${this.namespace} are gone`, areGone);
  }

  /** Waits until each of these members is Ready, and serves a linearizable read. */
  async awaitMembers(members: readonly string[] = MEMBERS): Promise<void> {
    const serves = async (member: string): Promise<unknown> => {
      const pod = this.pods.get(member);
      return isReady(pod) && !isTerminating(pod) && this.ask(member, 'kv/range', { key: encode('any') });
    };
    await Promise.all(members.map((member) => waitUntil(`${member} serves`, () => serves(member))));
  }

  isRunning(member: string): boolean {
    return isRunning(this.pods.get(member));
  }

  getMemberOn(node: string): string {
    const member = MEMBERS.find((name) => getNode(this.pods.get(name)) === node);
    if (member === undefined) throw new Error(`no member is on ${node}`);
    return member;
  }

  /** Reads the keys `FOLDER/…` from this member's own copy, linearizably. */
  async readFolder(member: string, folder: string): Promise<Map<string, string>> {
    const { kvs = [] } = await this.ask(member, 'kv/range', {
      key: encode(`${folder}/`),
      range_end: encode(`${folder}0`),
    });
    return new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]));
  }

  /** Waits until one of these members says that it leads. */
  findLeader(members: readonly string[] = MEMBERS): Promise<string> {
    return waitUntil('etcd has a leader', async () => {
      const answers = await Promise.all(members.map((member) => this.ask(member, 'maintenance/status', {})));
      return members[answers.findIndex(({ header, leader }) => header.member_id === leader)];
    });
  }

  async moveLeaderTo(member: string): Promise<void> {
    await waitUntil(`${member} leads`, async () => {
      const leader = await this.findLeader();
      if (leader === member) return true;
      const { header } = await this.ask(member, 'maintenance/status', {});
      await this.ask(leader, 'maintenance/transfer-leadership', { targetID: header.member_id });
      return false;
    });
  }

  /** Returns the namespace's EtcdGuard, if it has one. */
  async readGuard(): Promise<EtcdGuard | undefined> {
    return (await this.cluster.list<EtcdGuard>(this.guardsPath))[0];
  }

  /** Waits until the EtcdGuard asks etcd by its metrics, and they answer. */
  async awaitMetricsInUse(): Promise<void> {
    await waitUntil('etcd-guard asks etcd by its metrics', async () => {
      return findMetricsStatus(await this.readGuard()) === 'True';
    });
  }

  /** Waits until the EtcdGuard has seen a quorum with credentials, and has stopped using the metrics. */
  async awaitCredentialsInUse(): Promise<void> {
    await waitUntil('etcd-guard asks etcd with credentials', async () => {
      const guard = await this.readGuard();
      return guard?.status?.voters !== undefined && findMetricsStatus(guard) === undefined;
    });
  }

  /** Calls etcd's JSON gateway, through the API server. */
  async ask(member: string, method: string, body: object): Promise<Answer> {
    const gateway = `${this.path}/pods/${member}:2379/proxy/v3`;
    if (this.login === undefined) return this.cluster.request('POST', `${gateway}/${method}`, body);
    const { token } = await this.cluster.request<{ token: string }>('POST', `${gateway}/auth/authenticate`, this.login);
    // The API server would take the header Authorization for its own.
    return this.cluster.request('POST', `${gateway}/${method}`, body, { 'grpc-metadata-token': token });
  }

  /** If the work throws, writes into the log what helps to understand why. */
  async logStateOnFailure<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      log(`FAILED: ${String(error)}`);
      await this.#logState();
      throw error;
    }
  }

  async #logState(): Promise<void> {
    await attempt('kubectl', ['get', 'nodes,pods,pvc', '--all-namespaces', '-o', 'wide']);
    await attempt('kubectl', ['get', 'events', '-n', this.namespace, '--sort-by=.lastTimestamp']);
    await attempt('kubectl', ['get', 'etcdguards', '-n', this.namespace, '-o', 'yaml']);
    for (const pod of this.pods.keys()) {
      await attempt('kubectl', ['logs', pod ?? '', '-n', this.namespace, '--tail=20', '--request-timeout=5s']);
    }
  }
}
