import { z } from 'zod';
import { bindClaim, getClaimName, CLAIMS } from '../kubernetes/claims.ts';
import { waitUntilReady } from '../workloads/etcd-pods.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type KubeletOptions } from '../kubernetes/kubelet.ts';
import { allocateAddresses, createCommandRunner } from '../kubernetes/pod-processes.ts';
import { createTemporaryDirectory } from '../processes/reaper.ts';
import { until } from '../processes/until.ts';
import { API_VERSION, CLUSTER_LABEL, CLUSTERS, OPERATOR } from './manifests.ts';
import { callEtcd, Membership, type GetAddress } from './membership.ts';
import { PODS, StandInOperator, type ClusterSpec } from './operator.ts';

const WAIT = { timeoutMs: 90_000, intervalMs: 250 };
const KEY = btoa('key');
const rangeSchema = z.object({ count: z.string().default('0') });

interface Parts {
  readonly api: KubeApiserver;
  readonly name: string;
  readonly nodes: readonly string[];
  readonly getAddress: GetAddress;
  readonly operator: StandInOperator;
  readonly cleanUp: () => Promise<void>;
}

/** An etcd that the stand-in operator runs as real processes on three nodes. Its methods are the user's actions. */
export class OperatedEtcd {
  readonly operator: StandInOperator;
  readonly #parts: Parts;

  private constructor(parts: Parts) {
    this.operator = parts.operator;
    this.#parts = parts;
  }

  /** Makes no EtcdCluster yet. `network` is the first three bytes of the pods' loopback addresses. */
  static async start(api: KubeApiserver, name: string, network: string): Promise<OperatedEtcd> {
    const volumes = await createTemporaryDirectory('claims');
    const addresses = allocateAddresses(network);
    const runPod = createCommandRunner(api, { getAddress: addresses, claimsDirectory: volumes.path });
    const run: KubeletOptions['run'] = async (pod) => {
      await bindClaim(api, await api.admin.get(`${CLAIMS}/${getClaimName(pod.metadata.name)}`));
      return runPod(pod);
    };
    const nodes = [0, 1, 2].map((index) => `node-${name}-${index}`);
    const kubelets = await Promise.all(nodes.map((nodeName) => startKubelet({ api, nodeName, run })));
    const getAddress = (pod: string): string => addresses('default', pod);
    const operator = new StandInOperator(name, await api.createClient(OPERATOR), getAddress);
    operator.start();
    const cleanUp = async (): Promise<void> => {
      await Promise.all(kubelets.map((kubelet) => kubelet.stop()));
      await volumes.remove();
    };
    return new OperatedEtcd({ api, name, nodes, getAddress, operator, cleanUp });
  }

  /** Creates the EtcdCluster, waits for three voters, and writes a key. */
  async create(teardown: ClusterSpec['teardown']): Promise<void> {
    const { api, name, nodes, getAddress } = this.#parts;
    const spec: ClusterSpec = { teardown, size: 3, nodes: [...nodes] };
    const cluster = { apiVersion: API_VERSION, kind: 'EtcdCluster', metadata: { name }, spec };
    await api.admin.create(CLUSTERS, cluster);
    await this.waitForVoters(3);
    const put = async () => callEtcd(getAddress(await this.findLeader()), 'kv/put', { key: KEY });
    await until('a key is written', put, WAIT);
  }

  async change(spec: Partial<ClusterSpec>): Promise<void> {
    await this.#parts.api.admin.patch(`${CLUSTERS}/${this.#parts.name}`, { spec });
  }

  listPods(): Promise<readonly KubeObject[]> {
    const { api, name } = this.#parts;
    return api.admin.list(`${PODS}?labelSelector=${CLUSTER_LABEL}=${name}`);
  }

  /** Waits until there are this many pods, all of them Ready and voters, and no other members. Returns their names. */
  waitForVoters(count: number): Promise<readonly string[]> {
    const probe = async () => {
      const pods = await this.listPods();
      const names = pods.map(({ metadata }) => metadata.name);
      if (names.length !== count || pods.some(({ metadata }) => metadata.deletionTimestamp)) {
        throw new Error(`the pods are ${names.join(', ')}`);
      }
      const etcd = await Membership.read(this.#parts.getAddress, names);
      const areVoters = names.every((pod) => etcd.find(pod)?.isLearner === false);
      if (!areVoters || etcd.members.length !== count) throw new Error(JSON.stringify(etcd));
      await waitUntilReady(this.#parts.api, ...names.map((pod) => `${PODS}/${pod}`));
      return names;
    };
    return until(`${this.#parts.name} has ${count} voters`, probe, WAIT);
  }

  findLeader(): Promise<string> {
    return until('a leader', async () => (await this.#readMembership()).leader, WAIT);
  }

  async moveLeadership(pod: string): Promise<void> {
    const move = async (): Promise<boolean> => {
      const etcd = await this.#readMembership();
      if (etcd.leader !== pod) await etcd.moveLeadership(pod);
      return etcd.leader === pod;
    };
    await until(`${pod} leads`, move, WAIT);
  }

  /** Returns true if the key that `create` wrote is still there. */
  async hasKey(): Promise<boolean> {
    const { getAddress } = this.#parts;
    const read = async () => callEtcd(getAddress(await this.findLeader()), 'kv/range', { key: KEY });
    return rangeSchema.parse(await until('the key is read', read, WAIT)).count === '1';
  }

  async stop(): Promise<void> {
    await this.operator.stop();
    await this.#parts.cleanUp();
  }

  async #readMembership(): Promise<Membership> {
    const pods = (await this.listPods()).map(({ metadata }) => metadata.name);
    return Membership.read(this.#parts.getAddress, pods);
  }
}
