import type { V1Container, V1ContainerStatus, V1Pod, V1PodSpec, V1StatefulSet } from '@kubernetes/client-node';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';
import { until } from '../harness/processes/until.ts';
import { PATIENT, type Cluster } from './cluster.ts';
import type { Contents } from './promises.ts';

export const MEMBERS = ['etcd-0', 'etcd-1', 'etcd-2'];
export const BUSYBOX_IMAGE = process.env['BUSYBOX_IMAGE'] ?? 'busybox:1.37-musl';

interface Answer {
  readonly header: { readonly cluster_id: string; readonly member_id: string };
  readonly leader?: string;
  readonly kvs?: readonly { readonly key: string; readonly value?: string }[];
  readonly dbSize?: string;
}

/** How an etcd differs from deploy/etcd. */
export interface Variant {
  readonly env?: Readonly<Record<string, string>>;
  readonly memoryLimit?: string;
  readonly pod?: Partial<V1PodSpec>;
  readonly probes?: Pick<V1Container, 'livenessProbe' | 'startupProbe'>;
}

export const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (text = ''): string => Buffer.from(text, 'base64').toString();
const readManifest = (name: string): string =>
  readFileSync(new URL(`../../deploy/etcd/${name}`, import.meta.url), 'utf8').replaceAll('  namespace: etcd\n', '');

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
export class Etcd {
  readonly cluster: Cluster;
  readonly namespace: string;
  readonly path: string;
  readonly statefulSetPath: string;
  readonly pods: ReadonlyMap<string | undefined, V1Pod>;
  readonly #guardsPath: string;
  #variant: Variant = {};

  constructor(cluster: Cluster, name: string) {
    this.cluster = cluster;
    this.namespace = `judge-${name}-${randomBytes(2).toString('hex')}`;
    this.path = `/api/v1/namespaces/${this.namespace}`;
    this.statefulSetPath = `/apis/apps/v1/namespaces/${this.namespace}/statefulsets/etcd`;
    this.#guardsPath = `/apis/etcd-guard.io/v1alpha1/namespaces/${this.namespace}/etcdguards`;
    this.pods = cluster.watchPods(this.namespace);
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
    await until('the rollout ends', () => this.#isRolledOut(), PATIENT);
    await this.readAll();
    await until('an EtcdGuard is created', async () => (await this.#listGuards()).length > 0, PATIENT);
  }

  async applyStatefulSet(): Promise<void> {
    await this.cluster.apply(this.statefulSetPath, buildStatefulSet(this.#variant));
  }

  async remove(): Promise<void> {
    const attempt = async (): Promise<unknown> => {
      for (const name of await this.#listGuards()) {
        await this.cluster.patch(`${this.#guardsPath}/${name}`, { spec: { policy: { deletionProtection: false } } });
      }
      return this.cluster.request('DELETE', this.path);
    };
    await until(`${this.namespace} is deleted`, attempt, PATIENT);
  }

  /** Calls etcd's JSON gateway. */
  ask(member: string, method: string, body: object): Promise<Answer> {
    return this.cluster.request('POST', `${this.path}/pods/${member}:2379/proxy/v3/${method}`, body);
  }

  /** Waits until each member answers a linearizable read, and returns the keys that begin with a small letter. */
  readAll(): Promise<Contents[]> {
    const read = async (member: string): Promise<Contents> => {
      const { header, kvs = [] } = await this.ask(member, 'kv/range', { key: encode('a'), range_end: encode('{') });
      const values = new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]));
      return { member, clusterId: header.cluster_id, values };
    };
    return Promise.all(MEMBERS.map((member) => until(`${member} serves`, () => read(member), PATIENT)));
  }

  isRunning(member: string): boolean {
    return this.#getStatus(member)?.state?.running !== undefined;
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

  async #listGuards(): Promise<string[]> {
    const { items } = await this.cluster.request<{ items: { metadata: { name: string } }[] }>('GET', this.#guardsPath);
    return items.map(({ metadata }) => metadata.name);
  }
}
