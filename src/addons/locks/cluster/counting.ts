import { ApiError, type KubernetesApi, type Resource } from '../../../cluster/api/api.ts';
import type { ResourceDiscovery, ServedResource } from '../../../cluster/api/discovery.ts';
import { selectorText } from '../../../cluster/guards/label-selector.ts';
import { namedResource } from '../change.ts';
import type { Lock } from '../judge.ts';
import { ExpiringCache } from '../../../sharing/expiring-cache.ts';
import { resourceOf } from './resource.ts';

/** The result of counting the objects that a lock matches. */
export interface Counted {
  /** The number of matching objects, among the resources that could be listed. */
  readonly matched: number;
  /** Resources that the API server does not serve: `statefulsets (is statefulsets.apps meant?)`. */
  readonly unknown: readonly string[];
  /** Resources that could not be counted: `secrets (no right to list them)`. */
  readonly uncounted: readonly string[];
}

/** The dependencies of the counter. */
export interface CountingContext {
  readonly api: Pick<KubernetesApi, 'list'>;
  readonly discovery: ResourceDiscovery;
}

const WITHIN_MS = 5_000;
/** How long API discovery results are cached. */
const SERVED_MS = 30_000;
/** The API groups to search for a hint if a resource is named without a group. */
const LIKELY_GROUPS = ['apps', 'batch', 'networking.k8s.io', 'policy', 'etcd-guard.io'];

type Served = ReadonlyMap<string, ServedResource> | null;

/** Counts the objects that locks match. Reads only their metadata. */
export class LockCounting {
  readonly #context: CountingContext;
  /** Discovery results by API group. */
  readonly #served = new ExpiringCache<Promise<Served>>(SERVED_MS);

  constructor(context: CountingContext) {
    this.#context = context;
  }

  /** Counts the objects that a lock matches. Rejects with an ApiError if discovery fails. */
  async count(lock: Lock, isHeld: (resource: string) => boolean): Promise<Counted> {
    const unknown: string[] = [];
    const uncounted: string[] = [];
    let matched = 0;
    for (const name of new Set(lock.resources)) {
      const { group, resource } = namedResource(name);
      const version = (await this.#servedBy(group))?.get(resource)?.version;
      if (version === undefined) {
        unknown.push(name + (await this.#hintAt(name)));
        continue;
      }
      if (!isHeld(name)) continue;
      const { namespace } = lock;
      const found = await this.#matching(lock, resourceOf({ group, version, resource, namespace }));
      if (typeof found === 'number') matched += found;
      else uncounted.push(`${name} (${found})`);
    }
    return { matched, unknown, uncounted };
  }

  /** Returns the number of matching objects, or the reason why they can't be listed. */
  async #matching({ selector }: Lock, resource: Resource): Promise<number | string> {
    const options = { labelSelector: selectorText(selector), metadataOnly: true };
    try {
      return (await this.#context.api.list(resource, options, WITHIN_MS)).length;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return error.code === 'forbidden' ? 'no right to list them' : error.message;
    }
  }

  async #hintAt(name: string): Promise<string> {
    if (name.includes('.')) return '';
    for (const group of LIKELY_GROUPS) {
      const served = await this.#servedBy(group);
      if (served?.has(name) === true) return ` (is ${name}.${group} meant?)`;
    }
    return '';
  }

  #servedBy(group: string): Promise<Served> {
    const served = this.#served.get(group, () => this.#context.discovery.served(group, WITHIN_MS));
    served.catch(() => this.#served.delete(group));
    return served;
  }
}
