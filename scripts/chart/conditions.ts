/** One way to install: the switches that are on, and what the manifests then contain at some place. */
export interface Sample<Value> {
  readonly on: ReadonlySet<string>;
  readonly value: Value;
}

/** When something is there: with one of these switches, or without any of them; null: always. */
export type Condition = { readonly not: boolean; readonly anyOf: readonly string[] } | null;

/**
 * Finds the condition that separates the samples that have something from those that lack it. Throws if there is none.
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
