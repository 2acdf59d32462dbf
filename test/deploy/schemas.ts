import { execa } from 'execa';
import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import type { Manifest } from './manifests.ts';

interface Schema {
  readonly type?: string | undefined;
  readonly enum?: readonly string[] | undefined;
  readonly required?: readonly string[] | undefined;
  readonly properties?: Readonly<Record<string, Schema>> | undefined;
  readonly additionalProperties?: Schema | undefined;
  readonly items?: Schema | undefined;
}

const schemaSchema: z.ZodType<Schema> = z.lazy(() =>
  z.object({
    type: z.string().optional(),
    enum: z.array(z.string()).optional(),
    required: z.array(z.string()).optional(),
    properties: z.record(z.string(), schemaSchema).optional(),
    additionalProperties: schemaSchema.optional(),
    items: schemaSchema.optional(),
  }),
);
const definitionSchema = z.object({
  group: z.string(),
  names: z.object({ kind: z.string() }),
  versions: z.tuple([z.object({ name: z.string(), schema: z.object({ openAPIV3Schema: schemaSchema }) })]),
});

const NESTED_SCHEMA = "import('kubernetes-models/apiextensions.k8s.io/v1/JSONSchemaProps').IJSONSchemaProps";

/** The package that has the types of a group's objects. */
function getPackage(group: string): string {
  if (group === 'cert-manager.io') return '@kubernetes-models/cert-manager';
  if (group === 'monitoring.coreos.com') return '@kubernetes-models/prometheus-operator';
  return 'kubernetes-models';
}

const typeSchema = z.looseObject({ apiVersion: z.string(), kind: z.string() });

/** A TypeScript type; where neither the packages nor the definitions have one, an error of the compiler. */
function getType(object: unknown, defined: ReadonlyMap<string, string>): string {
  const { apiVersion, kind } = typeSchema.parse(object);
  const [group = ''] = apiVersion.split('/');
  const module = `${getPackage(group)}/${apiVersion}/${kind}`;
  return defined.get(`${apiVersion} ${kind}`) ?? `import('${module}').I${kind}`;
}

/** What a CustomResourceDefinition lets be written, as a TypeScript type by `apiVersion kind`. */
function getDefinedType({ spec }: Manifest): readonly [string, string] {
  const { group, names, versions } = definitionSchema.parse(spec);
  const [{ name, schema }] = versions;
  const { properties = {}, required = [] } = schema.openAPIV3Schema;
  const type = objectType(properties, [...required, 'apiVersion', 'kind', 'metadata']);
  const meta = `import('@kubernetes-models/apimachinery/apis/meta/v1/ObjectMeta').IObjectMeta`;
  const head = `{ apiVersion: '${group}/${name}'; kind: '${names.kind}'; metadata: ${meta} }`;
  return [`${group}/${name} ${names.kind}`, `${head} & ${type}`];
}

function objectType(properties: Readonly<Record<string, Schema>>, required: readonly string[]) {
  const fields = Object.entries(properties).map(
    ([name, schema]) => `${JSON.stringify(name)}${required.includes(name) ? '' : '?'}: ${fieldType(schema)}`,
  );
  return `{ ${fields.join('; ')} }`;
}

const SCALARS: Readonly<Record<string, string>> = {
  boolean: 'boolean',
  integer: 'number',
  number: 'number',
  string: 'string',
};

function fieldType(schema: Schema): string {
  const { type = '', properties = {}, required = [], additionalProperties, items = {} } = schema;
  if (schema.enum !== undefined) return schema.enum.map((one) => JSON.stringify(one)).join(' | ');
  if (type === 'array') return `ReadonlyArray<${fieldType(items)}>`;
  if (additionalProperties !== undefined) return `Record<string, ${fieldType(additionalProperties)}>`;
  if (type === 'object') return objectType(properties, required);
  const scalar = SCALARS[type];
  if (scalar === undefined) throw new Error(`no type for ${JSON.stringify(schema)}`);
  return scalar;
}

/** What the type of a CustomResourceDefinition leaves open: schemas inside of schemas. */
function listSchemas(value: unknown): readonly (readonly [string, unknown])[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, below]: [string, unknown]) => {
    const isSchema = key === 'items' || key === 'additionalProperties';
    const found = isSchema ? [[NESTED_SCHEMA, below] as const] : [];
    return [...found, ...listSchemas(below)];
  });
}

/**
 * What is wrong with each of these objects, by its place among them: a field that its kind does not
 * have, one that is missing, a value of another type or outside an enumeration. TypeScript's compiler
 * says so, by the types of packages that are made from the API's own OpenAPI; it is stricter about
 * unknown fields than a JSON schema is.
 */
export async function findFaults(
  objects: readonly unknown[],
  definitions: readonly Manifest[],
): Promise<ReadonlyMap<number, string>> {
  const directory = await createTemporaryDirectory('schemas');
  const defined = new Map(definitions.map(getDefinedType));
  const modules = join(import.meta.dirname, '../../node_modules');
  // One a line, so that the line says which; each once, as objects share many of their schemas.
  const parts = objects.map((object) =>
    [[getType(object, defined), object] as const, ...listSchemas(object)].map(
      ([type, value]) => `${type} = ${JSON.stringify(value)}`,
    ),
  );
  const distinct = [...new Set(parts.flat())];
  const lines = distinct.map((part, index) => `export const part${index}: ${part};`);
  try {
    await symlink(modules, join(directory.path, 'node_modules'));
    await writeFile(join(directory.path, 'objects.ts'), lines.join('\n'));
    await writeFile(join(directory.path, 'tsconfig.json'), JSON.stringify(COMPILER));
    const { exitCode, all } = await execa(
      join(modules, '.bin/tsc'),
      ['--project', directory.path, '--pretty', 'false'],
      { all: true, reject: false, preferLocal: true, localDir: join(modules, '..') },
    );
    const faults = new Map(
      [...all.matchAll(/^\S*objects\.ts\((\d+),\d+\): error (.*)$/gm)]
        .toReversed()
        .map(([, line, why = '']) => [distinct[Number(line) - 1], why] as const),
    );
    if ((exitCode === 0) !== (faults.size === 0)) throw new Error(`tsc: ${all}`);
    return new Map(
      parts.flatMap((own, index) => {
        const why = own.map((part) => faults.get(part)).find((fault) => fault !== undefined);
        return why === undefined ? [] : [[index, why] as const];
      }),
    );
  } finally {
    await directory.remove();
  }
}

const COMPILER = {
  compilerOptions: {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    module: 'esnext',
    moduleResolution: 'bundler',
    types: [],
  },
  files: ['objects.ts'],
};
