import { ApiError, type ListBound } from '../../../kubernetes/api/api.ts';

/**
 * The most pods, StatefulSets or Secrets that auto-protect reads of one namespace. Tenants decide how many there are,
 * and the lists of four namespaces have to fit into the memory limit together.
 */
export const LIST_BOUND: ListBound = { maxObjects: 10_000, maxBytes: 16 * 2 ** 20 };

/** True if the error is that of a list beyond its bound. */
export function isTooLarge(error: unknown): error is ApiError {
  return error instanceof ApiError && error.code === 'too-large';
}
