import type { V1Pod, V1Scale } from '@kubernetes/client-node';
import { execa } from 'execa';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import { until } from '../harness/processes/until.ts';

/** For waits on the cluster. It is long enough for the kubelet's longest back-off. */
export const PATIENT = { timeoutMs: 420_000, intervalMs: 500 };

const GUARD_SCALE = '/apis/apps/v1/namespaces/etcd-guard/deployments/etcd-guard/scale';
export const [KUBECTL = '', ...KUBECTL_ARGUMENTS] = (process.env['KUBECTL'] ?? 'kubectl').trim().split(/\s+/);

/** Kubernetes, through one `kubectl proxy`: a process for each request would starve the members. */
export class Cluster {
  readonly #url: string;
  #guardReplicas: Promise<number> | undefined;

  private constructor(url: string) {
    this.#url = url;
  }

  /** The proxy ends with this process. It is detached, so that it still serves the cleanup after Ctrl-C. */
  static async connect(): Promise<Cluster> {
    const proxy = execa(KUBECTL, [...KUBECTL_ARGUMENTS, 'proxy', '--port=0'], { detached: true, reject: false });
    process.once('exit', () => proxy.kill());
    for await (const line of createInterface(proxy.stdout)) {
      const address = /127\.0\.0\.1:\d+/.exec(line);
      if (address !== null) return new Cluster(`http://${address[0]}`);
    }
    throw new Error((await proxy).message);
  }

  async request<T>(method: string, path: string, body?: object, type = 'json'): Promise<T> {
    const response = await fetch(this.#url + path, {
      method,
      headers: { 'content-type': `application/${type}` },
      signal: AbortSignal.timeout(20_000),
      ...(body && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return JSON.parse(text);
  }

  async patch(path: string, body: object): Promise<void> {
    await this.request('PATCH', path, body, 'merge-patch+json');
  }

  /** Retries, since another run may have stopped etcd-guard. */
  async apply(path: string, body: object): Promise<void> {
    const url = `${path}?fieldManager=gitops&force=true`;
    await until(`${path} is applied`, () => this.request('PATCH', url, body, 'apply-patch+yaml'), PATIENT);
  }

  async exec(namespace: string, pod: string, command: readonly string[]): Promise<string> {
    return (await execa(KUBECTL, [...KUBECTL_ARGUMENTS, 'exec', '-n', namespace, pod, '--', ...command])).stdout;
  }

  /** Returns the pods of a namespace by name, and keeps them up to date. */
  watchPods(namespace: string): ReadonlyMap<string | undefined, V1Pod> {
    const pods = new Map<string | undefined, V1Pod>();
    let version = '0';
    const record = (line: string): void => {
      const { type, object }: { type: string; object: V1Pod } = JSON.parse(line);
      version = object.metadata?.resourceVersion ?? '0';
      // After an error, the next watch begins with all pods.
      if (type === 'ERROR') pods.clear();
      else if (type === 'DELETED') pods.delete(object.metadata?.name);
      else pods.set(object.metadata?.name, object);
    };
    const watch = (): unknown =>
      get(`${this.#url}/api/v1/namespaces/${namespace}/pods?watch=true&resourceVersion=${version}`, (response) => {
        createInterface(response).on('line', record).on('close', watch);
      });
    watch();
    return pods;
  }

  async stopGuard(): Promise<void> {
    this.#guardReplicas ??= this.request<V1Scale>('GET', GUARD_SCALE).then(({ spec }) => spec?.replicas ?? 0);
    await this.#guardReplicas;
    await this.patch(GUARD_SCALE, { spec: { replicas: 0 } });
    // Otherwise the replicas would go on answering during their shutdown delay.
    const replicas = '/api/v1/namespaces/etcd-guard/pods?labelSelector=app.kubernetes.io/name=etcd-guard';
    await this.request('DELETE', replicas, { gracePeriodSeconds: 0 });
  }

  /** Does nothing unless `stopGuard` was called. */
  async startGuard(): Promise<void> {
    if (this.#guardReplicas) await this.patch(GUARD_SCALE, { spec: { replicas: await this.#guardReplicas } });
  }
}
