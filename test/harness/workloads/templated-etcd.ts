import { join } from 'node:path';
import { z } from 'zod';
import { bindClaim } from '../kubernetes/claims.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../kubernetes/kube-client.ts';
import { ImagePullError, startKubelet, type KubeletOptions } from '../kubernetes/kubelet.ts';
import { createCommandRunner, type PodProcessesOptions } from '../kubernetes/pod-processes.ts';
import { CertificateAuthority } from '../network/certificates.ts';
import type { ManagedProcess } from '../processes/managed-process.ts';
import { createTemporaryDirectory } from '../processes/reaper.ts';

export const IMAGE = 'etcd:test';
/** The kubelet can't pull this image. */
export const MISSING_IMAGE = 'etcd:missing';

const LABELS = { app: 'etcd' };
const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const TLS_FLAGS = '--client-cert-auth --trusted-ca-file=/pki/ca.crt --cert-file=/pki/tls.crt --key-file=/pki/tls.key';
const images = z.object({ containers: z.tuple([z.object({ image: z.string() })]) });

type GetAddress = PodProcessesOptions['getAddress'];

export interface Template {
  readonly replicas: number;
  /** By default, `claims`. */
  readonly volumes?: 'claims' | 'emptyDirs';
  readonly podManagementPolicy?: 'Parallel' | 'OrderedReady';
  readonly updateStrategy?: 'RollingUpdate' | 'OnDelete';
  readonly initialClusterState?: 'new' | 'existing';
  /** More labels of the pods. */
  readonly podLabels?: Readonly<Record<string, string>>;
  readonly image?: string;
  /** The directory with the etcd to run. By default, etcd comes from the PATH. */
  readonly binaries?: string;
  readonly hasInitContainer?: true;
  readonly hasClientTls?: true;
}

/**
 * A StatefulSet `etcd` whose pod template alone configures its members. It has a namespace and a node of its own, both
 * with the same name. As in a simple chart, `--initial-cluster` follows the number of replicas, and nothing runs
 * `member add`. Needs the StatefulSet controller.
 */
export class TemplatedEtcd {
  readonly namespace: string;
  /** The last process of each pod. */
  readonly processes = new Map<string, ManagedProcess>();
  /** A pod of this name is started only once the promise has resolved, as if its image were being pulled. */
  readonly delays = new Map<string, Promise<unknown>>();
  readonly #api: KubeApiserver;
  readonly #getAddress: GetAddress;
  readonly #cleanups: (() => Promise<unknown>)[] = [];

  private constructor(api: KubeApiserver, namespace: string, getAddress: GetAddress) {
    this.#api = api;
    this.#getAddress = getAddress;
    this.namespace = namespace;
  }

  /** Creates the namespace, the Service, the Secret for TLS and the node. `apply` then creates the StatefulSet. */
  static async prepare(api: KubeApiserver, namespace: string, getAddress: GetAddress): Promise<TemplatedEtcd> {
    const etcd = new TemplatedEtcd(api, namespace, getAddress);
    await etcd.#createObjects();
    const directory = await createTemporaryDirectory('claims');
    const run = etcd.#createRunner(directory.path);
    const kubelet = await startKubelet({ api, nodeName: namespace, run });
    etcd.#cleanups.push(
      () => kubelet.stop(),
      () => directory.remove(),
    );
    return etcd;
  }

  /** Creates or changes the StatefulSet. Rejects if that is denied. */
  async apply(template: Template): Promise<void> {
    const { replicas, volumes, podManagementPolicy = 'Parallel', updateStrategy = 'RollingUpdate' } = template;
    await this.#api.apply({
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { name: 'etcd', namespace: this.namespace },
      spec: {
        replicas,
        serviceName: 'etcd',
        podManagementPolicy,
        updateStrategy: { type: updateStrategy },
        selector: { matchLabels: LABELS },
        template: {
          metadata: { labels: { ...LABELS, ...template.podLabels } },
          spec: { nodeName: this.namespace, ...buildPodSpec(template) },
        },
        ...(volumes !== 'emptyDirs' && { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: CLAIM_SPEC }] }),
      },
    });
  }

  getHost(pod: string): string {
    return this.#getAddress(this.namespace, pod);
  }

  async stop(): Promise<void> {
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
  }

  async #createObjects(): Promise<void> {
    const { admin } = this.#api;
    const core = `/api/v1/namespaces/${this.namespace}`;
    await admin.create('/api/v1/namespaces', { metadata: { name: this.namespace } });
    await admin.create(`${core}/services`, { metadata: { name: 'etcd' }, spec: { clusterIP: 'None' } });
    const authority = await CertificateAuthority.create();
    const names = listPodNames(3).flatMap((pod) => [`${pod}.etcd`, this.getHost(pod)]);
    const { cert, key } = await authority.issue({ commonName: 'etcd', names });
    const stringData = { 'ca.crt': authority.cert, 'tls.crt': cert, 'tls.key': key };
    await admin.create(`${core}/secrets`, { metadata: { name: 'tls' }, stringData });
  }

  #createRunner(claimsDirectory: string): KubeletOptions['run'] {
    const run = createCommandRunner(this.#api, { getAddress: this.#getAddress, claimsDirectory });
    return async (pod: KubeObject) => {
      await this.delays.get(pod.metadata.name);
      if (images.parse(pod.spec).containers[0].image === MISSING_IMAGE) throw new ImagePullError();
      const claims = await this.#api.admin.list(`/api/v1/namespaces/${this.namespace}/persistentvolumeclaims`);
      for (const claim of claims) await bindClaim(this.#api, claim);
      const running = await run(pod);
      this.processes.set(pod.metadata.name, running.process);
      return running;
    };
  }
}

function buildPodSpec(template: Template) {
  const { replicas, volumes, image = IMAGE, initialClusterState = 'new', hasClientTls, hasInitContainer } = template;
  const scheme = hasClientTls ? 'https' : 'http';
  const peers = listPodNames(replicas).map((pod) => `${pod}=http://${pod}.etcd:2380`);
  const data = { name: 'data', mountPath: '/data' };
  const container = {
    name: 'etcd',
    image,
    command: [join(template.binaries ?? '', 'etcd')],
    args: [
      '--name=$(POD_NAME)',
      '--data-dir=/data/etcd',
      `--listen-client-urls=${scheme}://0.0.0.0:2379`,
      `--advertise-client-urls=${scheme}://$(POD_NAME).etcd:2379`,
      '--listen-peer-urls=http://0.0.0.0:2380',
      '--initial-advertise-peer-urls=http://$(POD_NAME).etcd:2380',
      `--initial-cluster=${peers.join(',')}`,
      `--initial-cluster-state=${initialClusterState}`,
      ...(hasClientTls ? TLS_FLAGS.split(' ') : []),
    ],
    env: [{ name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    volumeMounts: [data, ...(hasClientTls ? [{ name: 'tls', mountPath: '/pki' }] : [])],
  };
  return {
    ...(hasInitContainer && { initContainers: [{ name: 'restore', image: 'restore:test', volumeMounts: [data] }] }),
    containers: [container],
    volumes: [
      ...(volumes === 'emptyDirs' ? [{ name: 'data', emptyDir: {} }] : []),
      ...(hasClientTls ? [{ name: 'tls', secret: { secretName: 'tls' } }] : []),
    ],
  };
}

function listPodNames(replicas: number): readonly string[] {
  return Array.from({ length: replicas }, (_, ordinal) => `etcd-${ordinal}`);
}
