/** A parsed JSON object whose fields have not been checked. */
export type Json = Readonly<Record<string, unknown>>;

/** An empty object. */
export const EMPTY_OBJECT: Json = Object.freeze({});

/** Returns the value if it is a JSON object, and otherwise null. */
export function asRecord(value: unknown): Json | null {
  return isRecord(value) ? value : null;
}

/** Returns the value if it is a JSON object, and otherwise an empty object. */
export function toRecord(value: unknown): Json {
  return isRecord(value) ? value : EMPTY_OBJECT;
}

/** Returns an own property of the value, or undefined if the value is not an object. */
export function getField(value: unknown, name: string): unknown {
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name)) return undefined;
  return Reflect.get(value, name);
}

/** Returns the value if it is an array, and otherwise an empty array. */
export function toList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Returns the value if it is a string, and otherwise an empty string. */
export function toText(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/** Returns the value if it is a non-empty string, and otherwise null. Kubernetes treats empty and absent alike. */
export function nonEmpty(value: unknown): string | null {
  return typeof value === 'string' && value !== '' ? value : null;
}

/**
 * A prototype without any keys. `toStringMap` uses it in place of a null prototype, because V8 stores an object without
 * a prototype as a hash table of 1 KB.
 */
const EMPTY_PROTOTYPE: object = Object.freeze(Object.create(null));

/** Copies the string values of an object. The copy inherits no keys, so `__proto__` is an ordinary key. */
export function toStringMap(value: unknown): Readonly<Record<string, string>> {
  const source = toRecord(value);
  const strings: Record<string, string> = Object.create(EMPTY_PROTOTYPE);
  for (const key of Object.keys(source)) {
    const text = source[key];
    if (typeof text === 'string') strings[key] = text;
  }
  return strings;
}

/** Returns the value of a key, or undefined if the key is absent or only inherited, such as `constructor`. */
export function getOwn<T>(map: Readonly<Record<string, T>> | undefined, key: string): T | undefined {
  return map !== undefined && Object.hasOwn(map, key) ? map[key] : undefined;
}

function isRecord(value: unknown): value is Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Parses JSON. Returns undefined if the text is not valid JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
