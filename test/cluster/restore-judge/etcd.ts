import type { V1Container, V1ContainerStatus, V1PodSpec, V1StatefulSet } from '@kubernetes/client-node';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';
import type { Cluster } from '../driver/cluster.ts';
import { decode, encode, Etcd, MEMBERS } from '../driver/etcd.ts';
import { waitUntil } from '../driver/wait.ts';
import type { Contents } from './promises.ts';

export const BUSYBOX_IMAGE = process.env['BUSYBOX_IMAGE'] ?? 'busybox:1.37-musl';

/** How an etcd differs from deploy/etcd. */
export interface Variant {
  readonly env?: Readonly<Record<string, string>>;
  readonly memoryLimit?: string;
  readonly pod?: Partial<V1PodSpec>;
  readonly probes?: Pick<V1Container, 'livenessProbe' | 'startupProbe'>;
}

const readManifest = (name: string): string =>
  readFileSync(new URL(`../../../deploy/etcd/${name}`, import.meta.url), 'utf8').replaceAll('  namespace: etcd\n', '');

function chooseImage(): Partial<V1Container> {
  const image = process.env['ETCD_IMAGE'];
  if (image) return { image, imagePullPolicy: 'Never' };
  const [{ name, newTag }] = parse(readManifest('kustomization.yaml')).images;
  return { image: `${name}:${newTag}` };
}

function buildStatefulSet({ env = {}, memoryLimit = '2Gi', pod, probes }: Variant): V1StatefulSet {
  const set = parseAllDocuments(readManifest('30-statefulset.yaml'))[0]?.toJS();
  const { spec } = set.spec.template;
  const [container] = spec.containers;
  // Process 1 can't be killed from within its pod.
  Object.assign(spec, { shareProcessNamespace: true }, pod);
  Object.assign(container, chooseImage(), probes);
  container.env.push(...Object.entries(env).map(([name, value]) => ({ name, value })));
  container.resources = { requests: { cpu: '20m', memory: '64Mi' }, limits: { memory: memoryLimit } };
  return set;
}

/** The StatefulSet of deploy/etcd in a namespace of its own, as its clients and its owner see it. */
export class JudgedEtcd extends Etcd {
  #variant: Variant = {};

  constructor(cluster: Cluster, name: string) {
    super(cluster, `judge-${name}-${randomBytes(2).toString('hex')}`);
  }

  async createNamespace(): Promise<void> {
    const metadata = { name: this.namespace, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } };
    await this.cluster.request('POST', '/api/v1/namespaces', { metadata });
  }

  /** Installs or changes it, and waits until it serves and auto-protect has found it. */
  async install(variant: Variant): Promise<void> {
    this.#variant = variant;
    const [service] = parseAllDocuments(readManifest('20-services.yaml'));
    await this.cluster.apply(`${this.path}/services/etcd`, service?.toJS());
    await this.applyStatefulSet();
    await waitUntil('the rollout ends', () => this.#isRolledOut());
    await this.readAll();
    await waitUntil('an EtcdGuard is created', () => this.readGuard());
  }

  async applyStatefulSet(): Promise<void> {
    await this.cluster.apply(this.statefulSetPath, buildStatefulSet(this.#variant));
  }

  /** Waits until each member answers a linearizable read, and returns the keys that begin with a small letter. */
  readAll(): Promise<Contents[]> {
    const read = async (member: string): Promise<Contents> => {
      const { header, kvs = [] } = await this.ask(member, 'kv/range', { key: encode('a'), range_end: encode('{') });
      const values = new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]));
      return { member, clusterId: header.cluster_id, values };
    };
    return Promise.all(MEMBERS.map((member) => waitUntil(`${member} serves`, () => read(member))));
  }

  /** Returns a function that lists the members that run now, and have stopped or restarted by then. */
  trackRestarts(): () => string[] {
    const identify = (member: string): unknown => this.isRunning(member) && this.#getStatus(member)?.containerID;
    const before = MEMBERS.map(identify);
    return () => MEMBERS.filter((member, index) => before[index] && before[index] !== identify(member));
  }

  #getStatus(member: string): V1ContainerStatus | undefined {
    return this.pods.get(member)?.status?.containerStatuses?.[0];
  }

  async #isRolledOut(): Promise<boolean> {
    const { metadata, status } = await this.cluster.request<V1StatefulSet>('GET', this.statefulSetPath);
    const isUpdated = status?.observedGeneration === metadata?.generation && status?.updatedReplicas === MEMBERS.length;
    return isUpdated && MEMBERS.every((member) => this.isRunning(member));
  }
}
