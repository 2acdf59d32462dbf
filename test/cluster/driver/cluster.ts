import type { V1Pod } from '@kubernetes/client-node';
import { execa } from 'execa';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import type { Pods } from './pods.ts';
import { defer, getScope } from './scope.ts';
import { waitUntil } from './wait.ts';

/** Kubernetes, through one `kubectl proxy`: a process for each request would starve the members. */
export class Cluster {
  readonly #url: string;

  private constructor(url: string) {
    this.#url = url;
  }

  /** The proxy ends with this process. It is detached, so that it still serves the cleanup after Ctrl-C. */
  static async connect(): Promise<Cluster> {
    const proxy = execa('kubectl', ['proxy', '--port=0'], { detached: true, reject: false });
    process.once('exit', () => proxy.kill());
    for await (const line of createInterface(proxy.stdout)) {
      const address = /127\.0\.0\.1:\d+/.exec(line);
      if (address !== null) return new Cluster(`http://${address[0]}`);
    }
    throw new Error((await proxy).message);
  }

  async request<T>(method: string, path: string, body?: object, headers: Record<string, string> = {}): Promise<T> {
    getScope().signal.throwIfAborted();
    const response = await fetch(this.#url + path, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      signal: AbortSignal.timeout(20_000),
      ...(body && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) throw new ApiError(`${method} ${path}`, response.status, text);
    return JSON.parse(text);
  }

  /** Returns undefined if there is no such object, or no such kind. */
  async find<T>(path: string): Promise<T | undefined> {
    try {
      return await this.request<T>('GET', path);
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return undefined;
      throw error;
    }
  }

  async list<T>(path: string): Promise<T[]> {
    return (await this.find<{ items: T[] }>(path))?.items ?? [];
  }

  async patch(path: string, body: object): Promise<void> {
    await this.request('PATCH', path, body, { 'content-type': 'application/merge-patch+json' });
  }

  /** Retries, since another scenario may have stopped etcd-guard. */
  async apply(path: string, body: object): Promise<void> {
    const url = `${path}?fieldManager=gitops&force=true`;
    await waitUntil(`${path} is applied`, () =>
      this.request('PATCH', url, body, { 'content-type': 'application/apply-patch+yaml' }),
    );
  }

  /** Returns the pods of a namespace by name, and keeps them up to date until the scope is cleaned up. */
  watchPods(namespace: string, labelSelector = ''): Pods {
    const pods = new Map<string | undefined, V1Pod>();
    const ended = new AbortController();
    const { signal } = ended;
    let version = '0';
    const record = (line: string): void => {
      const { type, object } = parseEvent(line);
      version = object.metadata?.resourceVersion ?? '0';
      // After an error, the next watch begins with all pods.
      if (type === 'ERROR') pods.clear();
      else if (type === 'DELETED') pods.delete(object.metadata?.name);
      else pods.set(object.metadata?.name, object);
    };
    const watch = (): void => {
      if (signal.aborted) return;
      const query = new URLSearchParams({ watch: 'true', resourceVersion: version, labelSelector });
      const url = `${this.#url}/api/v1/namespaces/${namespace}/pods?${query.toString()}`;
      get(url, { signal }, (response) => {
        if (response.statusCode === 200) createInterface(response).on('line', record).on('error', ignore);
        else response.resume();
      })
        .on('error', ignore)
        .on('close', () => setTimeout(watch, 100));
    };
    watch();
    defer(() => ended.abort());
    return pods;
  }
}

export class ApiError extends Error {
  readonly status: number;

  constructor(request: string, status: number, body: string) {
    super(`${request}: ${status} ${body}`);
    this.status = status;
  }
}

function parseEvent(line: string): { readonly type: string; readonly object: V1Pod } {
  try {
    return JSON.parse(line);
  } catch {
    // The connection broke within a line.
    return { type: 'ERROR', object: {} };
  }
}

/** A watch that breaks is started again when it closes. */
function ignore(): void {}
