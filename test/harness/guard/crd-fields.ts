import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';

/** A node of a JSON Schema or of an openAPIV3Schema. */
type Schema = Readonly<Record<string, unknown>>;

const schema = z.record(z.string(), z.unknown());
const crdSchema = z.object({
  spec: z.object({
    versions: z.tuple([z.object({ schema: z.object({ openAPIV3Schema: schema }) })]),
  }),
});

/** A file below deploy/webhook. */
export function readManifest(name: string): unknown {
  return parse(readFileSync(new URL(`../../../deploy/webhook/${name}`, import.meta.url), 'utf8'));
}

/** Every schema of a CRD with one version. */
export function listCrdFields(crd: unknown): ReadonlyMap<string, Schema> {
  return listNestedFields(crdSchema.parse(crd).spec.versions[0].schema.openAPIV3Schema);
}

/** Every schema in this one, by its path: `spec.policy.handOff[]`, `status.disruptedPods{}.pod`. */
function listNestedFields(one: unknown, path = ''): ReadonlyMap<string, Schema> {
  const found = new Map<string, Schema>();
  const visit = (value: unknown, at: string): void => {
    const parsed = schema.safeParse(value).data;
    if (parsed === undefined) return;
    found.set(at, parsed);
    visit(parsed['items'], `${at}[]`);
    visit(parsed['additionalProperties'], `${at}{}`);
    for (const [name, inner] of Object.entries(schema.safeParse(parsed['properties']).data ?? {})) {
      visit(inner, at === '' ? name : `${at}.${name}`);
    }
  };
  visit(one, path);
  return found;
}

/** Returns the fields that have no description in `kubectl explain`. */
export function findUndescribed(fields: ReadonlyMap<string, Schema>): readonly string[] {
  return [...fields]
    .filter(([path]) => /\w$/.test(path) && path !== 'metadata')
    .filter(([, { description }]) => typeof description !== 'string' || description.length < 9)
    .map(([path]) => path);
}
