import { WorkQueue } from '../../concurrency/work-queue.ts';
import { toApiError, type ApiError, type KubernetesApi, type Stored } from '../../kubernetes/api/api.ts';
import { Informer } from '../../kubernetes/api/informer.ts';
import { podsIn, servicesIn } from '../../kubernetes/api/resources.ts';
import { formatSelector } from '../../kubernetes/guards/label-selector.ts';
import { mayRunEtcd } from '../../kubernetes/members/member.ts';
import type { Service } from '../../objects/kinds.ts';
import { NOT_A_JOB } from '../clusters.ts';
import { isOwnedByOperator, getHeadlessSelector, getOperatorServiceName } from '../operators.ts';
import { REQUEST_TIMEOUT_MS } from './namespace-state.ts';
import { stripService } from './service-etcd.ts';

const ETCD_PORTS: ReadonlySet<number | undefined> = new Set([2379, 2380]);
const FIRST_RETRY_MS = 1_000;
const MAX_RETRY_MS = 600_000;
/** A Service may also select pods that run no etcd, such as clients, so reading just one pod could miss etcd. */
const MAX_PODS_TO_READ = 10;

/** A headless Service that may belong to an operator's etcd. */
interface CandidateService {
  readonly namespace: string;
  readonly name: string;
  /** Selects the Service's pods, except the pods of Jobs. */
  readonly labelSelector: string;
  readonly hasEtcdPort: boolean;
  /** The serialized fields of the Service that auto-protect depends on. A different value calls for a reconcile. */
  readonly digest: string;
}

/**
 * Returns null if the Service is not a candidate. A candidate is a headless Service with an etcd port, or an operator's
 * headless Service without ports.
 */
function toCandidateService(service: Stored<Service>): CandidateService | null {
  const selector = getHeadlessSelector(service);
  const ports = service.spec?.ports ?? [];
  const hasEtcdPort = ports.some(({ port }) => ETCD_PORTS.has(port));
  const isPortless = ports.length === 0 && isOwnedByOperator(service);
  if (selector === null || !(hasEtcdPort || isPortless)) return null;
  const { namespace = '', name, uid, labels, ownerReferences, deletionTimestamp } = service.metadata;
  const labelSelector = formatSelector({ ...selector, matchExpressions: [NOT_A_JOB] });
  const digest = JSON.stringify([uid, labels, ownerReferences, deletionTimestamp, labelSelector]);
  return { namespace, name, labelSelector, hasEtcdPort, digest };
}

interface ServiceEvents {
  /** Called when a candidate Service changes, or turns out to have an operator's etcd pod. */
  readonly onChanged: (namespace: string) => void;
  readonly onFailed: (error: ApiError) => void;
}

/**
 * Finds the namespaces in which an operator may run an etcd. It watches the candidate Services and reads the first pods
 * of each, which avoids watching all pods. Operators create the Service before its pods, so a Service without pods is
 * retried with backoff.
 */
export class ServiceWatch {
  readonly #api: Pick<KubernetesApi, 'list'>;
  readonly #events: ServiceEvents;
  readonly #informer: Informer<CandidateService, Stored<Service>>;
  readonly #queue = new WorkQueue((key) => this.#probe(key), { debounceMs: 500, concurrency: 2 });
  /** The Services for which no pod has been found yet. */
  readonly #awaitingPod = new Map<string, { readonly service: CandidateService; retryMs: number }>();
  /** The Services that are known to select an operator's etcd pod. */
  readonly #confirmed = new Set<string>();

  constructor(api: Pick<KubernetesApi, 'watch' | 'list'>, events: ServiceEvents) {
    this.#api = api;
    this.#events = events;
    this.#informer = new Informer(
      api,
      {
        resource: servicesIn(null),
        options: { transform: stripService },
        convert: toCandidateService,
      },
      {
        onChanged: (service, before) => {
          if (service.digest !== before?.digest) this.#handleChange(service);
        },
        onDeleted: (service) => this.#handleDelete(service),
        onFailed: events.onFailed,
      },
    );
  }

  start(): void {
    this.#informer.start();
  }

  stop(): void {
    this.#informer.stop();
    this.#awaitingPod.clear();
    this.#queue.clear();
  }

  /** True if a Service of the namespace has an etcd port, or selects an operator's etcd pod. */
  mayHaveEtcd(namespace: string): boolean {
    return this.#informer
      .listInNamespace(namespace)
      .some((service) => service.hasEtcdPort || this.#confirmed.has(getKey(service)));
  }

  #handleChange(service: CandidateService): void {
    const key = getKey(service);
    if (!this.#confirmed.has(key)) {
      this.#awaitingPod.set(key, { service, retryMs: FIRST_RETRY_MS });
      this.#queue.markChanged(key);
    }
    this.#events.onChanged(service.namespace);
  }

  #handleDelete(service: CandidateService): void {
    this.#confirmed.delete(getKey(service));
    this.#stopProbing(getKey(service));
    this.#events.onChanged(service.namespace);
  }

  /** Reads the first pods of the Service, and returns the delay until the next attempt if there are none. */
  async #probe(key: string): Promise<number> {
    const entry = this.#awaitingPod.get(key);
    if (entry === undefined) return MAX_RETRY_MS;
    const { service, retryMs } = entry;
    entry.retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
    const { namespace, labelSelector } = service;
    const pods = await this.#api
      .list(podsIn(namespace), { labelSelector, limit: MAX_PODS_TO_READ }, REQUEST_TIMEOUT_MS)
      .catch((error: unknown) => {
        this.#events.onFailed(toApiError(error, 'a pod of a Service could not be read'));
        return [];
      });
    // If the Service has changed meanwhile, it might no longer select these pods.
    if (pods.length === 0 || this.#awaitingPod.get(key) !== entry) return retryMs;
    this.#stopProbing(key);
    if (pods.some((pod) => getOperatorServiceName(pod) !== null && mayRunEtcd(pod))) {
      this.#confirmed.add(key);
      this.#events.onChanged(namespace);
    }
    return retryMs;
  }

  #stopProbing(key: string): void {
    this.#awaitingPod.delete(key);
    this.#queue.forget(key);
  }
}

function getKey({ namespace, name }: CandidateService): string {
  return `${namespace}/${name}`;
}
