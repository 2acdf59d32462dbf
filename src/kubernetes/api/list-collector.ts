import { buildTooLargeError } from './api-failure.ts';
import type { KubernetesObject, ListOptions, Resource } from './api.ts';

/** Collects a list's objects as they arrive, and applies the options `filter`, `transform` and `sizeLimit`. */
export class ListCollector<T extends KubernetesObject> {
  readonly objects: T[] = [];
  readonly #resource: Resource;
  readonly #options: ListOptions<T>;
  #listedCount = 0;
  #keptBytes = 0;

  constructor(resource: Resource, options: ListOptions<T>) {
    this.#resource = resource;
    this.#options = options;
  }

  /** Returns a function that drops all objects that are added from now on. */
  createRollback(): () => void {
    const [length, listedCount, keptBytes] = [this.objects.length, this.#listedCount, this.#keptBytes];
    return () => {
      this.objects.length = length;
      this.#listedCount = listedCount;
      this.#keptBytes = keptBytes;
    };
  }

  /**
   * Adds a page, or a part of one. `remainingCount` is the server's `remainingItemCount`. Throws an ApiError if the
   * list exceeds `sizeLimit`.
   */
  add(page: readonly T[], remainingCount = 0): void {
    const { filter = () => true, transform = (object) => object, sizeLimit } = this.#options;
    for (const object of page.filter(filter).map(transform)) {
      this.objects.push(object);
      if (sizeLimit !== undefined) this.#keptBytes += Buffer.byteLength(JSON.stringify(object));
    }
    this.#listedCount += page.length;
    if (sizeLimit === undefined) return;
    const action = { verb: 'list', resource: this.#resource } as const;
    if (this.#listedCount + remainingCount > sizeLimit.maxObjects)
      throw buildTooLargeError(action, { maxObjects: sizeLimit.maxObjects });
    if (this.#keptBytes > sizeLimit.maxBytes) throw buildTooLargeError(action, { maxBytes: sizeLimit.maxBytes });
  }
}
