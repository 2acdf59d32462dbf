import { isDeepStrictEqual } from 'node:util';
import { findCondition, type Condition, type Sample } from './conditions.ts';

/** A part of a manifest, merged from all samples. Whatever differs between the samples has a condition. */
export type Node =
  | { readonly kind: 'value'; readonly value: unknown }
  /** The first case whose condition is true applies. The last case has no condition. */
  | { readonly kind: 'choice'; readonly cases: readonly Part[] }
  | { readonly kind: 'map' | 'list'; readonly parts: readonly Part[] };

export interface Part {
  /** The field's name, or the key that identifies a list element. */
  readonly key: string;
  readonly when: Condition;
  readonly node: Node;
}

type Fields = ReadonlyMap<string, unknown>;

/** Merges the values that the samples have at one place into a single tree. */
export function merge(samples: readonly Sample<unknown>[]): Node {
  const maps = readAllFields(samples, getFields);
  if (maps !== undefined) return { kind: 'map', parts: mergeParts(maps) };
  const lists = readAllFields(samples, getElements);
  if (lists !== undefined) return { kind: 'list', parts: mergeParts(lists) };
  const [first] = samples;
  if (samples.every(({ value }) => isDeepStrictEqual(value, first?.value))) {
    return { kind: 'value', value: first?.value };
  }
  return { kind: 'choice', cases: mergeCases(samples) };
}

function readAllFields(
  samples: readonly Sample<unknown>[],
  read: (value: unknown) => Fields | undefined,
): readonly Sample<Fields>[] | undefined {
  const found = samples.flatMap(({ on, value }) => {
    const fields = read(value);
    return fields === undefined ? [] : [{ on, value: fields }];
  });
  return found.length === samples.length ? found : undefined;
}

function getFields(value: unknown): Fields | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
  return new Map<string, unknown>(Object.entries(value));
}

/** List elements are identified by their name or their named port, or else by their whole content. */
function getElements(value: unknown): Fields | undefined {
  if (!Array.isArray(value)) return undefined;
  return new Map(value.map((element: unknown) => [getIdentity(element), element]));
}

export function getIdentity(element: unknown): string {
  const fields = getFields(element);
  const name = fields?.get('name') ?? fields?.get('port');
  return typeof name === 'string' ? name : JSON.stringify(element);
}

function mergeParts(samples: readonly Sample<Fields>[]): readonly Part[] {
  return mergeOrders(samples.map(({ value }) => [...value.keys()])).map((key) => {
    const having = samples.filter(({ value }) => value.has(key));
    const lacking = samples.filter(({ value }) => !value.has(key));
    const below = having.map(({ on, value }) => ({ on, value: value.get(key) }));
    return { key, when: findCondition(having, lacking), node: merge(below) };
  });
}

/** Merges lists of keys without duplicates. A new key is inserted before the next known key of its own list. */
function mergeOrders(orders: readonly (readonly string[])[]): readonly string[] {
  const all: string[] = [];
  for (const order of orders) {
    for (const [index, key] of order.entries()) {
      if (all.includes(key)) continue;
      const next = order.slice(index + 1).find((one) => all.includes(one));
      all.splice(next === undefined ? all.length : all.indexOf(next), 0, key);
    }
  }
  return all;
}

/** Puts the first sample's value last, as the default case. */
function mergeCases(samples: readonly Sample<unknown>[]): readonly Part[] {
  const values = new Map(samples.map(({ value }) => [JSON.stringify(value), value]));
  const [defaultCase, ...others] = [...values].map(([key, value]): Part => {
    const having = samples.filter((one) => isDeepStrictEqual(one.value, value));
    const lacking = samples.filter((one) => !having.includes(one));
    return { key, when: findCondition(having, lacking), node: { kind: 'value', value } };
  });
  return defaultCase === undefined ? [] : [...others, { ...defaultCase, when: null }];
}
