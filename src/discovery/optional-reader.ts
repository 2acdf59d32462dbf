import {
  ApiError,
  nullIfUnreadable,
  type ApiReader,
  type KubernetesObject,
  type ListOptions,
  type Resource,
} from '../kubernetes/api/api.ts';

const READ_TIMEOUT_MS = 10_000;

/** Reads objects that discovery can do without. Each method returns null on NotFound or Forbidden. */
export class OptionalReader {
  /** The resources for which a read was forbidden. */
  readonly forbidden = new Set<string>();
  readonly #api: ApiReader;

  constructor(api: ApiReader) {
    this.#api = api;
  }

  get<T extends KubernetesObject>(resource: Resource<T>, name: string) {
    return this.#orNull(resource, this.#api.get(resource, name, READ_TIMEOUT_MS));
  }

  list<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions<T> = {}) {
    return this.#orNull(resource, this.#api.list(resource, options, READ_TIMEOUT_MS));
  }

  #orNull<T>({ plural }: Resource, request: Promise<T>): Promise<T | null> {
    const tracked = request.catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 'forbidden') this.forbidden.add(plural);
      throw error;
    });
    return nullIfUnreadable(tracked);
  }
}
