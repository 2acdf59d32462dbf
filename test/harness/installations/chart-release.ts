import { join } from 'node:path';
import { z } from 'zod';
import { etcdEnvironment } from '../etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type RunningPod } from '../kubernetes/kubelet.ts';
import { findFreePort } from '../network/loopback.ts';
import { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory } from '../processes/reaper.ts';
import { requireBinary } from '../programs/require-binary.ts';
import { findSteadyFlags } from '../etcd/steady-etcd.ts';

const MAX_REPLICAS = 5;
const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const podSpec = z.object({
  containers: z.tuple([
    z.object({ args: z.array(z.string()), env: z.array(z.object({ value: z.string() })).default([]) }),
  ]),
});

export interface ChartValues {
  readonly replicas: number;
  /** More labels of the pods. */
  readonly podLabels?: Readonly<Record<string, string>>;
  /** The directory with the etcd to run, in place of an image. By default, etcd comes from the PATH. */
  readonly binaries?: string;
}

/**
 * A release `etcd` of a simple chart, in a namespace and on a node of its own. `--initial-cluster` follows the number
 * of replicas, and nothing runs `member add`. The real StatefulSet controller creates the pods.
 */
export class ChartRelease {
  readonly namespace: string;
  /** The last process of each pod. */
  readonly processes = new Map<string, ManagedProcess>();
  /** A pod of this name is started only once the promise has resolved, as if its image were being pulled. */
  readonly delays = new Map<string, Promise<unknown>>();
  readonly #api: KubeApiserver;
  readonly #ports: { readonly client: number; readonly peer: number };
  readonly #cleanups: (() => Promise<unknown>)[] = [];

  private constructor(api: KubeApiserver, namespace: string, ports: { client: number; peer: number }) {
    this.#api = api;
    this.namespace = namespace;
    this.#ports = ports;
  }

  /** Creates the namespace, the Service, the node and bound claims. `apply` then installs the release. */
  static async prepare(api: KubeApiserver, namespace: string): Promise<ChartRelease> {
    const host = getHost('etcd-0');
    const ports = { client: await findFreePort(host), peer: await findFreePort(host) };
    const release = new ChartRelease(api, namespace, ports);
    await release.#createObjects();
    const directory = await createTemporaryDirectory('chart-release');
    const kubelet = await startKubelet({ api, nodeName: namespace, run: (pod) => release.#run(pod, directory.path) });
    release.#cleanups.push(
      () => kubelet.stop(),
      () => directory.remove(),
    );
    return release;
  }

  /** Installs, upgrades or rolls back the release. Rejects if that is denied. */
  async apply({ replicas, podLabels = {}, binaries }: ChartValues): Promise<void> {
    const peers = listPodNames(replicas).map((pod) => `${pod}=${this.#getPeerUrl(pod)}`);
    const container = {
      name: 'etcd',
      image: 'etcd:test',
      command: ['etcd'],
      args: [
        `--listen-client-urls=http://0.0.0.0:${this.#ports.client}`,
        '--data-dir=/data',
        `--initial-cluster=${peers.join(',')}`,
      ],
      env: binaries === undefined ? [] : [{ name: 'BINARIES', value: binaries }],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    };
    await this.#api.apply({
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { name: 'etcd', namespace: this.namespace },
      spec: {
        replicas,
        serviceName: 'etcd',
        podManagementPolicy: 'Parallel',
        selector: { matchLabels: { app: 'etcd' } },
        template: {
          metadata: { labels: { app: 'etcd', ...podLabels } },
          spec: { nodeName: this.namespace, containers: [container] },
        },
        volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: CLAIM_SPEC }],
      },
    });
  }

  getClientUrl(pod: string): string {
    return `http://${getHost(pod)}:${this.#ports.client}`;
  }

  async stop(): Promise<void> {
    for (const cleanup of this.#cleanups) await cleanup();
  }

  #getPeerUrl(pod: string): string {
    return `http://${getHost(pod)}:${this.#ports.peer}`;
  }

  async #createObjects(): Promise<void> {
    const { admin } = this.#api;
    const core = `/api/v1/namespaces/${this.namespace}`;
    await admin.create('/api/v1/namespaces', { metadata: { name: this.namespace } });
    await admin.create(`${core}/services`, { metadata: { name: 'etcd' }, spec: { clusterIP: 'None' } });
    for (const pod of listPodNames(MAX_REPLICAS)) {
      const spec = { ...CLAIM_SPEC, volumeName: `${this.namespace}-${pod}` };
      await admin.create(`${core}/persistentvolumeclaims`, { metadata: { name: `data-${pod}` }, spec });
      await admin.patch(`${core}/persistentvolumeclaims/data-${pod}/status`, { status: { phase: 'Bound' } });
    }
  }

  /** Starts etcd with the pod's `--initial-cluster`. The chart has no probes, so the pod is Ready at once. */
  async #run({ metadata: { name }, spec }: KubeObject, directory: string): Promise<RunningPod> {
    await this.delays.get(name);
    const [{ args, env }] = podSpec.parse(spec).containers;
    const etcd = requireBinary('etcd', ...env.map(({ value }) => value));
    const [clientUrl, peerUrl] = [this.getClientUrl(name), this.#getPeerUrl(name)];
    const flags = [
      `--name=${name}`,
      `--data-dir=${join(directory, name)}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      ...args.filter((arg) => arg.startsWith('--initial-cluster=')),
      ...(await findSteadyFlags(etcd)),
    ];
    const process = await ManagedProcess.start(etcd, flags, { name: `etcd ${name}`, env: etcdEnvironment() });
    this.processes.set(name, process);
    return { podIP: getHost(name), exit: process.exit, stop: (graceMs) => process.stop(graceMs) };
  }
}

function listPodNames(replicas: number): readonly string[] {
  return Array.from({ length: replicas }, (_, ordinal) => `etcd-${ordinal}`);
}

function getHost(pod: string): string {
  return `127.0.0.${241 + Number(pod.replace('etcd-', ''))}`;
}
