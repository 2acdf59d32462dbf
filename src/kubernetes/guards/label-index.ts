import type { AnyObject } from '../../objects/metadata.ts';
import { getOwn } from '../../text/json.ts';
import { matchesLabels, type LabelSelector } from './label-selector.ts';

/** Finds objects by label selector without scanning all of them for each selector. */
export class LabelIndex<T extends AnyObject> {
  readonly #objects: readonly T[];
  /** The objects by label key and value. A key is indexed when a selector first uses it. */
  readonly #byKey = new Map<string, ReadonlyMap<string | undefined, readonly T[]>>();

  constructor(objects: readonly T[]) {
    this.#objects = objects;
  }

  /** Returns the objects that the selector matches, in their original order. */
  select(selector: LabelSelector): readonly T[] {
    const candidates = Object.entries(selector.matchLabels ?? {})
      .map(([key, value]) => this.#groupByLabelValue(key).get(value) ?? [])
      .reduce((fewest, group) => (group.length < fewest.length ? group : fewest), this.#objects);
    return candidates.filter(({ metadata }) => matchesLabels(selector, metadata?.labels ?? {}));
  }

  /** Groups the objects by their value of this label. Objects without the label are under `undefined`. */
  #groupByLabelValue(key: string): ReadonlyMap<string | undefined, readonly T[]> {
    const byValue = this.#byKey.get(key) ?? Map.groupBy(this.#objects, ({ metadata }) => getOwn(metadata?.labels, key));
    this.#byKey.set(key, byValue);
    return byValue;
  }
}
