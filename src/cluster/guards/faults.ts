import { z } from 'zod';
import { editDistance } from '../../text/edit-distance.ts';
import { fieldOf } from '../../text/json.ts';

/** A problem in a spec, at a path such as `spec.policy.quorum` or `spec.selector.matchExpressions[0].values`. */
export interface Fault {
  readonly path: string;
  readonly message: string;
}

/** Turns zod's issues into messages for an operator, and adds the problems that the schema does not detect. */
export function faultsIn(
  content: unknown,
  issues: readonly z.core.$ZodIssue[],
  schema?: z.ZodType,
): readonly Fault[] {
  const faults = [
    ...hiddenKeys(content),
    ...issues.flatMap((issue) => describe(issue, content, schema)),
  ];
  return faults.length > 0 ? faults : misreadTexts(fieldOf(content, 'spec'), ['spec']);
}

const MISREAD = /^[\u2018-\u201F\u00AB\u00BB]|[\u00AD\u200B\u2060\uFEFF]/;

/** Finds typographic quotes and invisible characters. YAML keeps them in the string, which then matches no name. */
function misreadTexts(value: unknown, path: readonly PropertyKey[], seen = new Set()): Fault[] {
  if (typeof value === 'string' && MISREAD.test(value)) {
    const message = 'has a typographic quote or an invisible character in it: type it by hand';
    return [{ path: pathText(path), message }];
  }
  // YAML aliases can form a cycle.
  if (typeof value !== 'object' || value === null || seen.has(value)) return [];
  seen.add(value);
  return Object.entries(value).flatMap(([key, inner]) =>
    misreadTexts(inner, [...path, Array.isArray(value) ? Number(key) : key], seen),
  );
}

/** `__proto__` in the maps with arbitrary keys. Elsewhere it is reported like any other unknown field. */
const HIDDEN_KEYS = [
  ['spec', 'selector', 'matchLabels', '__proto__'],
  ['spec', 'members', 'addresses', '__proto__'],
];

/** Reports keys named `__proto__`. zod drops them, which would make a selector match more pods. */
function hiddenKeys(content: unknown): readonly Fault[] {
  const hidden = HIDDEN_KEYS.filter((path) => valueAt(path, content) !== undefined);
  return hidden.map((path) => ({ path: pathText(path), message: 'is not a usable name' }));
}

function describe(issue: z.core.$ZodIssue, content: unknown, schema: unknown): readonly Fault[] {
  const path = pathText(issue.path);
  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => ({
        path: pathText([...issue.path, key]),
        message: `unknown field${hintFor(path, key, schema)}`,
      }));
    case 'invalid_value':
      return [
        {
          path,
          message: `must be ${issue.values.map(String).join(' or ')}${found(issue.path, content)}`,
        },
      ];
    case 'invalid_type':
      return [{ path, message: missingOrWrong(issue.path, issue.expected, content) }];
    case 'too_small':
      return [{ path, message: atLeast(issue) + found(issue.path, content) }];
    case 'too_big':
      return [{ path, message: atMost(issue) + found(issue.path, content) }];
    case 'invalid_key':
      return issue.issues.map((inner) => ({ path, message: `the key ${inner.message}` }));
    default:
      return [{ path, message: lowerFirst(issue.message) + found(issue.path, content) }];
  }
}

function atLeast({ origin, minimum }: z.core.$ZodIssueTooSmall): string {
  return origin === 'number' || origin === 'int'
    ? `must be at least ${minimum}`
    : 'must not be empty';
}

function atMost({ origin, maximum }: z.core.$ZodIssueTooBig): string {
  if (origin === 'string') return `must have at most ${maximum} characters`;
  if (origin === 'array') return `must have at most ${maximum} entries`;
  return `must be at most ${maximum}`;
}

function missingOrWrong(path: readonly PropertyKey[], type: string, content: unknown): string {
  const expected = type === 'record' ? 'object' : type;
  if (valueAt(path, content) === undefined) return `is missing (${expected})`;
  return `must be ${expected}${found(path, content)}`;
}

/** Formats the offending value for a message. Values under `auth` and `tls` are omitted, as they may be credentials. */
function found(path: readonly PropertyKey[], content: unknown): string {
  if (path[2] === 'auth' || path[2] === 'tls') return '';
  const value = valueAt(path, content);
  if (value === undefined || (typeof value === 'object' && value !== null)) return '';
  return ` (found ${JSON.stringify(value).slice(0, 60)})`;
}

function valueAt(path: readonly PropertyKey[], content: unknown): unknown {
  return path.reduce((value, key) => fieldOf(value, String(key)), content);
}

function pathText(path: readonly PropertyKey[]): string {
  return path.reduce<string>((text, key) => {
    if (typeof key === 'number') return `${text}[${key}]`;
    const name = String(key);
    if (!/^[\w-]+$/.test(name)) return `${text}[${JSON.stringify(name)}]`;
    return text === '' ? name : `${text}.${name}`;
  }, '');
}

function lowerFirst(text: string): string {
  return text.charAt(0).toLowerCase() + text.slice(1);
}

const MOST = 2;
const SHORTEST = 4;

/** Suggests what an unknown field may have been meant to be. Returns an empty string if there is no suggestion. */
export function hintFor(place: string, field: string, schema: unknown): string {
  const known = fieldsAt(place, schema);
  const files = known.filter((one) => one.endsWith('File'));
  if (field === 'secretName' && files.length > 0) return ` (in files: ${files.join(', ')})`;
  if (field.length < SHORTEST) return '';
  const near = known.find((one) => editDistance(field.toLowerCase(), one.toLowerCase()) <= MOST);
  return near === undefined ? '' : ` (did you mean ${near}?)`;
}

function fieldsAt(place: string, root: unknown): readonly string[] {
  const steps = place === '' ? [] : place.split('.');
  const schema = steps.reduce<unknown>((outer, step) => shapeOf(outer)[step], root);
  return Object.keys(shapeOf(schema));
}

/** Returns the fields of an object schema, or an empty record for any other schema. */
function shapeOf(schema: unknown): Readonly<Record<string, unknown>> {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodPrefault) {
    return shapeOf(schema.unwrap());
  }
  return schema instanceof z.ZodObject ? schema.shape : {};
}
