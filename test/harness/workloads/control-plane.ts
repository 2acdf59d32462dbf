import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { z } from 'zod';
import { DEPLOY } from '../../deploy/manifests.ts';
import { startEtcdCluster, type CommandResult, type EtcdCluster, type EtcdMember } from '../etcd/etcd-cluster.ts';
import { waitUntilReady } from './etcd-pods.ts';
import { GuardedCluster, uncordon } from '../installations/guarded-cluster.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type Kubelet } from '../kubernetes/kubelet.ts';
import { findFreePort } from '../network/loopback.ts';
import { until } from '../processes/until.ts';

const NAMESPACE = 'etcd-control-plane';
const KUBE_SYSTEM = '/api/v1/namespaces/kube-system/pods';
const PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;
const GUARD = `/apis/etcd-guard.io/v1alpha1/namespaces/${NAMESPACE}/etcdguards/etcd`;
const CONTROL_PLANE = 'node-role.kubernetes.io/control-plane';
const SCHEDULE_MS = 250;

const specSchema = z.looseObject({
  nodeName: z.string().optional(),
  unschedulable: z.boolean().optional(),
});

/**
 * A control plane whose etcd members are processes, one on each node. That etcd is the API server's store, and is
 * protected with the manifests that `init` prints. By default, the members listen on other addresses than their nodes.
 */
export class ControlPlane {
  readonly etcd: EtcdCluster;
  readonly cluster: GuardedCluster;
  /** The fewest members that ran at any moment since the start. */
  fewest: number;
  /** The stdout and stderr of `init`. */
  proposal = { stdout: '', stderr: '' };
  readonly #kubelets: readonly Kubelet[];
  readonly #stopped = new AbortController();
  readonly #scheduling: Promise<void>;

  private constructor(etcd: EtcdCluster, cluster: GuardedCluster, kubelets: readonly Kubelet[]) {
    this.etcd = etcd;
    this.cluster = cluster;
    this.fewest = etcd.members.length;
    this.#kubelets = kubelets;
    this.#scheduling = this.#schedule();
  }

  static async start(program: string, firstHost: number): Promise<ControlPlane> {
    const plane = await ControlPlane.startUnprotected(program, firstHost);
    await plane.#protect(program);
    return plane;
  }

  /** Starts it without stand-ins. With `likeKubeadm`, the members listen on port 2379 of their nodes' addresses. */
  static async startUnprotected(
    program: string,
    firstHost: number,
    { likeKubeadm = false } = {},
  ): Promise<ControlPlane> {
    const hosts = [0, 1, 2].map((at) => `127.0.0.${firstHost + at}`);
    const etcd = await startEtcdCluster({
      names: hosts.map((_, at) => `cp-${at + 1}`),
      hosts,
      clientPort: likeKubeadm ? 2379 : await findFreePort(hosts[0]),
      clientCertAuth: true,
    });
    const { certFile, keyFile } = await getCertificateFiles(etcd);
    const cluster = await GuardedCluster.start(program, {
      store: etcd,
      args: [`--control-plane-ca=${certFile}`, `--control-plane-cert=${certFile}`, `--control-plane-key=${keyFile}`],
    });
    const { api } = cluster;
    await api.startControllerManager(['deployment', 'replicaset', 'disruption', 'namespace']);
    const kubelets = await Promise.all(
      etcd.members.map(({ name: nodeName }, at) => {
        const podIP = `127.0.${likeKubeadm ? 0 : 1}.${firstHost + at}`;
        return startKubelet({ api, nodeName, run: async () => ({ podIP, stop: async () => {} }) });
      }),
    );
    for (const { name } of etcd.members) {
      await api.admin.patch(`/api/v1/nodes/${name}`, {
        metadata: { labels: { [CONTROL_PLANE]: '' } },
      });
    }
    await api.kubectl('apply', '--validate=false', '-f', join(DEPLOY, 'webhook/40-deployment.yaml'));
    await api.apply(...etcd.members.map(buildStaticPod));
    await waitUntilReady(api, ...etcd.members.map(({ name }) => `${KUBE_SYSTEM}/etcd-${name}`));
    return new ControlPlane(etcd, cluster, kubelets);
  }

  /** kubectl drain, which waits for as long as the guard refuses. */
  drain(node: string): Promise<CommandResult> {
    return this.cluster.api.kubectl('drain', node, '--ignore-daemonsets', '--timeout=150s');
  }

  /** Evicts the node's stand-in pod and returns the answer. */
  async tryEvictionFrom(node: string): Promise<string> {
    const { api } = this.cluster;
    const name = (await this.listStandIns()).find((pod) => getNode(pod) === node)?.metadata.name;
    const eviction = {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name },
    };
    return api.admin.requestText('POST', `${PODS}/${name}/eviction`, eviction).catch(String);
  }

  /** Simulates a reboot of the node by stopping and restarting its member. */
  async reboot(node: string): Promise<void> {
    await this.etcd.stopMember(node);
    this.#count();
    await delay(1_000);
    await this.etcd.restartMember(node);
    await uncordon(this.cluster.api, node);
  }

  /** Waits until each member has a running stand-in pod. */
  async waitUntilWhole(): Promise<void> {
    await until('a stand-in on each node', async () => {
      const pods = await this.listStandIns();
      return pods.filter((pod) => getNode(pod) !== undefined).length === this.etcd.members.length;
    });
    const pods = await this.listStandIns();
    await waitUntilReady(this.cluster.api, ...pods.map(({ metadata }) => `${PODS}/${metadata.name}`));
  }

  /** Waits until the EtcdGuard's status names the current leader's stand-in, and returns that leader's node. */
  waitForRecordedLeader(): Promise<string> {
    const findNode = async () => {
      const { name } = await this.etcd.waitForLeader();
      const { status } = await this.cluster.api.admin.get(GUARD);
      const pods = await this.listStandIns();
      return pods.some((pod) => getNode(pod) === name && pod.metadata.name === status?.['leader']) && name;
    };
    return until('the status names the leader', findNode, { timeoutMs: 60_000 });
  }

  listStandIns(): Promise<readonly KubeObject[]> {
    return this.cluster.api.admin.list(PODS);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#scheduling;
    await Promise.all(this.#kubelets.map((kubelet) => kubelet.stop()));
    await this.cluster.stop();
    await this.etcd.stop();
  }

  #count(): void {
    const running = this.etcd.members.filter(({ process }) => process.running).length;
    this.fewest = Math.min(this.fewest, running);
  }

  async #protect(program: string): Promise<void> {
    const { api } = this.cluster;
    const line = [program, 'init', '-n', 'kube-system', '--kubeconfig', api.kubeconfig];
    this.proposal = await execa(process.execPath, line);
    // The guard runs outside of the cluster here.
    const objects = this.proposal.stdout.split(/^---$/m).filter((text) => text.includes(NAMESPACE));
    const applied = await api.kubectlWith(objects.join('---\n'), 'apply', '-f', '-');
    if (applied.exitCode !== 0) throw new Error(applied.stderr);
    await this.waitUntilWhole();
    await until('the guard knows all members', async () => {
      const { status } = await api.admin.get(GUARD);
      return status?.['health'] === '3/3';
    });
  }

  /** Stands in for the scheduler: one pod on each node, and none on a cordoned one. */
  async #schedule(): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      // The API server may be without its store for a moment.
      await this.#bindNext().catch(() => undefined);
      await delay(SCHEDULE_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #bindNext(): Promise<void> {
    const { admin } = this.cluster.api;
    const [pods, nodes] = await Promise.all([this.listStandIns(), admin.list('/api/v1/nodes')]);
    const taken = new Set(pods.map(getNode));
    const free = nodes.find(
      ({ metadata, spec }) =>
        metadata.labels?.[CONTROL_PLANE] !== undefined &&
        !taken.has(metadata.name) &&
        specSchema.parse(spec ?? {}).unschedulable !== true,
    );
    const pending = pods.find((pod) => getNode(pod) === undefined && pod.metadata.deletionTimestamp === undefined);
    if (free === undefined || pending === undefined) return;
    const { name } = pending.metadata;
    await admin.requestText('POST', `${PODS}/${name}/binding`, {
      apiVersion: 'v1',
      kind: 'Binding',
      metadata: { name, namespace: NAMESPACE },
      target: { apiVersion: 'v1', kind: 'Node', name: free.metadata.name },
    });
  }
}

function getNode({ spec }: KubeObject): string | undefined {
  return specSchema.parse(spec ?? {}).nodeName;
}

/** Returns certificate files like those of k3s and RKE2, which append the CA to the client certificate. */
async function getCertificateFiles({ certificates }: EtcdCluster) {
  if (certificates === undefined) throw new Error('its clients need certificates');
  const { caFile, certFile: own, keyFile } = certificates;
  const certFile = join(dirname(own), 'client-with-ca.crt');
  const both = await Promise.all([own, caFile].map((file) => readFile(file, 'utf8')));
  await writeFile(certFile, both.map((text) => `${text.trim()}\n`).join(''));
  return { certFile, keyFile };
}

/** Builds the mirror pod that the kubelet creates for kubeadm's manifest. */
function buildStaticPod({ name, clientUrl, peerUrl }: EtcdMember): object {
  const command = [
    'etcd',
    `--listen-client-urls=https://127.0.0.1:2379,${clientUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    '--cert-file=/etc/kubernetes/pki/etcd/server.crt',
  ];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: `etcd-${name}`,
      namespace: 'kube-system',
      labels: { component: 'etcd' },
      annotations: {
        'kubernetes.io/config.mirror': 'x',
        'kubeadm.kubernetes.io/etcd.advertise-client-urls': clientUrl,
      },
    },
    spec: { nodeName: name, containers: [{ name: 'etcd', image: 'etcd:test', command }] },
  };
}
