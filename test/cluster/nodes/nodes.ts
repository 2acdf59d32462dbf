import type { V1Node, V1NodeList } from '@kubernetes/client-node';
import type { Cluster } from '../driver/cluster.ts';
import { run } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';

const WORKERS = '/api/v1/nodes?labelSelector=!node-role.kubernetes.io/control-plane';

type Action = 'kill' | 'start' | 'cut' | 'join';

/** The cluster's workers. It remembers what was done to each, so that `reset` can undo it. */
export class Nodes {
  /** The three nodes on which each scenario begins. */
  readonly active: readonly string[];
  /** The others. They are cordoned until a scenario uncordons them. */
  readonly spare: readonly string[];
  readonly #cluster: Cluster;
  readonly #command: readonly string[];
  readonly #off = new Set<string>();
  readonly #cut = new Set<string>();

  private constructor(cluster: Cluster, command: string, names: readonly string[]) {
    this.#cluster = cluster;
    this.#command = command.trim().split(/\s+/);
    this.active = names.slice(0, 3);
    this.spare = names.slice(3);
  }

  /** `command` gets a node's name and an action as its last arguments. */
  static async find(cluster: Cluster, command: string): Promise<Nodes> {
    const { items } = await cluster.request<V1NodeList>('GET', WORKERS);
    return new Nodes(cluster, command, items.map(({ metadata }) => metadata?.name ?? '').sort());
  }

  get all(): string[] {
    return [...this.active, ...this.spare];
  }

  /** Cuts the power: all its processes end at once, and no connection is closed. */
  async kill(node: string): Promise<void> {
    this.#off.add(node);
    await this.#act(node, 'kill');
    this.#cut.delete(node);
  }

  /** Boots it with its images and volumes. It registers again if its Node was deleted. */
  async start(node: string): Promise<void> {
    await this.#act(node, 'start');
    this.#off.delete(node);
  }

  /** Disconnects it from all other machines. Its processes run on. */
  async cut(node: string): Promise<void> {
    this.#cut.add(node);
    await this.#act(node, 'cut');
  }

  async join(node: string): Promise<void> {
    await this.#act(node, 'join');
    this.#cut.delete(node);
  }

  async cordon(node: string): Promise<void> {
    await this.#cluster.patch(`/api/v1/nodes/${node}`, { spec: { unschedulable: true } });
  }

  async uncordon(node: string): Promise<void> {
    await this.#cluster.patch(`/api/v1/nodes/${node}`, { spec: { unschedulable: null } });
  }

  /** Cordons all nodes but these. */
  async scheduleOnlyOn(nodes: readonly string[]): Promise<void> {
    await Promise.all(this.all.map((node) => (nodes.includes(node) ? this.uncordon(node) : this.cordon(node))));
  }

  /** Waits until Kubernetes has noticed that the node is off or cut off. */
  async awaitLost(node: string): Promise<void> {
    await waitUntil(`${node} is not Ready`, async () => !isUsable(await this.#read(node)));
  }

  async awaitReady(node: string): Promise<void> {
    await waitUntil(`${node} is Ready`, async () => isUsable(await this.#read(node)));
  }

  /** Leaves all nodes running, connected, registered and uncordoned. */
  async reset(): Promise<void> {
    const { items } = await this.#cluster.request<V1NodeList>('GET', WORKERS);
    const resetOne = async (node: string): Promise<void> => {
      // A kubelet registers only when it starts.
      if (!items.some(({ metadata }) => metadata?.name === node)) await this.kill(node);
      if (this.#cut.has(node)) await this.join(node);
      if (this.#off.has(node)) await this.start(node);
      await this.#removeOutOfServiceTaint(node);
      await this.awaitReady(node);
      await this.uncordon(node);
    };
    await Promise.all(this.all.map(resetOne));
  }

  async #removeOutOfServiceTaint(node: string): Promise<void> {
    const { spec } = await waitUntil(`${node} is registered`, () => this.#read(node));
    const key = 'node.kubernetes.io/out-of-service';
    if (spec?.taints?.some((taint) => taint.key === key)) await run('kubectl', ['taint', 'node', node, `${key}-`]);
  }

  #read(node: string): Promise<V1Node> {
    return this.#cluster.request('GET', `/api/v1/nodes/${node}`);
  }

  async #act(node: string, action: Action): Promise<void> {
    const [program = '', ...words] = this.#command;
    await run(program, [...words, node, action]);
  }
}

/** True if it is Ready, and the taints of its last outage are gone. */
function isUsable({ spec, status }: V1Node): boolean {
  const isReady = status?.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True');
  return isReady === true && !spec?.taints?.some(({ effect }) => effect === 'NoExecute');
}
