import { asRecord, getField, toList, toRecord, toText, type Json, parseJson } from '../text/json.ts';
import type { AnyObject } from '../objects/metadata.ts';

/** The annotation in which kubectl stores the last applied configuration. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

/** Returns the object's last applied configuration, or an empty object if it has none. */
export function getLastApplied(live: AnyObject | null): Json {
  return parseJsonAnnotation(live, LAST_APPLIED);
}

/** True if `kubectl apply --server-side`, which a kuberc can make the default, has set this label or annotation. */
export function isAppliedServerSide(live: AnyObject | null, field: 'labels' | 'annotations', key: string): boolean {
  const entry = live?.metadata?.managedFields?.find(
    ({ manager, operation, subresource }) => manager === 'kubectl' && operation === 'Apply' && !subresource,
  );
  const owned = toRecord(getField(getField(entry?.fieldsV1, 'f:metadata'), `f:${field}`));
  return key !== LAST_APPLIED && Object.hasOwn(owned, `f:${key}`);
}

/** Parses an annotation as a JSON object. Returns an empty object if it is absent or invalid. */
export function parseJsonAnnotation(live: AnyObject | null, key: string): Json {
  return toRecord(parseJson(live?.metadata?.annotations?.[key] ?? ''));
}

/**
 * Returns the last applied configuration with the additions merged in. Applying only the additions would make
 * `kubectl apply` remove all the other fields that were applied before.
 */
export function extendLastApplied(live: AnyObject | null, additions: Json): Json {
  return toRecord(merge(getLastApplied(live), additions));
}

/**
 * Merges like a strategic merge patch: lists of named items are merged by name, other lists are
 * replaced.
 */
function merge(before: unknown, added: unknown): unknown {
  const [base, overlay] = [asRecord(before), asRecord(added)];
  if (Array.isArray(added)) return mergeLists(toList(before), added);
  if (base === null || overlay === null) return added;
  const changed = Object.entries(overlay).map(([key, value]) => [key, merge(base[key], value)]);
  return { ...base, ...Object.fromEntries(changed) };
}

function mergeLists(before: readonly unknown[], added: readonly unknown[]): readonly unknown[] {
  if (!added.every((item) => getItemName(item) !== '')) return added;
  const names = new Set(added.map(getItemName));
  const byName = new Map(before.map((item) => [getItemName(item), item]));
  return [
    ...before.filter((item) => !names.has(getItemName(item))),
    ...added.map((item) => merge(byName.get(getItemName(item)), item)),
  ];
}

function getItemName(item: unknown): string {
  return toText(toRecord(item)['name']);
}
