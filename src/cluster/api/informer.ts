import type {
  ApiError,
  KubernetesApi,
  KubernetesObject,
  ListOptions,
  Resource,
  ObjectMeta,
} from './api.ts';

type ObjectName = Pick<ObjectMeta, 'namespace' | 'name'>;

/** The callbacks of an informer. Each change is reported once, whether a watch event or a list revealed it. */
export interface InformerEvents<T> {
  /** `before` is null for a new object. An object that is recreated under the same name counts as changed. */
  readonly onChanged: (now: T, before: T | null) => void;
  readonly onGone: (last: T) => void;
  /** Called after all objects of a list have been reported. */
  readonly onListed?: () => void;
  readonly onFailed: (error: ApiError) => void;
}

/** Which objects to watch, and what to keep of each. If `read` returns null, the object counts as absent. */
interface InformerSource<T, Kind extends KubernetesObject> {
  readonly resource: Resource<Kind>;
  readonly options?: ListOptions<Kind>;
  readonly read: (object: Kind) => T | null;
}

interface Cached<T> {
  readonly uid: string;
  readonly version: string;
  readonly value: T;
}

/**
 * A cache that a watch keeps current. It stores only what is needed of each object, since there may be thousands
 * of 10 KB each.
 */
export class Informer<T, Kind extends KubernetesObject = KubernetesObject> {
  readonly #api: Pick<KubernetesApi, 'watch'>;
  readonly #source: InformerSource<T, Kind>;
  readonly #events: InformerEvents<T>;
  /** By namespace, then by name. */
  readonly #kept = new Map<string, Map<string, Cached<T>>>();
  #watch: { stop(): void } | null = null;
  #complete = false;

  constructor(
    api: Pick<KubernetesApi, 'watch'>,
    source: InformerSource<T, Kind>,
    events: InformerEvents<T>,
  ) {
    this.#api = api;
    this.#source = source;
    this.#events = events;
  }

  start(): void {
    const { resource, options = {} } = this.#source;
    this.#watch = this.#api.watch(resource, options, {
      onListed: (objects) => this.#listed(objects),
      onChanged: (object) => this.#changed(object),
      onGone: ({ metadata }) => this.#gone(metadata),
      onFailed: (error) => this.#events.onFailed(error),
    });
  }

  stop(): void {
    this.#complete = false;
    this.#watch?.stop();
  }

  /** True once the first list has arrived. Until then the cache may be missing objects. */
  get complete(): boolean {
    return this.#complete;
  }

  get count(): number {
    return [...this.#kept.values()].reduce((sum, { size }) => sum + size, 0);
  }

  get namespaces(): readonly string[] {
    return [...this.#kept.keys()];
  }

  get all(): readonly T[] {
    return this.namespaces.flatMap((namespace) => this.in(namespace));
  }

  in(namespace: string): readonly T[] {
    return [...(this.#kept.get(namespace)?.values() ?? [])].map(({ value }) => value);
  }

  get({ namespace = '', name }: ObjectName): T | null {
    return this.#kept.get(namespace)?.get(name)?.value ?? null;
  }

  #listed(objects: readonly Kind[]): void {
    const listed = new Set(
      objects.map(({ metadata: { namespace = '', name } }) => `${namespace}/${name}`),
    );
    this.#complete = true;
    for (const [namespace, neighbours] of this.#kept) {
      for (const name of neighbours.keys()) {
        if (!listed.has(`${namespace}/${name}`)) this.#gone({ namespace, name });
      }
    }
    for (const object of objects) this.#changed(object);
    this.#events.onListed?.();
  }

  #changed(object: Kind): void {
    const { namespace = '', name, uid, resourceVersion: version } = object.metadata;
    const neighbours = this.#kept.get(namespace) ?? new Map<string, Cached<T>>();
    const before = neighbours.get(name);
    if (before?.uid === uid && before.version === version) return;
    const value = this.#source.read(object);
    if (value === null) return this.#gone({ namespace, name });
    this.#kept.set(namespace, neighbours.set(name, { uid, version, value }));
    this.#events.onChanged(value, before?.value ?? null);
  }

  #gone({ namespace = '', name }: ObjectName): void {
    const neighbours = this.#kept.get(namespace);
    const last = neighbours?.get(name);
    if (neighbours === undefined || last === undefined) return;
    neighbours.delete(name);
    if (neighbours.size === 0) this.#kept.delete(namespace);
    this.#events.onGone(last.value);
  }
}
