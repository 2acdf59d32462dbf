import { asRecord, listOf, recordOf, stringOf, type Json, parseJson } from '../../text/json.ts';

/** Where kubectl keeps what it has applied. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

/** What `kubectl apply` has set of an object; empty where it has set nothing. */
export function lastApplied(live: Json | null): Json {
  return annotatedJson(live, LAST_APPLIED);
}

/** Empty where the object has no such annotation, or something else in it. */
export function annotatedJson(live: Json | null, key: string): Json {
  const annotations = recordOf(recordOf(live?.['metadata'])['annotations']);
  return recordOf(parseJson(stringOf(annotations[key])));
}

/** The object as it was applied, with these additions: `kubectl apply` takes away what it is not given again. */
export function appliedWith(live: Json | null, additions: Json): Json {
  return recordOf(merged(lastApplied(live), additions));
}

/** As a strategic merge does it: items of lists go by their names, other lists are replaced. */
function merged(before: unknown, added: unknown): unknown {
  const [old, more] = [asRecord(before), asRecord(added)];
  if (Array.isArray(added)) return mergedLists(listOf(before), added);
  if (old === null || more === null) return added;
  const changed = Object.entries(more).map(([key, value]) => [key, merged(old[key], value)]);
  return { ...old, ...Object.fromEntries(changed) };
}

function mergedLists(before: readonly unknown[], added: readonly unknown[]): readonly unknown[] {
  if (!added.every((item) => nameOf(item) !== '')) return added;
  const names = new Set(added.map(nameOf));
  const byName = new Map(before.map((item) => [nameOf(item), item]));
  return [
    ...before.filter((item) => !names.has(nameOf(item))),
    ...added.map((item) => merged(byName.get(nameOf(item)), item)),
  ];
}

function nameOf(item: unknown): string {
  return stringOf(recordOf(item)['name']);
}
