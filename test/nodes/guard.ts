import type { V1Lease, V1Pod } from '@kubernetes/client-node';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../restore-judge/cluster.ts';
import type { Nodes } from './nodes.ts';
import { getName, getNode, isReady, isTerminating, type Pods } from './pods.ts';
import { kubectl, ROOT, run } from './programs.ts';
import { waitUntil } from './wait.ts';

const NAMESPACE = 'etcd-guard';
const REPLICAS = 2;

/** etcd-guard, as the README installs it. */
export class Guard {
  readonly pods: Pods;
  readonly #cluster: Cluster;
  readonly #nodes: Nodes;
  /** Undefined at first: an earlier run may have left an installation. */
  #isInstalled: boolean | undefined;

  constructor(cluster: Cluster, nodes: Nodes) {
    this.#cluster = cluster;
    this.#nodes = nodes;
    this.pods = cluster.watchPods(NAMESPACE);
  }

  /** The pods that are Ready and not being deleted. */
  get replicas(): V1Pod[] {
    return [...this.pods.values()].filter((pod) => isReady(pod) && !isTerminating(pod));
  }

  async install(): Promise<void> {
    if (this.#isInstalled) return;
    // They may run an earlier image of the same name.
    const hasOldPods = this.pods.size > 0;
    await run('helm', ['upgrade', '--install', '--reset-values', ...readInstallArguments()]);
    if (hasOldPods) await this.rollOut();
    this.#isInstalled = true;
  }

  async uninstall(): Promise<void> {
    if (this.#isInstalled !== false) await run('scripts/uninstall.sh', []);
    this.#isInstalled = false;
  }

  /** Replaces both replicas, and waits until the new ones are Ready. */
  async rollOut(): Promise<void> {
    const old = new Set(this.pods.keys());
    await kubectl('rollout', 'restart', 'deployment/etcd-guard', '-n', NAMESPACE);
    await this.awaitReplicas((pod) => !old.has(getName(pod)));
  }

  /** Waits until there are two replicas, both of which meet the condition. */
  async awaitReplicas(condition: (pod: V1Pod) => boolean = () => true): Promise<V1Pod[]> {
    return waitUntil('etcd-guard has its replicas', () => {
      const { replicas } = this;
      return replicas.length === REPLICAS && replicas.every(condition) && replicas;
    });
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
      await this.#cluster.request('DELETE', `/api/v1/namespaces/${NAMESPACE}/pods/${name}`);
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

  /** Fetches a replica's metrics inside its pod, since the NetworkPolicy admits only Prometheus. */
  readMetrics(replica: V1Pod): Promise<string> {
    const script = "fetch('http://127.0.0.1:8080/metrics').then((response) => response.text()).then(console.log)";
    return kubectl('exec', '-n', NAMESPACE, getName(replica), '--', '/usr/local/bin/node', '-e', script);
  }

  /** Returns the replica that holds the Lease, if one does. */
  async findLeaseHolder(): Promise<V1Pod | undefined> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases/etcd-guard-status`;
    const { spec } = await this.#cluster.request<V1Lease>('GET', path);
    return this.replicas.find((pod) => spec?.holderIdentity?.startsWith(getName(pod)));
  }
}

function readInstallArguments(): string[] {
  const line = /^helm install (.+)$/m.exec(readFileSync(join(ROOT, 'README.md'), 'utf8'))?.[1];
  if (line === undefined) throw new Error('README.md has no line that begins with "helm install"');
  return line.split(' ');
}
