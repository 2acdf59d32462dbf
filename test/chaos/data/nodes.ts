import type { KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import type { KubeClient } from '../../harness/kubernetes/kube-client.ts';
import { POD_PATH } from './objects.ts';

/** One node more than members, so that each member has its own while one node is lost or drained. */
const NAMES = ['node-a', 'node-b', 'node-c', 'node-d'];

/** The cluster's nodes, and a stand-in for the scheduler. Volumes follow their pods. */
export class Nodes {
  /** Their kubelets do nothing, and they get no pods. */
  readonly lost = new Set<string>();
  /** The node for the next pod of each name. The default is the emptiest node. */
  readonly wishes = new Map<string, string>();
  readonly #admin: KubeClient;
  readonly #kubelets = new Map<string, KubeClient>();
  /** Nodes by pod name. Set before the binding, so that two new pods don't take the same empty node. */
  readonly #placement = new Map<string, string>();

  private constructor(admin: KubeClient) {
    this.#admin = admin;
  }

  static async register(api: KubeApiserver): Promise<Nodes> {
    const nodes = new Nodes(api.admin);
    for (const name of NAMES) {
      const kubelet = await api.createClient({ user: `system:node:${name}`, groups: ['system:nodes'] });
      await kubelet.create('/api/v1/nodes', {
        metadata: { name },
        status: { conditions: [{ type: 'Ready', status: 'True' }] },
      });
      nodes.#kubelets.set(name, kubelet);
    }
    return nodes;
  }

  getKubelet(node: string): KubeClient {
    const kubelet = this.#kubelets.get(node);
    if (kubelet === undefined) throw new Error(`there is no node ${node}`);
    return kubelet;
  }

  /** Binds a pod to a node that is neither lost nor cordoned. */
  async bind(pod: string, uid: string | undefined): Promise<void> {
    const open = (await this.#admin.list('/api/v1/nodes'))
      .filter(({ metadata, spec }) => !this.lost.has(metadata.name) && !spec?.['unschedulable'])
      .map(({ metadata }) => metadata.name);
    const countOthers = (node: string): number =>
      [...this.#placement].filter(([other, its]) => other !== pod && its === node).length;
    const node = this.wishes.get(pod) ?? open.toSorted((a, b) => countOthers(a) - countOthers(b)).at(0);
    if (node === undefined) return;
    const before = this.#placement.get(pod);
    this.#placement.set(pod, node);
    try {
      await this.#admin.requestText('POST', `${POD_PATH}/${pod}/binding`, {
        apiVersion: 'v1',
        kind: 'Binding',
        metadata: { name: pod, uid },
        target: { kind: 'Node', name: node },
      });
      this.wishes.delete(pod);
    } catch (error) {
      // An earlier step has bound the pod, or the pod is gone.
      this.#placement.set(pod, before ?? node);
      throw error;
    }
  }

  close(): void {
    for (const kubelet of this.#kubelets.values()) kubelet.close();
  }
}
