import { randomInt } from 'node:crypto';
import { z } from 'zod';
import { installChart, startChartReplica } from '../../test/harness/installations/auto-protected.ts';
import { CLAIM_PROTECTION, getClaimName } from '../../test/harness/kubernetes/claims.ts';
import { GUARD_USER } from '../../test/harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../../test/harness/kubernetes/kube-client.ts';
import type { RunningPod } from '../../test/harness/kubernetes/kubelet.ts';
import { findFreePort } from '../../test/harness/network/loopback.ts';
import {
  buildTolerationArgs,
  Heartbeats,
  NODE_CONTROLLER_ARGS,
  NODE_CONTROLLERS,
} from '../../test/harness/kubernetes/lost-node.ts';
import { requirePlatform } from '../../test/harness/programs/platform.ts';
import { createTemporaryDirectory } from '../../test/harness/processes/reaper.ts';
import { startServiceNetwork } from '../../test/harness/network/service-network.ts';
import { starveProcess } from '../../test/harness/processes/starved-process.ts';
import { Control } from './control.ts';
import { buildManifests, OPT_OUT, PODS, type Setting } from './manifests.ts';
import { Members } from './members.ts';
import { Namespace } from './namespace.ts';
import { Node, startScheduler } from './nodes.ts';

const REPLICAS = 2;
const DEPLOYMENT = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard';
/** Runs the pods of all etcds, and is never lost or drained. */
const COMMON_NODE = 'node-of-the-bench';
const CONTROLLERS = ['statefulset', 'disruption', CLAIM_PROTECTION, ...NODE_CONTROLLERS];
/** How long a pod stays on a lost node; five minutes by default. */
const TOLERATION_SECONDS = 3;
/** At the default rate the StatefulSets that roll side by side would wait for each other. */
const CONTROLLER_ARGS = ['--kube-api-qps=500', '--kube-api-burst=500', ...NODE_CONTROLLER_ARGS];

const containerSchema = z.object({
  resources: z.object({ requests: z.object({ cpu: z.string() }) }),
});
const deploymentSchema = z.object({
  template: z.object({ spec: z.object({ containers: z.tuple([containerSchema]) }) }),
});

/** How an etcd is set up. */
export interface Layout {
  /** The pods that begin on the etcd's own node. Their successors go to the common one. */
  readonly onOwnNode: readonly string[];
  /** The pod whose member really syncs. */
  readonly withFsync?: string;
}

/** One etcd: its objects and its processes. */
export interface Etcd {
  readonly namespace: Namespace;
  readonly members: Members;
  /** No other etcd has a pod on it. */
  readonly node: Node;
  /**
   * Leaves the guard only the CPU that it requests during the work, if it protects this etcd. All that it protects feel
   * that.
   */
  readonly withStarvedGuard: (work: () => Promise<void>) => Promise<void>;
}

/**
 * An API server with real controllers, stand-ins for scheduler and kubelets, and the default installation.
 */
export class BenchCluster {
  readonly #api: KubeApiserver;
  readonly #etcdProgram: string;
  readonly #heartbeats: Heartbeats;
  readonly #replicaPids: readonly number[];
  readonly #members = new Map<string, Members>();
  /** The node for the next pod of each `namespace/name` that does not go to the common node. */
  readonly #placements = new Map<string, string>();
  /** Another bench may run on this machine. */
  readonly #network = `127.${randomInt(10, 250)}`;
  #made = 0;

  private constructor(api: KubeApiserver, etcdProgram: string, replicaPids: readonly number[]) {
    this.#etcdProgram = etcdProgram;
    this.#api = api;
    this.#heartbeats = new Heartbeats(api);
    this.#replicaPids = replicaPids;
  }

  /** Starts a cluster, and stops it after the work. */
  static async use<T>(
    program: string,
    etcdProgram: string,
    work: (benchCluster: BenchCluster) => Promise<T>,
  ): Promise<T> {
    // Each member has a loopback address of its own.
    requirePlatform('linux');
    const stops: (() => Promise<unknown>)[] = [];
    try {
      const network = await startServiceNetwork();
      stops.push(() => network.close());
      const api = await startKubeApiserver({ args: [...network.args, ...buildTolerationArgs(TOLERATION_SECONDS)] });
      stops.push(() => api.stop());
      await Promise.all([installChart(api), api.startControllerManager(CONTROLLERS, CONTROLLER_ARGS)]);
      const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
      const replicaPids: number[] = [];
      while (network.endpoints.size < REPLICAS) {
        const replica = await startChartReplica({
          api,
          program,
          kubeconfig,
          logLevel: 'info',
        });
        stops.push(() => replica.process.kill());
        network.endpoints.add(replica.reviews);
        replicaPids.push(replica.process.pid);
      }
      const benchCluster = new BenchCluster(api, etcdProgram, replicaPids);
      stops.push(() => benchCluster.#heartbeats.stop());
      const node = await benchCluster.#startNode(COMMON_NODE);
      stops.push(
        () => node.stop(),
        startScheduler(api, (pod) => benchCluster.#chooseNode(pod)),
      );
      return await work(benchCluster);
    } finally {
      for (const stop of stops.toReversed()) await stop();
    }
  }

  /** Installs a new etcd in a namespace of its own, and stops it after the work. */
  async useEtcd(
    setting: Setting,
    { onOwnNode, withFsync }: Layout,
    work: (etcd: Etcd) => Promise<void>,
  ): Promise<void> {
    const { admin } = this.#api;
    this.#made += 1;
    const number = this.#made;
    const name = `etcd-${number}`;
    const directory = await createTemporaryDirectory('etcd-guard-bench');
    const members = await this.#createMembers(number, directory.path, withFsync);
    this.#members.set(name, members);
    const node = await this.#startNode(`node-of-${name}`);
    for (const pod of onOwnNode) this.#placements.set(`${name}/${pod}`, node.name);
    const withStarvedGuard: Etcd['withStarvedGuard'] = (during) =>
      setting === 'etcd-guard' ? this.#withStarvedGuard(during) : during();
    try {
      await this.#api.apply(...buildManifests(name, setting, members.clientPort));
      await work({
        namespace: new Namespace(admin, name, setting),
        members,
        node,
        withStarvedGuard,
      });
    } finally {
      await members.stop();
      await node.stop();
      await directory.remove();
      // Otherwise the guard would go on checking it.
      await admin.patch(`/api/v1/namespaces/${name}`, { metadata: { labels: OPT_OUT } });
    }
  }

  /** Starts the control cluster, and stops it after the work. */
  async useControl(work: (control: Control) => Promise<void>): Promise<void> {
    const directory = await createTemporaryDirectory('etcd-guard-bench');
    const members = await this.#createMembers(0, directory.path, undefined);
    try {
      const control = await Control.start(members);
      try {
        await work(control);
      } finally {
        await control.stop();
      }
    } finally {
      await members.stop();
      await directory.remove();
    }
  }

  /** Returns such as "1.34.3". */
  async readKubernetesVersion(): Promise<string> {
    const version: unknown = JSON.parse(await this.#api.admin.requestText('GET', '/version'));
    return z
      .object({ gitVersion: z.string() })
      .parse(version)
      .gitVersion.replace(/^v|[-+].*/g, '');
  }

  /** Each number has loopback addresses of its own. */
  async #createMembers(number: number, directory: string, withFsync: string | undefined): Promise<Members> {
    const [clientPort, peerPort] = [await findFreePort(), await findFreePort()];
    const network = `${this.#network}.${number}`;
    return new Members({ program: this.#etcdProgram, network, clientPort, peerPort, directory, withFsync });
  }

  async #withStarvedGuard(work: () => Promise<void>): Promise<void> {
    const { template } = deploymentSchema.parse((await this.#api.admin.get(DEPLOYMENT)).spec);
    const { cpu } = template.spec.containers[0].resources.requests;
    const millicores = Number.parseFloat(cpu) * (cpu.endsWith('m') ? 1 : 1_000);
    const starvations = await Promise.all(this.#replicaPids.map((pid) => starveProcess(pid, millicores)));
    try {
      await work();
    } finally {
      await Promise.all(starvations.map((starvation) => starvation.end()));
    }
  }

  #startNode(nodeName: string): Promise<Node> {
    return Node.start({ api: this.#api, nodeName, run: (pod) => this.#run(pod) }, this.#heartbeats);
  }

  #chooseNode({ metadata: { namespace, name } }: KubeObject): string {
    return this.#placements.get(`${namespace}/${name}`) ?? COMMON_NODE;
  }

  /** Binds the pod's claim, as a provisioner would. A new claim is an empty volume. */
  async #run({ metadata: { name, namespace = '' } }: KubeObject): Promise<RunningPod> {
    if (!PODS.some((pod) => pod === name)) return { stop: () => Promise.resolve() };
    this.#placements.delete(`${namespace}/${name}`);
    const members = this.#members.get(namespace);
    if (members === undefined) throw new Error(`there is no etcd in ${namespace}`);
    const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${getClaimName(name)}/status`;
    const claim = await this.#api.admin.patch(path, { status: { phase: 'Bound' } });
    return members.run(name, claim.metadata.uid ?? '');
  }
}
