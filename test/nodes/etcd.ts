import { randomBytes } from 'node:crypto';
import type { Cluster } from '../restore-judge/cluster.ts';
import { writeKustomization, type EtcdVariant } from './etcd-manifests.ts';
import { getNode, isReady, isTerminating, type Pods } from './pods.ts';
import { kubectl } from './programs.ts';
import { waitUntil } from './wait.ts';

export const MEMBERS = ['etcd-0', 'etcd-1', 'etcd-2'];

interface Answer {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly kvs?: readonly { readonly key: string; readonly value?: string }[];
}

interface EtcdGuard {
  readonly metadata: { readonly name: string };
  readonly status?: { readonly leader?: string; readonly healthyVoters?: number };
}

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (text = ''): string => Buffer.from(text, 'base64').toString();

/** The StatefulSet `etcd` of deploy/etcd, in a namespace of its own. */
export class Etcd {
  readonly namespace = `nodes-${randomBytes(3).toString('hex')}`;
  readonly path = `/api/v1/namespaces/${this.namespace}`;
  readonly pods: Pods;
  readonly #guardsPath = `/apis/etcd-guard.io/v1alpha1/namespaces/${this.namespace}/etcdguards`;
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.pods = cluster.watchPods(this.namespace);
  }

  async install(variant: EtcdVariant): Promise<void> {
    await kubectl('apply', '-k', writeKustomization(this.namespace, variant));
    await this.awaitMembers();
  }

  /** Deletes the namespace, and does not wait until it is gone. */
  async remove(): Promise<void> {
    await waitUntil(`${this.namespace} is deleted`, async () => {
      // Without etcd-guard, there is no such resource.
      const guard = await this.readGuard().catch(() => undefined);
      const unprotected = { spec: { policy: { deletionProtection: false } } };
      if (guard) await this.#cluster.patch(`${this.#guardsPath}/${guard.metadata.name}`, unprotected);
      await kubectl('delete', 'namespace', this.namespace, '--ignore-not-found', '--wait=false');
      // Members that stop together use up their grace period.
      return kubectl('delete', 'pods', '--all', '-n', this.namespace, '--grace-period=1', '--wait=false');
    });
  }

  /** Waits until each of these members is Ready, and serves a linearizable read. */
  async awaitMembers(members: readonly string[] = MEMBERS): Promise<void> {
    const serves = async (member: string): Promise<unknown> => {
      const pod = this.pods.get(member);
      return isReady(pod) && !isTerminating(pod) && this.#ask(member, 'kv/range', { key: encode('any') });
    };
    await Promise.all(members.map((member) => waitUntil(`${member} serves`, () => serves(member))));
  }

  getMemberOn(node: string): string {
    const member = MEMBERS.find((name) => getNode(this.pods.get(name)) === node);
    if (member === undefined) throw new Error(`no member is on ${node}`);
    return member;
  }

  async put(member: string, key: string, value: string): Promise<void> {
    await this.#ask(member, 'kv/put', { key: encode(key), value: encode(value) });
  }

  /** Reads the keys `FOLDER/…` from this member's own copy, linearizably. */
  async readFolder(member: string, folder: string): Promise<Map<string, string>> {
    const { kvs = [] } = await this.#ask(member, 'kv/range', {
      key: encode(`${folder}/`),
      range_end: encode(`${folder}0`),
    });
    return new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]));
  }

  /** Waits until one of these members says that it leads. */
  findLeader(members: readonly string[] = MEMBERS): Promise<string> {
    return waitUntil('etcd has a leader', async () => {
      const answers = await Promise.all(members.map((member) => this.#ask(member, 'maintenance/status', {})));
      return members[answers.findIndex(({ header, leader }) => header.member_id === leader)];
    });
  }

  async moveLeaderTo(member: string): Promise<void> {
    await waitUntil(`${member} leads`, async () => {
      const leader = await this.findLeader();
      if (leader === member) return true;
      const { header } = await this.#ask(member, 'maintenance/status', {});
      await this.#ask(leader, 'maintenance/transfer-leadership', { targetID: header.member_id });
      return false;
    });
  }

  /** Returns the EtcdGuard that auto-protect has created, if it has. */
  async readGuard(): Promise<EtcdGuard | undefined> {
    return (await this.#cluster.request<{ items: EtcdGuard[] }>('GET', this.#guardsPath)).items[0];
  }

  /** Calls etcd's JSON gateway, through the API server. */
  #ask(member: string, method: string, body: object): Promise<Answer> {
    return this.#cluster.request('POST', `${this.path}/pods/${member}:2379/proxy/v3/${method}`, body);
  }
}
