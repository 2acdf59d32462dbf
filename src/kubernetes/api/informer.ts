import type { ApiError, KubernetesApi, KubernetesObject, ListOptions, Resource, ObjectMeta } from './api.ts';

type ObjectName = Pick<ObjectMeta, 'namespace' | 'name'>;

/** The callbacks of an informer. Each change is reported once, whether a watch event or a list revealed it. */
export interface InformerEvents<T> {
  /** `before` is null for a new object. An object that is recreated under the same name counts as changed. */
  readonly onChanged: (current: T, before: T | null) => void;
  readonly onDeleted: (last: T) => void;
  /** Called after all objects of a list have been reported. */
  readonly onListed?: () => void;
  readonly onFailed: (error: ApiError) => void;
}

/**
 * Which objects to watch. `convert` turns an object into the value that is cached; if it returns null, the object
 * counts as absent.
 */
interface InformerSource<T, Kind extends KubernetesObject> {
  readonly resource: Resource<Kind>;
  readonly options?: ListOptions<Kind>;
  readonly convert: (object: Kind) => T | null;
}

interface Cached<T> {
  readonly uid: string;
  readonly version: string;
  readonly value: T;
}

/**
 * A cache that a watch keeps current. It stores only what is needed of each object, since there may be thousands of
 * objects of 10 KB each.
 */
export class Informer<T, Kind extends KubernetesObject = KubernetesObject> {
  readonly #api: Pick<KubernetesApi, 'watch'>;
  readonly #source: InformerSource<T, Kind>;
  readonly #events: InformerEvents<T>;
  /** By namespace, then by name. */
  readonly #cache = new Map<string, Map<string, Cached<T>>>();
  #watch: { stop(): void } | null = null;
  #hasSynced = false;
  #hasFailed = false;

  constructor(api: Pick<KubernetesApi, 'watch'>, source: InformerSource<T, Kind>, events: InformerEvents<T>) {
    this.#api = api;
    this.#source = source;
    this.#events = events;
  }

  start(): void {
    const { resource, options = {} } = this.#source;
    this.#watch = this.#api.watch(resource, options, {
      onListed: (objects) => this.#handleList(objects),
      onChanged: (object) => this.#handleChange(object),
      onDeleted: ({ metadata }) => this.#handleDelete(metadata),
      onFailed: (error) => {
        this.#hasFailed = true;
        this.#events.onFailed(error);
      },
    });
  }

  stop(): void {
    this.#hasSynced = false;
    this.#watch?.stop();
  }

  /** True once the first list has arrived. Until then the cache may be missing objects. */
  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  /** True if the cache has synced, and the watch has not failed since the last object that it delivered. */
  get isFollowing(): boolean {
    return this.#hasSynced && !this.#hasFailed;
  }

  get count(): number {
    return [...this.#cache.values()].reduce((sum, { size }) => sum + size, 0);
  }

  get namespaces(): readonly string[] {
    return [...this.#cache.keys()];
  }

  get all(): readonly T[] {
    return this.namespaces.flatMap((namespace) => this.listInNamespace(namespace));
  }

  listInNamespace(namespace: string): readonly T[] {
    return [...(this.#cache.get(namespace)?.values() ?? [])].map(({ value }) => value);
  }

  get({ namespace = '', name }: ObjectName): T | null {
    return this.#cache.get(namespace)?.get(name)?.value ?? null;
  }

  #handleList(objects: readonly Kind[]): void {
    const listed = new Set(objects.map(({ metadata: { namespace = '', name } }) => `${namespace}/${name}`));
    this.#hasSynced = true;
    for (const [namespace, byName] of this.#cache) {
      for (const name of byName.keys()) {
        if (!listed.has(`${namespace}/${name}`)) this.#handleDelete({ namespace, name });
      }
    }
    for (const object of objects) this.#handleChange(object);
    this.#events.onListed?.();
  }

  #handleChange(object: Kind): void {
    this.#hasFailed = false;
    const { namespace = '', name, uid, resourceVersion: version } = object.metadata;
    const byName = this.#cache.get(namespace) ?? new Map<string, Cached<T>>();
    const before = byName.get(name);
    if (before?.uid === uid && before.version === version) return;
    const value = this.#source.convert(object);
    if (value === null) return this.#handleDelete({ namespace, name });
    this.#cache.set(namespace, byName.set(name, { uid, version, value }));
    this.#events.onChanged(value, before?.value ?? null);
  }

  #handleDelete({ namespace = '', name }: ObjectName): void {
    const byName = this.#cache.get(namespace);
    const last = byName?.get(name);
    if (byName === undefined || last === undefined) return;
    byName.delete(name);
    if (byName.size === 0) this.#cache.delete(namespace);
    this.#events.onDeleted(last.value);
  }
}
