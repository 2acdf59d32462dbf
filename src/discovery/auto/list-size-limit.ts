import { ApiError, type ListSizeLimit } from '../../kubernetes/api/api.ts';
import { readSecrets, type NamespaceData } from '../namespace-data.ts';
import type { OptionalReader } from '../optional-reader.ts';

/**
 * The size limit for each list that auto-protect reads from a namespace. Tenants control the number of objects, and
 * must not be able to get etcd-guard OOM-killed.
 */
export const LIST_SIZE_LIMIT: ListSizeLimit = { maxObjects: 10_000, maxBytes: 16 * 2 ** 20 };

/** Certificates need their own limit: a parsed one takes 7 KB of memory, up to ten times its size in a Secret. */
const MAX_CERTIFICATES = 5_000;

/** Reads the Secrets of a namespace. Rejects with `too-large` if they or their certificates exceed the limits. */
export async function readBoundedSecrets(reader: OptionalReader, namespace: string): Promise<NamespaceData['secrets']> {
  const secrets = await readSecrets(reader, namespace, LIST_SIZE_LIMIT);
  const count = [...(secrets?.values() ?? [])]
    .flatMap((data) => Object.values(data))
    .reduce((sum, text) => sum + (text.match(/-----BEGIN CERTIFICATE-----/g)?.length ?? 0), 0);
  if (count <= MAX_CERTIFICATES) return secrets;
  const message = `the Secrets of namespace ${namespace} hold more than ${MAX_CERTIFICATES} certificates`;
  throw new ApiError('too-large', message);
}

/** True if a list failed because it exceeds its size limit. */
export function isTooLarge(error: unknown): error is ApiError {
  return error instanceof ApiError && error.code === 'too-large';
}
