import { asRecord, listOf, recordOf, stringOf, type Json, parseJson } from '../../text/json.ts';
import type { AnyObject } from '../../objects/metadata.ts';

/** The annotation in which kubectl stores the last applied configuration. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

/** Returns the object's last applied configuration, or an empty object if it has none. */
export function lastApplied(live: AnyObject | null): Json {
  return annotatedJson(live, LAST_APPLIED);
}

/** Parses an annotation as a JSON object. Returns an empty object if it is absent or invalid. */
export function annotatedJson(live: AnyObject | null, key: string): Json {
  return recordOf(parseJson(live?.metadata?.annotations?.[key] ?? ''));
}

/**
 * Merges additions into the last applied configuration, because `kubectl apply` removes fields that
 * are omitted.
 */
export function appliedWith(live: AnyObject | null, additions: Json): Json {
  return recordOf(merged(lastApplied(live), additions));
}

/**
 * Merges like a strategic merge patch: lists of named items are merged by name, other lists are
 * replaced.
 */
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
