import leven from 'leven';
import { z } from 'zod';
import { getField } from '../../text/json.ts';

/** A problem in a spec, at a path such as `spec.policy.quorum` or `spec.selector.matchExpressions[0].values`. */
export interface SpecProblem {
  readonly path: string;
  readonly message: string;
  /** Set if the problem is a selector that no labels can match. */
  readonly isImpossibleSelector?: true;
}

/**
 * Turns zod's issues into messages for the user, and adds the problems that the schema does not detect. `content` is
 * the object that was validated.
 */
export function listSpecProblems(
  content: unknown,
  issues: readonly z.core.$ZodIssue[],
  schema?: z.ZodType,
): readonly SpecProblem[] {
  const problems = [...findProtoKeys(content), ...issues.flatMap((issue) => describeIssue(issue, content, schema))];
  return problems.length > 0 ? problems : findSuspiciousStrings(getField(content, 'spec'), ['spec']);
}

const SUSPICIOUS_CHARACTERS = /^[\u2018-\u201F\u00AB\u00BB]|[\u00AD\u200B\u2060\uFEFF]/;

/** Finds typographic quotes and invisible characters. YAML keeps them in the string, which then matches no name. */
function findSuspiciousStrings(value: unknown, path: readonly PropertyKey[], seen = new Set()): SpecProblem[] {
  if (typeof value === 'string' && SUSPICIOUS_CHARACTERS.test(value)) {
    const message = 'has a typographic quote or an invisible character in it: type it by hand';
    return [{ path: formatPath(path), message }];
  }
  // YAML aliases can form a cycle.
  if (typeof value !== 'object' || value === null || seen.has(value)) return [];
  seen.add(value);
  return Object.entries(value).flatMap(([key, inner]) =>
    findSuspiciousStrings(inner, [...path, Array.isArray(value) ? Number(key) : key], seen),
  );
}

/** The paths of `__proto__` in the maps that take arbitrary keys. Elsewhere it is reported as an unknown field. */
const PROTO_KEY_PATHS = [
  ['spec', 'selector', 'matchLabels', '__proto__'],
  ['spec', 'members', 'addresses', '__proto__'],
];

/** Reports keys named `__proto__`. zod drops them, which would make a selector match more pods. */
function findProtoKeys(content: unknown): readonly SpecProblem[] {
  const protoKeyPaths = PROTO_KEY_PATHS.filter((path) => getValueAt(path, content) !== undefined);
  return protoKeyPaths.map((path) => ({ path: formatPath(path), message: 'is not a usable name' }));
}

function describeIssue(issue: z.core.$ZodIssue, content: unknown, schema: unknown): readonly SpecProblem[] {
  const path = formatPath(issue.path);
  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => ({
        path: formatPath([...issue.path, key]),
        message: `unknown field${suggestField(path, key, schema)}`,
      }));
    case 'invalid_value':
      return [
        {
          path,
          message: `must be ${issue.values.map(String).join(' or ')}${formatFoundValue(issue.path, content)}`,
        },
      ];
    case 'invalid_type':
      return [{ path, message: describeWrongType(issue.path, issue.expected, content) }];
    case 'too_small':
      return [{ path, message: describeMinimum(issue) + formatFoundValue(issue.path, content) }];
    case 'too_big':
      return [{ path, message: describeMaximum(issue) + formatFoundValue(issue.path, content) }];
    case 'invalid_key':
      return issue.issues.map((inner) => ({ path, message: `the key ${inner.message}` }));
    default:
      return [describeOtherIssue(issue, content)];
  }
}

function describeOtherIssue(issue: z.core.$ZodIssue, content: unknown): SpecProblem {
  const isImpossibleSelector = issue.code === 'custom' && issue.params?.['isImpossibleSelector'] === true;
  return {
    path: formatPath(issue.path),
    message: lowerFirst(issue.message) + formatFoundValue(issue.path, content),
    ...(isImpossibleSelector && { isImpossibleSelector }),
  };
}

function describeMinimum({ origin, minimum }: z.core.$ZodIssueTooSmall): string {
  return origin === 'number' || origin === 'int' ? `must be at least ${minimum}` : 'must not be empty';
}

function describeMaximum({ origin, maximum }: z.core.$ZodIssueTooBig): string {
  if (origin === 'string') return `must have at most ${maximum} characters`;
  if (origin === 'array') return `must have at most ${maximum} entries`;
  return `must be at most ${maximum}`;
}

function describeWrongType(path: readonly PropertyKey[], type: string, content: unknown): string {
  const expected = type === 'record' ? 'object' : type;
  if (getValueAt(path, content) === undefined) return `is missing (${expected})`;
  return `must be ${expected}${formatFoundValue(path, content)}`;
}

/** Formats the offending value for a message. Values under `auth` and `tls` are omitted, as they may be credentials. */
function formatFoundValue(path: readonly PropertyKey[], content: unknown): string {
  if (path[2] === 'auth' || path[2] === 'tls') return '';
  const value = getValueAt(path, content);
  if (value === undefined || (typeof value === 'object' && value !== null)) return '';
  return ` (found ${JSON.stringify(value).slice(0, 60)})`;
}

function getValueAt(path: readonly PropertyKey[], content: unknown): unknown {
  return path.reduce((value, key) => getField(value, String(key)), content);
}

function formatPath(path: readonly PropertyKey[]): string {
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

const MAX_EDIT_DISTANCE = 2;
const MIN_FIELD_LENGTH = 4;

/** Suggests what an unknown field may have been meant to be. Returns an empty string if there is no suggestion. */
export function suggestField(path: string, field: string, schema: unknown): string {
  const knownFields = listFieldsAt(path, schema);
  const fileFields = knownFields.filter((name) => name.endsWith('File'));
  // A guard that is loaded from a file has fields such as `caFile` instead of `secretName`.
  if (field === 'secretName' && fileFields.length > 0) return ` (in files: ${fileFields.join(', ')})`;
  if (field.length < MIN_FIELD_LENGTH) return '';
  const similar = knownFields.find((name) => leven(field.toLowerCase(), name.toLowerCase()) <= MAX_EDIT_DISTANCE);
  return similar === undefined ? '' : ` (did you mean ${similar}?)`;
}

function listFieldsAt(path: string, root: unknown): readonly string[] {
  const steps = path === '' ? [] : path.split('.');
  const schema = steps.reduce<unknown>((outer, step) => getShape(outer)[step], root);
  return Object.keys(getShape(schema));
}

/** Returns the fields of an object schema, or an empty record for any other schema. */
function getShape(schema: unknown): Readonly<Record<string, unknown>> {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodPrefault) {
    return getShape(schema.unwrap());
  }
  return schema instanceof z.ZodObject ? schema.shape : {};
}
