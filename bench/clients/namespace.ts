import { setTimeout as sleep } from 'node:timers/promises';
import { KubeError, type KubeClient, type KubeObject } from '../../test/harness/kube-client.ts';
import { until } from '../../test/harness/until.ts';
import { PODS, type Setting } from './manifests.ts';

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
    const { uid } = (await this.#admin.get(path)).metadata;
    const evict = () => this.#admin.text('POST', `${path}/eviction`, { metadata: { name: pod } });
    const deadline = performance.now() + WAIT.timeoutMs;
    let request: Promise<unknown> = first === 'delete' ? this.#admin.delete(path) : evict();
    while (await isRefused(request)) {
      if (performance.now() > deadline) await request;
      await sleep(RETRY_MS);
      request = evict();
    }
    const isReplaced = async (): Promise<boolean> => {
      const current = await this.#admin.get(path);
      return current.metadata.uid !== uid && current.status?.['phase'] === 'Running';
    };
    await until(`${pod} is replaced`, isReplaced, WAIT);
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
    const waitFor = (path: string, field: string, expected: (value: unknown) => boolean) => {
      const isThere = ({ status }: KubeObject): boolean => expected(status?.[field]);
      return until(`${field} of ${path}`, () => this.#admin.get(path).then(isThere), WAIT);
    };
    await waitFor(
      this.#getPath('apps/v1', 'statefulsets'),
      'readyReplicas',
      (n) => n === PODS.length,
    );
    if (this.#setting === 'PodDisruptionBudget') {
      await waitFor(
        this.#getPath('policy/v1', 'poddisruptionbudgets'),
        'disruptionsAllowed',
        (n) => n === 1,
      );
    }
    if (this.#setting === 'etcd-guard') {
      await waitFor(
        this.#getPath('etcd-guard.io/v1alpha1', 'etcdguards'),
        'quorumSeenTime',
        Boolean,
      );
    }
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
