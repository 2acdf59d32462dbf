import { ApiError, type KubernetesApi, type Resource } from '../../../kubernetes/api/api.ts';
import type { ResourceDiscovery, ServedResource } from '../../../kubernetes/api/discovery.ts';
import { formatSelector } from '../../../kubernetes/guards/label-selector.ts';
import { parseResourceName } from '../change.ts';
import type { Lock } from '../evaluate.ts';
import { ExpiringCache } from '../../../concurrency/expiring-cache.ts';
import { toResource } from './resource.ts';

/** The result of counting the objects that an ExclusiveLock matches. */
export interface MatchCount {
  /** The number of matching objects, among the resources that could be listed. */
  readonly matched: number;
  /** Resources that the API server does not serve, some with a hint: `statefulsets (is statefulsets.apps meant?)`. */
  readonly unknownResources: readonly string[];
  /** Resources that could not be counted, each with the reason, for example `secrets (no permission to list them)`. */
  readonly uncountedResources: readonly string[];
}

/** The dependencies of the counter. */
export interface CountingContext {
  readonly api: Pick<KubernetesApi, 'list'>;
  readonly discovery: ResourceDiscovery;
}

const API_TIMEOUT_MS = 5_000;
/** How long API discovery results are cached. */
const DISCOVERY_TTL_MS = 30_000;
/** The API groups to search for a hint if a resource is named without a group. */
const LIKELY_GROUPS = ['apps', 'batch', 'networking.k8s.io', 'policy', 'etcd-guard.io'];

/** The namespaced resources of an API group, by name. Null if the API server does not serve the group. */
type ServedResources = ReadonlyMap<string, ServedResource> | null;

/** Counts the objects that locks match. Reads only their metadata. */
export class MatchCounter {
  readonly #context: CountingContext;
  /** Discovery results by API group. */
  readonly #discoveryCache = new ExpiringCache<Promise<ServedResources>>(DISCOVERY_TTL_MS);

  constructor(context: CountingContext) {
    this.#context = context;
  }

  /**
   * Counts the objects that a lock matches, skipping resources for which `isEnforced` is false. Rejects with an
   * ApiError if discovery fails.
   */
  async count(lock: Lock, isEnforced: (resource: string) => boolean): Promise<MatchCount> {
    const unknownResources: string[] = [];
    const uncountedResources: string[] = [];
    let matched = 0;
    for (const name of new Set(lock.resources)) {
      const { group, resource } = parseResourceName(name);
      const version = (await this.#discover(group))?.get(resource)?.version;
      if (version === undefined) {
        unknownResources.push(name + (await this.#suggestGroup(name)));
        continue;
      }
      if (!isEnforced(name)) continue;
      const { namespace } = lock;
      const result = await this.#countMatching(lock, toResource({ group, version, resource, namespace }));
      if (typeof result === 'number') matched += result;
      else uncountedResources.push(`${name} (${result})`);
    }
    return { matched, unknownResources, uncountedResources };
  }

  /** Returns the number of matching objects, or the reason why they can't be listed. */
  async #countMatching({ selector }: Lock, resource: Resource): Promise<number | string> {
    const options = { labelSelector: formatSelector(selector), metadataOnly: true };
    try {
      return (await this.#context.api.list(resource, options, API_TIMEOUT_MS)).length;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return error.code === 'forbidden' ? 'no permission to list them' : error.message;
    }
  }

  async #suggestGroup(name: string): Promise<string> {
    if (name.includes('.')) return '';
    for (const group of LIKELY_GROUPS) {
      const served = await this.#discover(group);
      if (served?.has(name) === true) return ` (is ${name}.${group} meant?)`;
    }
    return '';
  }

  #discover(group: string): Promise<ServedResources> {
    const served = this.#discoveryCache.get(group, async () => {
      const resources = await this.#context.discovery.listResources(group, API_TIMEOUT_MS);
      // A lock covers only objects of its namespace, so cluster-scoped resources are left out.
      return resources && new Map([...resources].filter(([, { clusterScoped }]) => !clusterScoped));
    });
    served.catch(() => this.#discoveryCache.delete(group));
    return served;
  }
}
