import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../../test/harness/kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type KubeletOptions } from '../../test/harness/kubernetes/kubelet.ts';
import type { Heartbeats, LostNode, NodeLoss } from '../../test/harness/kubernetes/lost-node.ts';
import { Evictor } from './evictor.ts';

const RETRY_MS = 100;

/** A node with a stand-in kubelet. */
export class Node {
  readonly name: string;
  readonly #api: KubeApiserver;
  readonly #kubelet: Kubelet;
  readonly #heartbeats: Heartbeats;
  #lost: LostNode | undefined;

  private constructor(api: KubeApiserver, kubelet: Kubelet, heartbeats: Heartbeats) {
    this.name = kubelet.nodeName;
    this.#api = api;
    this.#kubelet = kubelet;
    this.#heartbeats = heartbeats;
  }

  static async start(options: KubeletOptions, heartbeats: Heartbeats): Promise<Node> {
    return new Node(options.api, await startKubelet(options), heartbeats);
  }

  /** Cordons the node, and leaves the evictions to the work. */
  async drain(work: (evictor: Evictor) => Promise<unknown>): Promise<void> {
    await this.#api.admin.patch(`/api/v1/nodes/${this.name}`, { spec: { unschedulable: true } });
    const evictor = await Evictor.connect(this.#api);
    try {
      await work(evictor);
    } finally {
      evictor.close();
    }
  }

  /** Ends its kubelet and waits until it is tainted. From then on its Terminating pods are deleted by force. */
  async lose(loss: NodeLoss): Promise<void> {
    await this.#kubelet.stop();
    this.#lost = await this.#heartbeats.loseNode(this.name, loss);
  }

  async stop(): Promise<void> {
    await (this.#lost ?? this.#kubelet).stop();
    await this.#api.admin.delete(`/api/v1/nodes/${this.name}`);
  }
}

/** Stands in for the scheduler: binds each new pod to the node that `chooseNode` names. Returns what stops it. */
export function startScheduler({ admin }: KubeApiserver, chooseNode: (pod: KubeObject) => string): () => Promise<void> {
  const stopped = new AbortController();
  const bind = (pod: KubeObject): void => {
    const { namespace, name, uid } = pod.metadata;
    const binding = { metadata: { name, uid }, target: { name: chooseNode(pod) } };
    // It may be gone, or bound after an earlier event.
    admin.requestText('POST', `/api/v1/namespaces/${namespace}/pods/${name}/binding`, binding).catch(() => undefined);
  };
  const handlers = {
    synced: (pods: readonly KubeObject[]) => pods.forEach((pod) => bind(pod)),
    changed: bind,
    deleted: () => undefined,
  };
  const watching = (async () => {
    while (!stopped.signal.aborted) {
      await admin
        .watch('/api/v1/pods?fieldSelector=spec.nodeName%3D', handlers, stopped.signal)
        .catch(() => sleep(RETRY_MS));
    }
  })();
  return () => {
    stopped.abort();
    return watching;
  };
}
