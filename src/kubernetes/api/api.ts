import type { AnyObject, Metadata } from '../../objects/metadata.ts';
import { ExpectedError } from '../../text/error.ts';

/** An object of kind T as the API server returns it: with a name, a uid and a resourceVersion. */
export type Stored<T> = T & { readonly metadata: ObjectMeta };

/** A stored object of any kind. Only its type and metadata have been checked. */
export interface KubernetesObject extends AnyObject {
  readonly metadata: ObjectMeta;
}

export type ObjectMeta = Metadata & {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
};

/** An API resource: the collection of objects of type T. resources.ts defines the built-in resources. */
export interface Resource<T extends KubernetesObject = KubernetesObject> {
  /** `/api/v1` or `/apis/GROUP/VERSION`. */
  readonly prefix: string;
  readonly plural: string;
  /** Null for a cluster-scoped resource, or for all namespaces. */
  readonly namespace: string | null;
  /** Validates the fields that are specific to this kind. It is called for every object that the API server returns. */
  readonly parse: (object: KubernetesObject) => T;
}

/** Options for a list or a watch. Selectors are in the API's string form. */
export interface ListOptions<T extends KubernetesObject = KubernetesObject> {
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  /** Requests only the metadata of the objects. */
  readonly metadataOnly?: boolean;
  /** Reads from the API server's cache, which is fast. The data is usually milliseconds old, but may be of any age. */
  readonly cached?: boolean;
  /** Reduces each listed object as it arrives, to save memory on lists of thousands of pods. */
  readonly transform?: (object: T) => T;
  /** Keeps only the matching objects as they arrive. For lists only. */
  readonly filter?: (object: T) => boolean;
  /** Reads only the first page, of at most this many objects. For lists that are not `cached`. */
  readonly limit?: number;
  /** A size limit: a larger list fails with `too-large` before it is fully read. For lists only. */
  readonly sizeLimit?: ListSizeLimit;
}

export interface ListSizeLimit {
  readonly maxObjects: number;
  /** Limits two sizes: the total JSON of the objects after `transform`, and each page after it is unpacked. */
  readonly maxBytes: number;
}

/** Options for a write. Without `subresource` the whole object is written. */
export interface WriteOptions extends WriteParameters {
  readonly subresource?: 'status';
  readonly timeoutMs: number;
}

/** The query parameters of a write. */
export interface WriteParameters {
  /** The manager that is recorded in `metadata.managedFields`. Defaults to etcd-guard. */
  readonly fieldManager?: string;
  /** Validates the write without storing it. */
  readonly dryRun?: boolean;
}

/**
 * The client interface of the API server: live reads (unless a list is `cached`), writes that are conditional on a
 * resourceVersion, and watches. A request that fails or times out rejects with an ApiError. Reviews only read objects
 * and write reservations; `create`, `patch`, `delete` and `watch` serve background work such as Events, the Lease and
 * status.
 */
export interface KubernetesApi {
  /** Reads one object. Returns null if it does not exist. */
  get<T extends KubernetesObject>(resource: Resource<T>, name: string, timeoutMs: number): Promise<T | null>;
  list<T extends KubernetesObject>(
    resource: Resource<T>,
    options: ListOptions<T>,
    timeoutMs: number,
  ): Promise<readonly T[]>;
  create<T extends KubernetesObject>(
    resource: Resource<T>,
    object: unknown,
    timeoutMs: number,
    parameters?: WriteParameters,
  ): Promise<T>;
  /** Replaces the object or its status (PUT). Rejects on a conflict or if the object does not exist. */
  replace<T extends KubernetesObject>(resource: Resource<T>, object: T, options: WriteOptions): Promise<T>;
  /**
   * Applies a JSON merge patch. The status of a built-in kind gets a strategic merge patch, which merges lists by
   * key.
   */
  patch<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    patch: unknown,
    options: WriteOptions,
  ): Promise<T>;
  /** Deletes the object if its uid and resourceVersion still match. Succeeds if the object is already gone. */
  delete(resource: Resource, object: Pick<KubernetesObject, 'metadata'>, timeoutMs: number): Promise<void>;
  /** Lists, then watches. Reconnects by itself, and lists again periodically and after 410 Gone. */
  watch<T extends KubernetesObject>(
    resource: Resource<T>,
    options: ListOptions<T>,
    events: WatchEvents<T>,
  ): { stop(): void };
  close(): void;
}

/** The timeout of one request to the API server, in milliseconds. */
export const API_TIMEOUT_MS = 3_000;

/** The read-only subsets of the API. */
export type ApiGetter = Pick<KubernetesApi, 'get'>;
export type ApiReader = Pick<KubernetesApi, 'get' | 'list'>;

/** The callbacks of a watch. An object that is missing from the list given to `onListed` no longer exists. */
export interface WatchEvents<T extends KubernetesObject = KubernetesObject> {
  readonly onListed: (objects: readonly T[]) => void;
  readonly onChanged: (object: T) => void;
  readonly onDeleted: (object: T) => void;
  /** Called when the connection fails. The watch retries by itself. */
  readonly onFailed: (error: ApiError) => void;
}

/** The codes of permanent failures: a retry fails in the same way until the object or the permissions change. */
const PERMANENT_CODES: ReadonlySet<ApiError['code']> = new Set([
  'conflict',
  'exists',
  'forbidden',
  'invalid',
  'not-found',
  'too-large',
]);

/**
 * True if the failure may go away by itself, which is assumed of any failure that is not known to be permanent. A
 * transient failure says nothing about the object or about our permissions, and a write that failed this way may still
 * have been carried out.
 */
export function isTransient({ code }: ApiError): boolean {
  return !PERMANENT_CODES.has(code);
}

/** A failed request to the API server. The message can be shown to users. */
export class ApiError extends ExpectedError {
  override readonly name = 'ApiError';
  /**
   * `unauthorized` is HTTP 401, `invalid` a request that can never succeed, `too-large` a list over its size limit,
   * `refused` any other answer (429, 5xx). With `certificate`, we reject the server's certificate, or can't use ours.
   * With `login`, a credential plugin has failed or is too slow, or an OIDC token has expired.
   */
  readonly code:
    | 'conflict'
    | 'not-found'
    | 'forbidden'
    | 'exists'
    | 'invalid'
    | 'too-large'
    | 'unauthorized'
    | 'login'
    | 'refused'
    | 'unreachable'
    | 'certificate'
    | 'timeout';

  constructor(code: ApiError['code'], message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }

  /** `refused` has a cause only if background work caught an error that did not come from a request. */
  override get explainsCause(): boolean {
    return this.code !== 'refused';
  }
}

/** Returns the error as an ApiError, so that background work can report it instead of crashing the process. */
export function toApiError(error: unknown, message: string): ApiError {
  return error instanceof ApiError ? error : new ApiError('refused', message, error);
}

/**
 * Returns a rejection handler that returns `value` for an ApiError with one of these codes (any code if none is
 * given), and rethrows other errors.
 */
export function onApiError<const T>(value: T, ...codes: readonly ApiError['code'][]) {
  return (error: unknown): T => {
    if (error instanceof ApiError && (codes.length === 0 || codes.includes(error.code))) return value;
    throw error;
  };
}

/** Returns the result, or the ApiError that the request rejected with. Rethrows other errors. */
export function orApiError<T>(request: Promise<T>): Promise<T | ApiError> {
  return request.catch((error: unknown) => {
    if (error instanceof ApiError) return error;
    throw error;
  });
}

/** Returns the result of a read, or null if it fails as forbidden or not found. */
export function nullIfUnreadable<T>(request: Promise<T>): Promise<T | null> {
  return request.catch(onApiError(null, 'forbidden', 'not-found'));
}
