import { setTimeout as sleep } from 'node:timers/promises';
import { KubeError, type KubeClient, type KubeObject } from '../../test/harness/kubernetes/kube-client.ts';
import { until } from '../../test/harness/processes/until.ts';
import { CONTAINER, PODS, type Setting } from './manifests.ts';

const RETRY_MS = 500;
const WAIT = { timeoutMs: 90_000, intervalMs: 250 };
/** Of a webhook, and of a PodDisruptionBudget. */
const REFUSALS = new Set([403, 429]);

/** What an administrator does to the etcd in one namespace. */
export class Namespace {
  readonly name: string;
  readonly #admin: KubeClient;
  readonly #setting: Setting;
  readonly #core: string;

  constructor(admin: KubeClient, name: string, setting: Setting) {
    this.name = name;
    this.#admin = admin;
    this.#setting = setting;
    this.#core = `/api/v1/namespaces/${name}`;
  }

  /**
   * Deletes or evicts a pod, and resolves once it has been replaced. After a refusal it evicts the pod until that is
   * allowed, so that each setting gets the same job done.
   */
  async replace(pod: string, first: 'delete' | 'evict'): Promise<void> {
    const path = `${this.#core}/pods/${pod}`;
    const before = await this.getPod(pod);
    const evict = () => this.#admin.requestText('POST', `${path}/eviction`, { metadata: { name: pod } });
    const deadline = performance.now() + WAIT.timeoutMs;
    let request: Promise<unknown> = first === 'delete' ? this.#admin.delete(path) : evict();
    while (await isRefused(request)) {
      if (performance.now() > deadline) await request;
      await sleep(RETRY_MS);
      request = evict();
    }
    await this.waitUntilReplaced(before);
  }

  /** Returns false if the deletion is refused. */
  async tryToDelete(pod: string): Promise<boolean> {
    return !(await isRefused(this.#admin.delete(`${this.#core}/pods/${pod}`)));
  }

  getPod(pod: string): Promise<KubeObject> {
    return this.#admin.get(`${this.#core}/pods/${pod}`);
  }

  /** Resolves once another pod of that name runs. */
  async waitUntilReplaced({ metadata: { name, uid } }: KubeObject, timeoutMs = WAIT.timeoutMs): Promise<void> {
    const isReplaced = async (): Promise<boolean> => {
      const current = await this.getPod(name);
      return current.metadata.uid !== uid && current.status?.['phase'] === 'Running';
    };
    await until(`${name} is replaced`, isReplaced, { ...WAIT, timeoutMs });
  }

  /**
   * Creates running pods that are no etcd, and go at once when evicted. No kubelet sees them: it would run in this
   * process, and its requests for each pod would delay the writes.
   */
  async runOtherPods(names: readonly string[]): Promise<void> {
    const containers = [{ name: 'web', image: 'web' }];
    const spec = { nodeName: 'without-kubelet', terminationGracePeriodSeconds: 0, containers };
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    for (const name of names) {
      await this.#admin.requestText('POST', `${this.#core}/pods`, { metadata: { name }, spec });
      await this.#admin.merge(`${this.#core}/pods/${name}/status`, { status });
    }
  }

  /** Reports a member's fault as its kubelet would, and resolves once the controllers know of it. */
  async reportFault(pod: string, fault: 'not ready' | 'crashed'): Promise<void> {
    const crashed = { waiting: { reason: 'CrashLoopBackOff' } };
    await this.#report(pod, false, fault === 'crashed' ? crashed : { running: {} });
    await this.#waitForControllers(PODS.length - 1);
  }

  async reportReady(pod: string): Promise<void> {
    await this.#report(pod, true, { running: {} });
  }

  /** As `kubectl rollout restart` and `kubectl rollout status`. */
  async rollOut(): Promise<void> {
    const annotations = { 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() };
    const path = this.#getPath('apps/v1', 'statefulsets');
    const before = await this.#admin.patch(path, {
      spec: { template: { metadata: { annotations } } },
    });
    const isRolledOut = async (): Promise<boolean> => {
      const { status = {} } = await this.#admin.get(path);
      const revision = status['updateRevision'];
      return (
        revision !== before.status?.['updateRevision'] &&
        status['updatedReplicas'] === PODS.length &&
        status['readyReplicas'] === PODS.length
      );
    };
    await until('the rollout ends', isRolledOut, WAIT);
  }

  /** As `kubectl delete pvc --all --wait=false`, which goes on after a refusal. */
  async deleteClaims(): Promise<void> {
    for (const pod of PODS) {
      await isRefused(this.#admin.delete(`${this.#core}/persistentvolumeclaims/data-${pod}`));
    }
  }

  /** Resolves once all pods are Ready, and what protects them knows that. */
  async waitUntilSettled(): Promise<void> {
    await this.#waitForControllers(PODS.length);
    if (this.#setting === 'etcd-guard') {
      const path = this.#getPath('etcd-guard.io/v1alpha1', 'etcdguards');
      await this.#waitFor(path, 'quorumSeenTime', Boolean);
    }
  }

  async #waitForControllers(readyPods: number): Promise<void> {
    const isCounted = (count: unknown): boolean => count === readyPods;
    await this.#waitFor(this.#getPath('apps/v1', 'statefulsets'), 'readyReplicas', isCounted);
    if (this.#setting === 'PodDisruptionBudget') {
      const allowed = readyPods === PODS.length ? 1 : 0;
      const path = this.#getPath('policy/v1', 'poddisruptionbudgets');
      await this.#waitFor(path, 'disruptionsAllowed', (count) => count === allowed);
    }
  }

  async #waitFor(path: string, field: string, expected: (value: unknown) => boolean): Promise<void> {
    const isThere = ({ status }: KubeObject): boolean => expected(status?.[field]);
    await until(`${field} of ${path}`, () => this.#admin.get(path).then(isThere), WAIT);
  }

  #report(pod: string, ready: boolean, state: object): Promise<void> {
    const conditions = ['ContainersReady', 'Ready'].map((type) => ({
      type,
      status: ready ? 'True' : 'False',
      lastTransitionTime: new Date().toISOString(),
    }));
    const containerStatuses = [{ ...CONTAINER, imageID: '', restartCount: 0, ready, state }];
    const status = { conditions, containerStatuses };
    return this.#admin.merge(`${this.#core}/pods/${pod}/status`, { status });
  }

  #getPath(apiVersion: string, resource: string): string {
    return `/apis/${apiVersion}/namespaces/${this.name}/${resource}/etcd`;
  }
}

/** Throws if the request fails in another way. */
async function isRefused(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return false;
  } catch (error) {
    if (error instanceof KubeError && REFUSALS.has(error.code)) return true;
    throw error;
  }
}
