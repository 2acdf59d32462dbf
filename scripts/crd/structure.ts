import { isDeepStrictEqual } from 'node:util';
import { isCollection, parseDocument, visit, type Document } from 'yaml';
import { z } from 'zod';

/** A node of a JSON Schema or of an openAPIV3Schema. */
type Schema = Readonly<Record<string, unknown>>;

const schema = z.record(z.string(), z.unknown());

const PROPERTIES = ['spec', 'versions', 0, 'schema', 'openAPIV3Schema', 'properties'];

/** The keywords that JSON Schema and CRDs share. The rest of a CRD is documentation, or only for the API server. */
const KEYWORDS = [
  'type',
  'enum',
  'default',
  'minimum',
  'maximum',
  'minLength',
  'maxLength',
  'minItems',
  'maxItems',
  'minProperties',
  'maxProperties',
  'pattern',
  'required',
];

/** What this program knows of the objects of a CRD. */
export interface Checked {
  readonly spec: z.ZodType;
  readonly status: z.ZodType;
  /** The columns of `kubectl get`, by status field. */
  readonly columns?: readonly Readonly<Record<'title' | 'field' | 'description', string>>[];
}

/**
 * A CRD whose `spec` and `status` have the fields, types and bounds that this program checks, and its columns; the
 * words, rules and comments of its fields stay as they are.
 */
export function withStructure(crd: string, { columns = [], ...checked }: Checked): string {
  const document = parseDocument(crd);
  for (const [name, part] of Object.entries(checked)) {
    adapt(document, [...PROPERTIES, name], schema.parse(z.toJSONSchema(part, { io: 'input' })));
  }
  for (const { title: name, field, description } of columns) {
    const type = document.getIn([...PROPERTIES, 'status', 'properties', field, 'type']);
    putColumn(document, { name, type, description, jsonPath: `.status.${field}` });
  }
  return serialize(document, crd);
}

const COLUMNS = ['spec', 'versions', 0, 'additionalPrinterColumns'];

/** New columns go last, because scripts rely on the position of the others. */
function putColumn(document: Document, column: Schema): void {
  const all = z.array(schema).parse(toPlain(document, COLUMNS) ?? []);
  if (all.length === 0) document.setIn(COLUMNS, document.createNode([]));
  const at = all.findIndex(({ jsonPath }) => jsonPath === column['jsonPath']);
  if (at === -1) document.addIn(COLUMNS, document.createNode(column));
  else if (!isDeepStrictEqual(all[at], column)) document.setIn([...COLUMNS, at], column);
}

function toPlain(document: Document, at: Path): unknown {
  const node = document.getIn(at);
  return isCollection(node) ? node.toJS(document) : undefined;
}

/** Quoted texts stay as they were written: folded, CEL rules and patterns would be hard to read. */
function serialize(document: Document, before: string): string {
  const quoted: string[] = [];
  visit(document, {
    Scalar(_key, node) {
      if (node.type !== 'QUOTE_SINGLE' && node.type !== 'QUOTE_DOUBLE') return;
      if (!node.range) return;
      const [from, to] = node.range;
      node.value = `QUOTED${quoted.push(before.slice(from, to))};`;
      node.type = 'PLAIN';
    },
  });
  return document
    .toString({ lineWidth: 108, flowCollectionPadding: false })
    .replaceAll(/QUOTED(\d+);/g, (_, at) => quoted[Number(at) - 1] ?? '');
}

type Path = readonly (string | number)[];

function adapt(document: Document, at: Path, wanted: Schema): void {
  const there = getNodeAt(document, at);
  const [now, next] = [toComparable(there), toComparable(wanted)];
  for (const keyword of KEYWORDS) {
    if (!isDeepStrictEqual(now[keyword], next[keyword])) {
      put(document, [...at, keyword], next[keyword]);
    }
  }
  const fields = getParts(wanted, 'properties');
  for (const name of Object.keys(getParts(there, 'properties'))) {
    if (!Object.hasOwn(fields, name)) document.deleteIn([...at, 'properties', name]);
  }
  for (const [name, field] of Object.entries(fields)) {
    adapt(document, [...at, 'properties', name], schema.parse(field));
  }
  for (const inner of ['items', 'additionalProperties']) {
    const each = getParts(wanted, inner);
    // Without a type it lets through what a newer version has added.
    if (each['type'] !== undefined) adapt(document, [...at, inner], each);
  }
}

/** Setting undefined removes the field. */
function put(document: Document, at: Path, value: unknown): void {
  if (value === undefined) document.deleteIn(at);
  else document.setIn(at, value);
}

/** Returns an empty object if the keyword is missing. */
function getParts(one: Schema, keyword: string): Schema {
  return schema.safeParse(one[keyword]).data ?? {};
}

/** Creates the node if it is missing. */
function getNodeAt(document: Document, at: Path): Schema {
  const node = toPlain(document, at);
  if (node !== undefined) return schema.parse(node);
  document.setIn(at, document.createNode({}));
  return {};
}

/** Returns the shared keywords in a normal form. */
function toComparable(one: Schema): Schema {
  const { pattern, required, maximum, ...rest } = one;
  if (rest['format'] === 'date-time') return { type: rest['type'] };
  return {
    ...rest,
    // A regular expression literal escapes its slashes.
    ...(typeof pattern === 'string' && { pattern: pattern.replaceAll(String.raw`\/`, '/') }),
    ...(required !== undefined && { required: z.array(z.string()).parse(required).toSorted() }),
    // The integers that JavaScript holds, which the CRD need not name.
    ...(maximum !== Number.MAX_SAFE_INTEGER && maximum !== undefined && { maximum }),
  };
}
