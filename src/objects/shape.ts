/*
 * Builds lenient parsers for Kubernetes objects from "shapes": lists of the fields that etcd-guard reads. Shapes are
 * type-checked against the types of @kubernetes/client-node ("client-node" below).
 */
import { asRecord, EMPTY_OBJECT, type Json } from '../text/json.ts';

/** The JSON form of a client-node type: read-only, with timestamps as strings. Used for objects that we build. */
export type Wire<T> = T extends Date
  ? string
  : T extends readonly (infer Item)[]
    ? readonly Wire<Item>[]
    : T extends object
      ? { readonly [Key in keyof T as WireName<Key>]: Wire<T[Key]> }
      : T;

/** client-node's generator puts an underscore before reserved words: `_default`, `_from`, `_continue`. */
type WireName<Key> = Key extends `_${infer Name}` ? Name : Key;

/**
 * Lists some fields of a client-node type, each with its JSON type. Listing a field that T lacks, or giving the wrong
 * type, is a compile error. `string!` is a required string, and `strings` is a string map such as labels.
 */
export type Shape<T> = WireShape<Wire<T>>;

type WireShape<T> = unknown extends T
  ? 'unknown'
  : T extends string | number | boolean
    ? ScalarShape<T>
    : T extends readonly (infer Item)[]
      ? readonly [WireShape<Item>]
      : string extends keyof T
        ? 'strings'
        : { readonly [Key in keyof T]?: FieldShape<T[Key]> };

type ScalarShape<T> = T extends string ? 'string' : T extends number ? 'number' : 'boolean';

/** A field that may be a number or a string, like Kubernetes' IntOrString, is left to its reader. */
type FieldShape<T> = number | string extends T
  ? 'unknown'
  : [T] extends [string]
    ? 'string!'
    : WireShape<NonNullable<T>>;

/**
 * A client-node type, reduced to the fields that a shape lists, so that code can't read a field that was not checked.
 * Only `string!` fields are always present.
 */
export type Checked<T, S> = WireChecked<Wire<T>, S>;

type WireChecked<T, S> = S extends 'unknown'
  ? unknown
  : S extends string
    ? T
    : S extends readonly [infer ItemShape]
      ? readonly WireChecked<T extends readonly (infer Item)[] ? Item : never, ItemShape>[]
      : { readonly [Key in RequiredKeys<S>]: string } & {
          readonly [Key in keyof T as Exclude<Key & keyof S, RequiredKeys<S>>]?: WireChecked<
            NonNullable<T[Key]>,
            S[Key & keyof S]
          >;
        };

type RequiredKeys<S> = { [Key in keyof S]: S[Key] extends 'string!' ? Key : never }[keyof S];

type AnyShape = 'string' | 'string!' | 'strings' | 'number' | 'boolean' | 'unknown' | readonly [AnyShape] | ObjectShape;

interface ObjectShape {
  readonly [field: string]: AnyShape;
}

/** Returns the value itself if it has the shape, a repaired copy if parts of it don't, else undefined. */
type Check = (value: unknown) => unknown;

/**
 * Builds the parser for a shape. The parser never throws, never changes its input, and keeps unknown fields.
 * A field that is null or of the wrong type is left out; a `string!` field or a list item becomes empty instead.
 * The API server sends no such fields, so normally the input is returned without copying.
 */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- T is the Checked type of the shape
export function buildParser<T>(shape: ObjectShape): (value: unknown) => T {
  const check = buildCheck(shape);
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the check guarantees that its result is a T
  return (value) => check(asRecord(value) ?? EMPTY_OBJECT) as T;
}

function buildCheck(shape: AnyShape): Check {
  if (shape === 'unknown') return (value) => value;
  if (shape === 'strings') return checkStrings;
  if (shape === 'string!') return (value) => (typeof value === 'string' ? value : '');
  if (shape === 'string') return (value) => (typeof value === 'string' ? value : undefined);
  if (shape === 'number') return (value) => (typeof value === 'number' ? value : undefined);
  if (shape === 'boolean') return (value) => (typeof value === 'boolean' ? value : undefined);
  return isListShape(shape) ? buildListCheck(shape[0]) : buildObjectCheck(shape);
}

function isListShape(shape: AnyShape): shape is readonly [AnyShape] {
  return Array.isArray(shape);
}

function checkStrings(value: unknown): Json | undefined {
  const map = asRecord(value);
  if (map === null) return undefined;
  if (Object.values(map).every((text) => typeof text === 'string')) return map;
  return Object.fromEntries(Object.entries(map).filter(([, text]) => typeof text === 'string'));
}

/**
 * Builds the check for a list. A malformed item is replaced by an empty one instead of removed, because positions
 * matter in JSON patches and in a container's arguments.
 */
function buildListCheck(itemShape: AnyShape): Check {
  const check = buildCheck(itemShape);
  // The empty item is the first of these values that the item's shape accepts.
  const emptyItem = check('') ?? check(EMPTY_OBJECT) ?? check(0);
  return (value) => {
    if (!Array.isArray(value)) return undefined;
    const items = value.map((item) => check(item) ?? emptyItem);
    return items.every((item, index) => item === value[index]) ? value : items;
  };
}

function buildObjectCheck(shape: ObjectShape): Check {
  const checks = Object.entries(shape).map(([name, field]) => ({ name, check: buildCheck(field) }));
  return (value) => {
    const object = asRecord(value);
    if (object === null) return undefined;
    let copy: Record<string, unknown> | undefined;
    for (const { name, check } of checks) {
      const field = object[name];
      const checked = check(field);
      if (checked === field) continue;
      copy ??= { ...object };
      if (checked === undefined) delete copy[name];
      else copy[name] = checked;
    }
    return copy ?? object;
  };
}
