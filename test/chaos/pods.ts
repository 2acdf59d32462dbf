import { setTimeout as delay } from 'node:timers/promises';
import { getClaimName, onClaims } from '../harness/kubernetes/claims.ts';
import { etcdPod } from '../harness/workloads/etcd-pods.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { KubeError, type KubeObject } from '../harness/kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type KubeletOptions } from '../harness/kubernetes/kubelet.ts';
import type { Claims } from './claims.ts';
import type { History } from './history.ts';
import type { Member } from './member.ts';

export const NAMESPACE = 'default';
const PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;
const CREATE_EVERY_MS = 250;

/** The pods, their kubelets, and a stand-in for the StatefulSet controller. */
export class Pods {
  readonly #api: KubeApiserver;
  readonly #history: History;
  readonly #claims: Claims;
  /** Members with a claim; the others keep their data on their nodes. */
  readonly #onClaims = new Set<string>();
  readonly #kubelets: Kubelet[] = [];
  /** Members that shall have a pod. */
  readonly #wanted = new Map<string, Member>();
  readonly #current = new Map<string, KubeObject>();
  readonly #over = new AbortController();
  readonly #work: Promise<void>[] = [];

  constructor(api: KubeApiserver, history: History, claims: Claims) {
    this.#api = api;
    this.#history = history;
    this.#claims = claims;
  }

  begin(): void {
    this.#work.push(this.#watch(), this.#keep(), this.#claims.watch(this.#over.signal));
  }

  /** Gives the member a node and a pod. With `replace`, which makes it rejoin, its data is on a PVC. */
  async add(member: Member, replace?: () => Promise<void>): Promise<void> {
    const start: KubeletOptions['run'] = async ({ metadata: { uid = '' } }) => {
      await member.runFor(uid);
      return { podIP: member.place.host, stop: (graceMs) => member.stopFor(uid, graceMs) };
    };
    const { signal } = this.#over;
    const run = replace ? onClaims({ api: this.#api, replace, start, signal }) : start;
    if (replace) this.#onClaims.add(member.name);
    // Start pods one at a time, because a force-deleted pod may still be starting.
    let last: Promise<unknown> = Promise.resolve();
    const kubelet = await startKubelet({
      api: this.#api,
      nodeName: getNode(member.name),
      run: (pod) => {
        const running = last.then(() => run(pod));
        last = running.catch(() => undefined);
        return running;
      },
    });
    this.#kubelets.push(kubelet);
    this.#wanted.set(member.name, member);
  }

  /** Deletes the member's pod for good, retrying until that is allowed. */
  retire({ name }: Member): void {
    this.#wanted.delete(name);
    this.#work.push(this.#remove(name));
  }

  /** Returns the pod as the watch last reported it. */
  find(name: string): KubeObject | undefined {
    return this.#current.get(name);
  }

  isTerminating(name: string): boolean {
    return this.#current.get(name)?.metadata.deletionTimestamp !== undefined;
  }

  get names(): readonly string[] {
    return [...this.#current.keys()].sort();
  }

  getPath(name: string): string {
    return `${PODS}/${name}`;
  }

  /** Final DELETEs that were refused. */
  get refusals(): readonly string[] {
    return this.#kubelets.flatMap(({ refusals }) => refusals.map(({ pod, message }) => `${pod}: ${message}`));
  }

  /** Reports the container's status as the kubelet would when it stops or restarts within its pod. */
  async report(name: string, state: 'running' | 'terminated'): Promise<void> {
    const pod = this.#current.get(name);
    if (pod === undefined) return;
    const at = new Date().toISOString();
    const running = state === 'running';
    const detail = running
      ? { running: { startedAt: at } }
      : { terminated: { exitCode: 137, reason: 'Error', finishedAt: at } };
    const status = {
      phase: 'Running',
      conditions: [{ type: 'Ready', status: running ? 'True' : 'False', lastTransitionTime: at }],
      containerStatuses: [
        {
          name: 'etcd',
          image: 'etcd:test',
          imageID: '',
          ready: running,
          started: running,
          restartCount: 1,
          state: detail,
        },
      ],
    };
    const { uid } = pod.metadata;
    try {
      await this.#api.admin.patch(`${this.getPath(name)}/status`, { metadata: { uid }, status });
    } catch (error) {
      // The pod is gone, or a new pod has its name.
      if (!(error instanceof KubeError)) throw error;
    }
  }

  /** Reports whether a member's node is Ready, as its kubelet does when it shuts down and starts. */
  async reportNode(member: string, ready: 'True' | 'False'): Promise<void> {
    const condition = {
      type: 'Ready',
      status: ready,
      lastTransitionTime: new Date().toISOString(),
    };
    const path = `/api/v1/nodes/${getNode(member)}/status`;
    await this.#api.admin.merge(path, { status: { conditions: [condition] } });
  }

  async stop(): Promise<void> {
    this.#over.abort();
    await Promise.all(this.#work);
    await Promise.all(this.#kubelets.map((kubelet) => kubelet.stop()));
  }

  async #watch(): Promise<void> {
    const { signal } = this.#over;
    const handlers = {
      synced: (pods: readonly KubeObject[]): void => {
        const uids = new Set(pods.map(({ metadata }) => metadata.uid));
        for (const pod of this.#current.values()) if (!uids.has(pod.metadata.uid)) this.#onDeleted(pod);
        for (const pod of pods) this.#onChanged(pod);
      },
      changed: (pod: KubeObject): void => this.#onChanged(pod),
      deleted: (pod: KubeObject): void => this.#onDeleted(pod),
    };
    while (!signal.aborted) {
      try {
        await this.#api.admin.watch(PODS, handlers, signal);
      } catch {
        await delay(100, undefined, { signal }).catch(() => {});
      }
    }
  }

  #onChanged(pod: KubeObject): void {
    const { name, uid = '', deletionTimestamp } = pod.metadata;
    const before = this.#current.get(name);
    this.#current.set(name, pod);
    if (before?.metadata.uid !== uid) this.#record(name, uid, 'created');
    const known = before?.metadata.uid === uid ? before.metadata.deletionTimestamp : undefined;
    if (deletionTimestamp !== undefined && known === undefined) {
      this.#record(name, uid, 'terminating');
    }
  }

  #onDeleted({ metadata: { name, uid = '' } }: KubeObject): void {
    if (this.#current.get(name)?.metadata.uid !== uid) return;
    this.#current.delete(name);
    this.#record(name, uid, 'gone');
  }

  #record(name: string, uid: string, state: 'created' | 'terminating' | 'gone'): void {
    this.#history.add({ kind: 'pod', name, uid, state });
  }

  async #keep(): Promise<void> {
    const { signal } = this.#over;
    while (!signal.aborted) {
      for (const member of this.#wanted.values()) {
        const isKept = !this.#onClaims.has(member.name) || (await this.#claims.has(member.name));
        if (isKept && !this.#current.has(member.name)) await this.#create(member);
      }
      await delay(CREATE_EVERY_MS, undefined, { signal }).catch(() => {});
    }
  }

  async #remove(name: string): Promise<void> {
    const { signal } = this.#over;
    while (!signal.aborted && this.#current.has(name)) {
      try {
        if (!this.isTerminating(name)) await this.#api.admin.delete(this.getPath(name));
      } catch {
        // The request was denied, or the API server is unreachable.
      }
      await delay(CREATE_EVERY_MS, undefined, { signal }).catch(() => {});
    }
  }

  async #create(member: Member): Promise<void> {
    try {
      const pod = etcdPod(member, {
        nodeName: getNode(member.name),
        namespace: NAMESPACE,
        claimName: this.#onClaims.has(member.name) ? getClaimName(member.name) : undefined,
      });
      await this.#api.admin.create(PODS, pod);
    } catch {
      // The pod already exists, or the API server is unreachable. The next iteration tries again.
    }
  }
}

function getNode(member: string): string {
  return `node-of-${member}`;
}
