import type { AnyObject, Metadata } from '../../objects/metadata.ts';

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

/** A collection of objects of type T; resources.ts has the built-in ones. */
export interface Resource<T extends KubernetesObject = KubernetesObject> {
  /** `/api/v1` or `/apis/GROUP/VERSION`. */
  readonly prefix: string;
  readonly plural: string;
  /** Null for a cluster-scoped resource, or for all namespaces. */
  readonly namespace: string | null;
  /** Checks the fields of the kind. Every object that the API server returns goes through it. */
  readonly parse: (object: KubernetesObject) => T;
}

/** Narrows a list; selectors in the API's text form. */
export interface ListOptions<T extends KubernetesObject = KubernetesObject> {
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  /** Of the objects nothing but their metadata is asked for. */
  readonly metadataOnly?: boolean;
  /** From the API server's cache: answered at once, and usually milliseconds old, but there is no bound to that. */
  readonly cached?: boolean;
  /** What is kept of each object of a list, page by page: of thousands of pods all would be much. */
  readonly narrowed?: (object: T) => T;
}

/** What of an object is written, all of it if that is not said. */
export interface WriteOptions extends WriteAs {
  readonly subresource?: 'status';
  readonly withinMs: number;
}

/** How a write is to be taken. */
export interface WriteAs {
  /** Whose fields they become in `metadata.managedFields`; else etcd-guard's. */
  readonly fieldManager?: string;
  /** Everything is checked, and nothing stored. */
  readonly dryRun?: boolean;
}

/**
 * The port to the API server: live reads (unless a list asks for `cached`), writes
 * that name the resourceVersion they rest on, and watches. Every method rejects with an ApiError and
 * keeps to its time. Reviews read, and write reservations; `create`, `patch`, `delete` and `watch` are for
 * what a replica does beside them: Events, its Lease, and keeping status fresh.
 */
export interface KubernetesApi {
  /** Reads one object; null: there is no such object. */
  get<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    withinMs: number,
  ): Promise<T | null>;
  list<T extends KubernetesObject>(
    resource: Resource<T>,
    options: ListOptions<T>,
    withinMs: number,
  ): Promise<readonly T[]>;
  create<T extends KubernetesObject>(
    resource: Resource<T>,
    object: unknown,
    withinMs: number,
    as?: WriteAs,
  ): Promise<T>;
  /** PUT, of the whole object or of its status; conflicts and missing objects are ApiErrors. */
  replace<T extends KubernetesObject>(
    resource: Resource<T>,
    object: T,
    options: WriteOptions,
  ): Promise<T>;
  /** A JSON merge patch; of the status a strategic one, for kinds that are built in: lists are merged by their keys. */
  patch<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    patch: unknown,
    options: WriteOptions,
  ): Promise<T>;
  /** Deletes that very version of the object; one that is gone already is none too many. */
  delete(
    resource: Resource,
    object: Pick<KubernetesObject, 'metadata'>,
    withinMs: number,
  ): Promise<void>;
  /** Lists, then follows; reconnects by itself, relists after 410 Gone and from time to time. */
  watch<T extends KubernetesObject>(
    resource: Resource<T>,
    options: ListOptions<T>,
    events: WatchEvents<T>,
  ): { stop(): void };
  close(): void;
}

/** The longest that one request to the API server may take, milliseconds. */
export const API_MS = 3_000;

/** The part of it that reads one object, and the part that reads any. */
export type ApiGetter = Pick<KubernetesApi, 'get'>;
export type ApiReader = Pick<KubernetesApi, 'get' | 'list'>;

/** What a watch tells. After `onListed` all objects that are not in it are gone. */
export interface WatchEvents<T extends KubernetesObject = KubernetesObject> {
  readonly onListed: (objects: readonly T[]) => void;
  readonly onChanged: (object: T) => void;
  readonly onGone: (object: T) => void;
  /** The connection broke or could not be made; it will be tried again. */
  readonly onFailed: (error: ApiError) => void;
}

/** Definite answers: the same request gets them again until somebody changes something. */
const PERMANENT_CODES: ReadonlySet<ApiError['code']> = new Set([
  'conflict',
  'exists',
  'forbidden',
  'invalid',
  'not-found',
]);

/**
 * True if the failure may go away by itself, which holds for all that are not known to be permanent. A transient
 * failure says nothing about the object or about our permissions, and a write may have been carried out in spite of it.
 */
export function isTransient({ code }: ApiError): boolean {
  return !PERMANENT_CODES.has(code);
}

/** A request to the API server that failed, in words fit for an operator. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  /** `unauthorized` is HTTP 401, `invalid` a request that can never succeed, `refused` any other answer (429, 5xx). */
  readonly code:
    | 'conflict'
    | 'not-found'
    | 'forbidden'
    | 'exists'
    | 'invalid'
    | 'unauthorized'
    | 'refused'
    | 'unreachable'
    | 'timeout';

  constructor(code: ApiError['code'], message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

/** Makes any failure one that can be reported: what runs in the background must not end the process. */
export function reportable(error: unknown, message: string): ApiError {
  return error instanceof ApiError ? error : new ApiError('refused', message, error);
}

/** Makes a handler of rejections that gives `value` for an ApiError of these codes, or of any; the rest is thrown on. */
export function onApiError<const T>(value: T, ...codes: readonly ApiError['code'][]) {
  return (error: unknown): T => {
    if (error instanceof ApiError && (codes.length === 0 || codes.includes(error.code)))
      return value;
    throw error;
  };
}

/** Gives the result, or the ApiError in its place; the rest is thrown on. */
export function orApiError<T>(request: Promise<T>): Promise<T | ApiError> {
  return request.catch((error: unknown) => {
    if (error instanceof ApiError) return error;
    throw error;
  });
}

/** Gives what is read; null: there is none, or no right to read it. */
export function readable<T>(reading: Promise<T>): Promise<T | null> {
  return reading.catch(onApiError(null, 'forbidden', 'not-found'));
}
