// What releases have stored. test/fixtures/stored/README.md says what each file is.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { z } from 'zod';

const DIRECTORY = join(import.meta.dirname, '../fixtures/stored');

const objectSchema = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string(), namespace: z.string().exactOptional(), uid: z.string() }),
});
export type StoredObject = z.infer<typeof objectSchema>;

/** Returns each release that has a file of this name, with the file's path. */
export function listFixtures(name: string): readonly (readonly [release: string, path: string])[] {
  const fixtures = readdirSync(DIRECTORY)
    .map((release) => [release, join(DIRECTORY, release, name)] as const)
    .filter(([, path]) => existsSync(path));
  if (fixtures.length === 0) throw new Error(`no release has the fixture ${name}`);
  return fixtures;
}

export function readObjects(release: string, name: 'objects.yaml' | 'workload.yaml'): StoredObject[] {
  const documents = parseAllDocuments(readFileSync(join(DIRECTORY, release, name), 'utf8'));
  return documents.map((document) => objectSchema.parse(document.toJS()));
}

/** Returns the stored objects of a kind, as cases for `test.each`. */
export function listStored(kind: string) {
  const cases = listFixtures('objects.yaml').flatMap(([release]) =>
    readObjects(release, 'objects.yaml')
      .filter((object) => object.kind === kind)
      .map((object) => ({ release, name: object.metadata.name, object })),
  );
  if (cases.length === 0) throw new Error(`no release has stored a ${kind}`);
  return cases;
}

/** Returns the interrupted repairs in the files of this name, as cases for `test.each`. */
export function listRepairs<T>(name: 'restores.yaml' | 'replacements.yaml', schema: z.ZodType<T>) {
  return listFixtures(name).flatMap(([release, path]) =>
    Object.entries(z.record(z.string(), schema).parse(parse(readFileSync(path, 'utf8')))).map(([moment, stored]) => ({
      release,
      moment,
      stored,
    })),
  );
}
