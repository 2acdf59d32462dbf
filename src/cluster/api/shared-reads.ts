import { ExpiringCache } from '../../sharing/expiring-cache.ts';
import type { KubernetesApi } from './api.ts';

type GuardsApi = Pick<KubernetesApi, 'get' | 'list' | 'replace'>;

/**
 * Gives the same API, of which nothing is read twice within so many milliseconds: for who looks at many
 * pods of one cluster at one moment, and decides nothing by it.
 */
export function withSharedReads(api: GuardsApi, forMs: number): GuardsApi {
  const gets = new ExpiringCache<ReturnType<GuardsApi['get']>>(forMs);
  const lists = new ExpiringCache<ReturnType<GuardsApi['list']>>(forMs);
  return {
    get: (resource, name, withinMs) =>
      gets.get(JSON.stringify([resource, name]), () => api.get(resource, name, withinMs)),
    list: (resource, options, withinMs) =>
      lists.get(JSON.stringify([resource, options]), () => api.list(resource, options, withinMs)),
    replace: (...given) => api.replace(...given),
  };
}
