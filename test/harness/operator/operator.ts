import { setTimeout as delay } from 'node:timers/promises';
import { z } from 'zod';
import { getClaimName, CLAIMS } from '../kubernetes/claims.ts';
import { KubeError, type KubeClient, type KubeObject } from '../kubernetes/kube-client.ts';
import {
  buildClaim,
  buildMember,
  buildPod,
  buildService,
  CLUSTER_LABEL,
  CLUSTERS,
  FINALIZER,
  MEMBERS,
} from './manifests.ts';
import { Membership, type GetAddress } from './membership.ts';

export const PODS = '/api/v1/namespaces/default/pods';
export const SERVICES = '/api/v1/namespaces/default/services';
const INTERVAL_MS = 250;

const clusterSpecSchema = z.object({
  /**
   * GarbageCollector: the Service has ports, and each member a new name. The operator deletes only its own objects; for
   * a pause it shrinks to one member and deletes that pod.
   *
   * Finalizer: the Service has no ports, claims have no labels, and names are used again. The operator deletes pods
   * and claims itself; for a pause and at the end it deletes all pods, without removing their members.
   */
  teardown: z.enum(['GarbageCollector', 'Finalizer']),
  size: z.number(),
  nodes: z.array(z.string()),
  paused: z.boolean().default(false),
  /** The uid of an EtcdMember that is to be replaced. */
  replace: z.string().optional(),
});
const memberSpecSchema = z.object({ nodeName: z.string(), peers: z.array(z.string()) });

export type ClusterSpec = z.input<typeof clusterSpecSchema>;

interface Cluster extends z.infer<typeof clusterSpecSchema> {
  readonly object: KubeObject;
  /** Sorted by ordinal. */
  readonly members: readonly KubeObject[];
  /** The names of all pods, claims and Services in the namespace. */
  readonly existing: ReadonlySet<string>;
}

const getName = ({ metadata }: KubeObject): string => metadata.name;
const getOrdinal = (member: KubeObject): number => Number(getName(member).split('-').at(-1));

/**
 * A stand-in for the etcd operators that use bare pods: an EtcdCluster owns a headless Service and EtcdMembers, and
 * each of those a pod and a claim. Like them it knows nothing of the guard, ends a pass at the first error, and tries
 * again.
 */
export class StandInOperator {
  /** The message of each 403 that it got. */
  readonly denials: string[] = [];
  readonly #client: KubeClient;
  readonly #getAddress: GetAddress;
  readonly #cluster: string;
  #lastOrdinal = -1;
  #running: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  /** Operates the EtcdCluster of this name, whenever there is one. */
  constructor(cluster: string, client: KubeClient, getAddress: GetAddress) {
    this.#cluster = cluster;
    this.#client = client;
    this.#getAddress = getAddress;
  }

  start(): void {
    const stop = new AbortController();
    this.#running = { stop, done: this.#run(stop.signal) };
  }

  /** Resolves when the pass under way has ended. */
  async stop(): Promise<void> {
    this.#running?.stop.abort();
    await this.#running?.done;
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#reconcile();
      } catch (error) {
        if (error instanceof KubeError && error.code === 403) this.denials.push(error.message);
      }
      await delay(INTERVAL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #read(): Promise<Cluster | undefined> {
    const [object] = await this.#client.list(`${CLUSTERS}?fieldSelector=metadata.name=${this.#cluster}`);
    if (object === undefined) return undefined;
    const members = await this.#client.list(`${MEMBERS}?labelSelector=${CLUSTER_LABEL}=${this.#cluster}`);
    const lists = await Promise.all([PODS, CLAIMS, SERVICES].map((path) => this.#client.list(path)));
    return {
      ...clusterSpecSchema.parse(object.spec),
      object,
      members: members.toSorted((one, other) => getOrdinal(one) - getOrdinal(other)),
      existing: new Set(lists.flat().map(getName)),
    };
  }

  async #reconcile(): Promise<void> {
    const cluster = await this.#read();
    if (cluster === undefined) return;
    const { object, members, paused, teardown } = cluster;
    if (object.metadata.deletionTimestamp !== undefined) {
      if (teardown === 'Finalizer') await this.#tearDown(cluster);
    } else if (!cluster.existing.has(this.#cluster)) {
      await this.#setUp(cluster);
    } else if (members.length === 0) {
      await this.#createMember(cluster, this.#nameNextMember(cluster));
    } else if (paused && (teardown === 'Finalizer' || members.length === 1)) {
      await this.#deleteAll(cluster, PODS, members.map(getName));
    } else {
      await this.#resize(cluster, paused ? 1 : cluster.size);
    }
  }

  async #setUp({ object, teardown }: Cluster): Promise<void> {
    if (teardown === 'Finalizer') await this.#setFinalizers([FINALIZER]);
    const hasPorts = teardown === 'GarbageCollector';
    await this.#client.create(SERVICES, buildService(object, { hasPorts }));
  }

  async #tearDown(cluster: Cluster): Promise<void> {
    const pods = cluster.members.map(getName);
    if (!(await this.#deleteAll(cluster, PODS, pods))) return;
    if (!(await this.#deleteAll(cluster, CLAIMS, pods.map(getClaimName)))) return;
    await this.#setFinalizers([]);
  }

  /** Takes one step towards this many voters. */
  async #resize(cluster: Cluster, size: number): Promise<void> {
    const { members, replace } = cluster;
    const leaving = members.find(({ metadata }) => metadata.uid === replace) ?? members.slice(size).at(-1);
    for (const member of members) if (member !== leaving) await this.#runMember(cluster, member);
    const etcd = await Membership.read(this.#getAddress, members.map(getName));
    const learner = members.map((one) => etcd.find(getName(one))).find((one) => one?.isLearner);
    if (learner !== undefined) {
      await etcd.promote(learner);
    } else if (leaving !== undefined) {
      await this.#removeMember(cluster, etcd, leaving);
    } else if (members.length < size) {
      const name = this.#nameNextMember(cluster);
      if (etcd.find(name) === undefined) await etcd.addLearner(name);
      await this.#createMember(cluster, name);
    }
  }

  #nameNextMember({ teardown, members }: Cluster): string {
    const ordinals = new Set(members.map(getOrdinal));
    let ordinal = teardown === 'Finalizer' ? 0 : this.#lastOrdinal + 1;
    while (ordinals.has(ordinal)) ordinal += 1;
    return `${this.#cluster}-${ordinal}`;
  }

  async #createMember({ object, members, nodes }: Cluster, name: string): Promise<void> {
    const nodeName = nodes[members.length % nodes.length] ?? '';
    const member = buildMember(object, { name, nodeName, peers: members.map(getName) });
    this.#lastOrdinal = getOrdinal(await this.#client.create(MEMBERS, member));
  }

  async #runMember({ existing, teardown }: Cluster, member: KubeObject): Promise<void> {
    const name = getName(member);
    if (!existing.has(getClaimName(name))) {
      const hasLabels = teardown === 'GarbageCollector';
      await this.#client.create(CLAIMS, buildClaim(member, { hasLabels }));
    }
    if (!existing.has(name)) {
      await this.#client.create(PODS, buildPod(member, memberSpecSchema.parse(member.spec)));
    }
  }

  /** Takes the next step; a leader is removed like any other member. */
  async #removeMember(cluster: Cluster, etcd: Membership, member: KubeObject): Promise<void> {
    const name = getName(member);
    const listed = etcd.find(name);
    // The deletions follow at once, while the other members may still be electing a leader.
    if (listed !== undefined) await etcd.remove(listed);
    if (cluster.teardown === 'Finalizer') {
      if (!(await this.#deleteAll(cluster, PODS, [name]))) return;
      if (!(await this.#deleteAll(cluster, CLAIMS, [getClaimName(name)]))) return;
    }
    await this.#client.delete(`${MEMBERS}/${name}`);
  }

  /** Deletes those of the objects that exist. Returns true if none did. */
  async #deleteAll({ existing }: Cluster, path: string, names: readonly string[]): Promise<boolean> {
    const found = names.filter((name) => existing.has(name));
    for (const name of found) await this.#client.delete(`${path}/${name}`);
    return found.length === 0;
  }

  async #setFinalizers(finalizers: readonly string[]): Promise<void> {
    await this.#client.patch(`${CLUSTERS}/${this.#cluster}`, { metadata: { finalizers } });
  }
}
