/** One rendering of the manifests, or a part of it, with the components and overlays that were turned on. */
export interface Sample<Value> {
  readonly on: ReadonlySet<string>;
  readonly value: Value;
}

/** True if any component in `anyOf` is on. With `not`, true if none of them is on. Null means always true. */
export type Condition = { readonly not: boolean; readonly anyOf: readonly string[] } | null;

/**
 * Finds a condition that is true for each sample in `having`, and false for each in `lacking`. Throws if there is none.
 */
export function findCondition(having: readonly Sample<unknown>[], lacking: readonly Sample<unknown>[]): Condition {
  if (lacking.length === 0) return null;
  for (const [one, other, not] of [
    [having, lacking, false],
    [lacking, having, true],
  ] as const) {
    const elsewhere = new Set(other.flatMap(({ on }) => [...on]));
    const anyOf = new Set(one.flatMap(({ on }) => [...on].filter((name) => !elsewhere.has(name))));
    if (one.every(({ on }) => [...on].some((name) => anyOf.has(name)))) return { not, anyOf: [...anyOf] };
  }
  const names = having.map(({ on }) => [...on].join(' with ') || 'none');
  throw new Error(`no condition of the chart says: ${names.join(', or ')}`);
}
