import { formatSelector, toRequirements, type LabelRequirement, type LabelSelector } from './label-selector.ts';

/**
 * The maximum total length of one key's values. Selectors are sent in the URL, which proxies often limit to 8 KiB.
 */
const MAX_VALUES_LENGTH = 3_000;

/**
 * Returns at most `maxCount` selectors that together match everything that the given ones match, and possibly
 * more. Selectors that use the same label are merged: `app=a` and `app=b` become `app in (a,b)`.
 */
export function mergeSelectors(selectors: readonly LabelSelector[], maxCount: number): readonly LabelSelector[] {
  const distinct = [...new Map(selectors.map((selector) => [formatSelector(selector), selector])).values()];
  if (distinct.length <= maxCount) return distinct;
  const group = maxCount > 1 ? findLargestGroup(distinct) : distinct;
  const others = distinct.filter((selector) => !group.includes(selector));
  return [mergeGroup(group), ...mergeSelectors(others, maxCount - 1)];
}

/** Returns the largest group of selectors with an In requirement on the same key, or all selectors if none has one. */
function findLargestGroup(selectors: readonly LabelSelector[]): readonly LabelSelector[] {
  const uses = selectors.flatMap((selector) => [...getValuesByKey(selector).keys()].map((key) => ({ key, selector })));
  const [largest] = [...Map.groupBy(uses, ({ key }) => key).values()].toSorted((a, b) => b.length - a.length);
  return largest?.map(({ selector }) => selector) ?? selectors;
}

/** Merges selectors into one, which keeps only the keys that all of them require. */
function mergeGroup(selectors: readonly LabelSelector[]): LabelSelector {
  const valueMaps = selectors.map(getValuesByKey);
  const commonKeys = [...(valueMaps[0]?.keys() ?? [])].filter((key) =>
    valueMaps.every((valuesByKey) => valuesByKey.has(key)),
  );
  const matchExpressions = commonKeys.map((key): LabelRequirement => {
    const values = [...new Set(valueMaps.flatMap((valuesByKey) => valuesByKey.get(key) ?? []))];
    const isTooLong = values.join().length > MAX_VALUES_LENGTH;
    return isTooLong ? { key, operator: 'Exists' } : { key, operator: 'In', values };
  });
  return { matchExpressions };
}

/** Returns the values of the selector's In requirements, by key. */
function getValuesByKey(selector: LabelSelector): ReadonlyMap<string, readonly string[]> {
  const requirements = toRequirements(selector).filter(({ operator }) => operator === 'In');
  return new Map(requirements.map(({ key, values = [] }) => [key, values]));
}
