import { ApiError, type ApiReader, type ListSizeLimit } from '../kubernetes/api/api.ts';

// `etcd-guard status` usually runs in a replica's container, and shares its memory with the webhook.

/** The time for all requests of a search together. */
export const SEARCH_TIMEOUT_MS = 10_000;
/** A timer can fire slightly before `performance.now()` has reached its time. */
const TIMER_TOLERANCE_MS = 10;

/** The time to group members into clusters grows with the square of their number. */
export const MAX_MEMBERS_PER_NAMESPACE = 300;

const MAX_MIB = 8;
/** More pods than this can't be listed in time. The first page shows their number, so such a search ends at once. */
const SIZE_LIMIT: ListSizeLimit = { maxObjects: 20_000, maxBytes: MAX_MIB * 2 ** 20 };

/** Wraps the API client for one search. Requests reject with an ApiError once it has taken too long, or read too much. */
export function withSearchLimits(api: ApiReader): ApiReader {
  const deadlineMs = performance.now() + SEARCH_TIMEOUT_MS;
  let bytes = 0;
  const withinTimeLimit = async <T>(request: (timeoutMs: number) => Promise<T>): Promise<T> => {
    const remainingMs = Math.ceil(deadlineMs - performance.now());
    if (remainingMs <= 0) throw buildTimeLimitError();
    return request(remainingMs).catch((error: unknown) => {
      // The client's error blames the API server, which may have been sending page after page.
      const isTimeout = error instanceof ApiError && error.code === 'timeout';
      throw isTimeout && performance.now() >= deadlineMs - TIMER_TOLERANCE_MS ? buildTimeLimitError() : error;
    });
  };
  return {
    list: (resource, options) =>
      withinTimeLimit((timeoutMs) => api.list(resource, { ...options, sizeLimit: SIZE_LIMIT }, timeoutMs)),
    async get(resource, name) {
      const object = await withinTimeLimit((timeoutMs) => api.get(resource, name, timeoutMs));
      bytes += Buffer.byteLength(JSON.stringify(object));
      if (bytes <= SIZE_LIMIT.maxBytes) return object;
      throw new ApiError('too-large', `the pods' ConfigMaps and owners exceed ${MAX_MIB} MiB`);
    },
  };
}

function buildTimeLimitError(): ApiError {
  return new ApiError('timeout', `it has reached its time limit of ${SEARCH_TIMEOUT_MS / 1_000} s`);
}
