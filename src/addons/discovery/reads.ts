import {
  ApiError,
  readable,
  type ApiReader,
  type ListOptions,
  type Resource,
} from '../../cluster/api/api.ts';

const READ_MS = 10_000;

/** Reads what discovery can do without; null: there is no such thing, or no right to read it. */
export class Reads {
  /** The resources that there was no right to read. */
  readonly forbidden = new Set<string>();
  readonly #api: ApiReader;

  constructor(api: ApiReader) {
    this.#api = api;
  }

  get(resource: Resource, name: string) {
    return this.#orNull(resource, this.#api.get(resource, name, READ_MS));
  }

  list(resource: Resource, options: ListOptions = {}) {
    return this.#orNull(resource, this.#api.list(resource, options, READ_MS));
  }

  #orNull<T>({ plural }: Resource, reading: Promise<T>): Promise<T | null> {
    const noted = reading.catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 'forbidden') this.forbidden.add(plural);
      throw error;
    });
    return readable(noted);
  }
}
