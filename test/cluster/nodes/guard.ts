import type { V1Lease, V1Pod } from '@kubernetes/client-node';
import type { Cluster } from '../driver/cluster.ts';
import { Guard, NAMESPACE, readInstallArguments, REPLICAS } from '../driver/guard.ts';
import { getName, getNode } from '../driver/pods.ts';
import { run } from '../driver/programs.ts';
import type { Nodes } from './nodes.ts';

/** etcd-guard as the README installs it, with replicas that a scenario can place. */
export class GuardOnNodes extends Guard {
  readonly #nodes: Nodes;
  /** Undefined at first: an earlier run may have left an installation. */
  #isInstalled: boolean | undefined;

  constructor(cluster: Cluster, nodes: Nodes) {
    super(cluster);
    this.#nodes = nodes;
  }

  async install(): Promise<void> {
    if (this.#isInstalled) return;
    // They may run an earlier image of the same name.
    const hasOldPods = (await this.cluster.list(`/api/v1/namespaces/${NAMESPACE}/pods`)).length > 0;
    await run('helm', ['upgrade', '--install', '--reset-values', ...readInstallArguments()]);
    if (hasOldPods) await this.rollOut();
    this.#isInstalled = true;
  }

  async uninstall(): Promise<void> {
    if (this.#isInstalled !== false) await run('scripts/uninstall.sh', []);
    this.#isInstalled = false;
  }

  /** Moves one replica to each of these nodes, or both to a node that is named twice. */
  async moveReplicasTo(nodes: readonly string[]): Promise<void> {
    const misplaced = await this.awaitReplicas();
    const vacant = nodes.filter((node) => {
      const index = misplaced.findIndex((pod) => getNode(pod) === node);
      if (index >= 0) misplaced.splice(index, 1);
      return index < 0;
    });
    for (const [index, name] of misplaced.map(getName).entries()) {
      await this.#nodes.scheduleOnlyOn(vacant.slice(index, index + 1));
      await this.cluster.request('DELETE', `/api/v1/namespaces/${NAMESPACE}/pods/${name}`);
      await this.awaitReplicas((pod) => getName(pod) !== name);
    }
    await this.#nodes.scheduleOnlyOn(this.#nodes.active);
  }

  /** Puts the replicas on two of the active nodes, with as few moves as possible. */
  async spreadReplicas(): Promise<void> {
    const { active } = this.#nodes;
    const used = (await this.awaitReplicas()).map(getNode).filter((node) => active.includes(node));
    await this.moveReplicasTo([...new Set([...used, ...active])].slice(0, REPLICAS));
  }

  /** Returns the replica that holds the Lease, if one does. */
  async findLeaseHolder(): Promise<V1Pod | undefined> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases/etcd-guard-status`;
    const { spec } = await this.cluster.request<V1Lease>('GET', path);
    return this.replicas.find((pod) => spec?.holderIdentity?.startsWith(getName(pod)));
  }
}
