import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { GUARD_USER } from './guarded-cluster.ts';
import { CLAIM_PROTECTION } from '../kubernetes/claims.ts';
import { startKubeApiserver, type KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type RunningPod } from '../kubernetes/kubelet.ts';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { until } from '../processes/until.ts';
import { startServiceNetwork, type ServiceNetwork } from '../network/service-network.ts';

const PODS = '/api/v1/namespaces/etcd-guard/pods';
const SERVING_SECRET = '/api/v1/namespaces/etcd-guard/secrets/etcd-guard-serving';
const TLS_MOUNT = '/etc/etcd-guard/tls';
const NODE = 'node-of-the-guard';
const CONTROLLERS = [
  'deployment',
  'replicaset',
  'statefulset',
  'disruption',
  'garbagecollector',
  'namespace',
  'resourcequota',
  'serviceaccount',
  CLAIM_PROTECTION,
];

const podSchema = z.object({
  containers: z.tuple([z.looseObject({ image: z.string(), args: z.array(z.string()) })]),
});

/** Maps an image tag to the program (main.js) that runs in place of that image. */
export type Images = Readonly<Record<string, string>>;

/**
 * A cluster in which etcd-guard is installed from manifests. The real controllers create its pods, each pod runs as a
 * local process with the pod's arguments, and reviews arrive through the Service.
 */
export class InstalledGuard {
  readonly api: KubeApiserver;
  /** The addresses at which the running replicas serve their metrics. */
  readonly metricsAddresses = new Set<string>();
  readonly #network: ServiceNetwork;
  readonly #images: Images;
  readonly #ended = new AbortController();
  readonly #mounts: TemporaryDirectory[] = [];
  #kubelet: Kubelet | undefined;

  private constructor(api: KubeApiserver, network: ServiceNetwork, images: Images) {
    this.api = api;
    this.#network = network;
    this.#images = images;
  }

  /** Starts the cluster without installing etcd-guard. */
  static async start(images: Images): Promise<InstalledGuard> {
    const network = await startServiceNetwork();
    const api = await startKubeApiserver({ args: network.args });
    const cluster = new InstalledGuard(api, network, images);
    await api.startControllerManager(CONTROLLERS);
    cluster.#kubelet = await startKubelet({ api, nodeName: NODE, run: (pod) => cluster.#run(pod) });
    cluster.#bindPods();
    return cluster;
  }

  /** Waits until the Deployment runs as it was applied last. */
  async waitForRollout(): Promise<void> {
    const args = ['rollout', 'status', 'deployment/etcd-guard', '-n', 'etcd-guard'];
    const { exitCode, stdout, stderr } = await this.api.kubectl(...args, '--timeout=90s');
    if (exitCode !== 0) throw new Error(`${stdout}\n${stderr}`);
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    await this.#kubelet?.stop();
    await this.#network.close();
    await this.api.stop();
    for (const mount of this.#mounts) await mount.remove();
  }

  async #run({ metadata: { name }, spec }: KubeObject): Promise<RunningPod> {
    const [{ image, args }] = podSchema.parse(spec).containers;
    const program = this.#images[image.replace(/^.*:/, '')];
    if (program === undefined) throw new Error(`there is no image ${image}`);
    const kubeconfig = await this.api.writeKubeconfig({ user: GUARD_USER });
    const [reviews, metrics] = [await findFreePort(), await findFreePort()];
    const replica = await ManagedProcess.start(
      process.execPath,
      [
        program,
        ...(await this.#mountCertificate(args)).filter((arg) => !/^--(?:metrics-)?listen=/.test(arg)),
        `--kubeconfig=${kubeconfig}`,
        `--listen=127.0.0.1:${reviews}`,
        `--metrics-listen=127.0.0.1:${metrics}`,
      ],
      {
        name,
        env: { ...process.env, POD_NAME: name, POD_NAMESPACE: 'etcd-guard' },
        ready: async () => (await fetch(`http://127.0.0.1:${metrics}/readyz`)).ok,
        readyTimeoutMs: 60_000,
      },
    );
    const { endpoints } = this.#network;
    const address = `127.0.0.1:${reviews}`;
    endpoints.add(address);
    this.metricsAddresses.add(`127.0.0.1:${metrics}`);
    return {
      exit: replica.exit,
      stop: (graceMs) => {
        endpoints.delete(address);
        this.metricsAddresses.delete(`127.0.0.1:${metrics}`);
        return replica.stop(graceMs);
      },
    };
  }

  /** Writes the user's serving certificate to a directory if the arguments need it, and points them there. */
  async #mountCertificate(args: readonly string[]): Promise<readonly string[]> {
    if (!args.some((arg) => arg.includes(TLS_MOUNT))) return args;
    // As on a real node, the pod waits for the Secret.
    const secret = await until('the Secret exists', () => this.api.admin.get(SERVING_SECRET));
    const { data } = z.object({ data: z.record(z.string(), z.string()) }).parse(secret);
    const mount = await createTemporaryDirectory('serving-certificate');
    this.#mounts.push(mount);
    for (const [key, content] of Object.entries(data)) await writeFile(join(mount.path, key), content, 'base64');
    return args.map((arg) => arg.replace(TLS_MOUNT, mount.path));
  }

  /** Binds new pods to a node, as a scheduler would. */
  #bindPods(): void {
    const bind = ({ metadata: { name }, spec }: KubeObject): void => {
      if (spec?.['nodeName'] !== undefined) return;
      this.api.admin
        .requestText('POST', `${PODS}/${name}/binding`, {
          apiVersion: 'v1',
          kind: 'Binding',
          metadata: { name, namespace: 'etcd-guard' },
          target: { apiVersion: 'v1', kind: 'Node', name: NODE },
        })
        // The pod was already bound after an earlier watch event, or has been deleted.
        .catch(() => undefined);
    };
    const handlers = {
      synced: (pods: readonly KubeObject[]) => pods.forEach(bind),
      changed: bind,
      deleted: () => undefined,
    };
    void this.api.admin.watch(PODS, handlers, this.#ended.signal).catch(() => undefined);
  }
}
