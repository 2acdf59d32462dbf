import { execa } from 'execa';
import { randomInt } from 'node:crypto';
import { z } from 'zod';
import { installChart, startChartReplica } from '../../test/harness/auto-protected.ts';
import { CLAIM_PROTECTION, claimOf } from '../../test/harness/claims.ts';
import { GUARD_USER } from '../../test/harness/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kube-apiserver.ts';
import type { KubeObject } from '../../test/harness/kube-client.ts';
import { startKubelet, type RunningPod } from '../../test/harness/kubelet.ts';
import { freePort } from '../../test/harness/loopback.ts';
import { requirePlatform } from '../../test/harness/platform.ts';
import { temporaryDirectory } from '../../test/harness/reaper.ts';
import { requireBinary } from '../../test/harness/require-binary.ts';
import { serviceNetwork } from '../../test/harness/service-network.ts';
import { limitsOfTheImage } from '../stage.ts';
import { buildManifests, NODE, OPT_OUT, type Setting } from './manifests.ts';
import { Members } from './members.ts';
import { Namespace } from './namespace.ts';

const REPLICAS = 2;
const CONTROLLERS = ['statefulset', 'disruption', CLAIM_PROTECTION];
/** At the default rate the StatefulSets that roll side by side would wait for each other. */
const CONTROLLER_ARGS = ['--kube-api-qps=500', '--kube-api-burst=500'];

/** One etcd: its objects and its processes. */
export interface Etcd {
  readonly namespace: Namespace;
  readonly members: Members;
}

/** An API server with real controllers, a stand-in kubelet, and the README's installation of the guard. */
export class World {
  readonly #api: KubeApiserver;
  readonly #members = new Map<string, Members>();
  /** Another bench may run on this machine. */
  readonly #network = `127.${randomInt(10, 250)}`;
  #made = 0;

  private constructor(api: KubeApiserver) {
    this.#api = api;
  }

  /** Starts a world, and stops it after the work. */
  static async use<T>(program: string, work: (world: World) => Promise<T>): Promise<T> {
    // Each member has a loopback address of its own.
    requirePlatform('linux');
    const stops: (() => Promise<unknown>)[] = [];
    try {
      const network = await serviceNetwork();
      stops.push(() => network.close());
      const api = await startKubeApiserver({ args: network.args });
      stops.push(() => api.stop());
      await Promise.all([
        installChart(api, []),
        api.startControllerManager(CONTROLLERS, CONTROLLER_ARGS),
      ]);
      const kubeconfig = await api.kubeconfigFor({ user: GUARD_USER });
      const { execArgv } = await limitsOfTheImage();
      while (network.endpoints.size < REPLICAS) {
        const replica = await startChartReplica({
          api,
          program,
          kubeconfig,
          execArgv,
          logLevel: 'info',
        });
        stops.push(() => replica.process.kill());
        network.endpoints.add(replica.reviews);
      }
      const world = new World(api);
      const kubelet = await startKubelet({ api, nodeName: NODE, run: (pod) => world.#run(pod) });
      stops.push(() => kubelet.stop());
      return await work(world);
    } finally {
      for (const stop of stops.toReversed()) await stop();
    }
  }

  /** Installs a new etcd in a namespace of its own, and stops it after the work. */
  async useEtcd(setting: Setting, work: (etcd: Etcd) => Promise<void>): Promise<void> {
    const { admin } = this.#api;
    this.#made += 1;
    const [name, network] = [`etcd-${this.#made}`, `${this.#network}.${this.#made}`];
    const [clientPort, peerPort] = [await freePort(), await freePort()];
    const directory = await temporaryDirectory('etcd-guard-bench');
    const members = new Members({ network, clientPort, peerPort, directory: directory.path });
    this.#members.set(name, members);
    try {
      await this.#api.apply(...buildManifests(name, setting, clientPort));
      await work({ namespace: new Namespace(admin, name, setting), members });
    } finally {
      await members.stop();
      await directory.remove();
      // Otherwise the guard would go on checking it.
      await admin.patch(`/api/v1/namespaces/${name}`, { metadata: { labels: OPT_OUT } });
    }
  }

  /** Returns such as "etcd 3.4.23, Kubernetes 1.34.3". */
  async readVersions(): Promise<string> {
    const { stdout } = await execa(requireBinary('etcd'), ['--version']);
    const version: unknown = JSON.parse(await this.#api.admin.text('GET', '/version'));
    const { gitVersion } = z.object({ gitVersion: z.string() }).parse(version);
    const [etcd, kubernetes] = [stdout, gitVersion].map((text) => /\d+\.\d+\.\d+/.exec(text)?.[0]);
    return `etcd ${etcd}, Kubernetes ${kubernetes}`;
  }

  /** Binds the pod's claim, as a provisioner would. A new claim is an empty volume. */
  async #run({ metadata: { name, namespace = '' } }: KubeObject): Promise<RunningPod> {
    const members = this.#members.get(namespace);
    if (members === undefined) throw new Error(`there is no etcd in ${namespace}`);
    const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${claimOf(name)}/status`;
    const claim = await this.#api.admin.patch(path, { status: { phase: 'Bound' } });
    return members.run(name, claim.metadata.uid ?? '');
  }
}
