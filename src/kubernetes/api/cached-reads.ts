import { ExpiringCache } from '../../concurrency/expiring-cache.ts';
import type { KubernetesApi, KubernetesObject } from './api.ts';

type WrappedApi = Pick<KubernetesApi, 'get' | 'list' | 'replace'>;

/**
 * Wraps an API client so that identical GET and LIST requests are cached for `ttlMs`. It is meant for callers that
 * inspect many pods of one etcd cluster at once. Results may be stale, so an admission verdict must not be based on
 * them.
 */
export function withCachedReads(api: WrappedApi, ttlMs: number): WrappedApi {
  const gets = new ExpiringCache<Promise<KubernetesObject | null>>(ttlMs);
  const lists = new ExpiringCache<Promise<readonly KubernetesObject[]>>(ttlMs);
  // The caches hold objects of all kinds, so `parse` gives them their type back.
  return {
    async get(resource, name, timeoutMs) {
      const key = JSON.stringify([resource, name]);
      const object = await gets.get(key, () => api.get(resource, name, timeoutMs));
      return object && resource.parse(object);
    },
    async list(resource, options, timeoutMs) {
      // `filter` and `transform` are functions, which can't be part of a cache key.
      if (options.filter ?? options.transform) return api.list(resource, options, timeoutMs);
      const key = JSON.stringify([resource, options]);
      const objects = await lists.get(key, () => api.list(resource, options, timeoutMs));
      return objects.map(resource.parse);
    },
    replace: (...args) => api.replace(...args),
  };
}
