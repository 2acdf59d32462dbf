import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { DEPLOY, listKustomizations } from './manifests.ts';

/*
 * A patch by name moves its element to the front of the list. That would reorder the webhooks, which users patch by
 * index, and the variables of etcd, which refer to earlier ones. It also can't append to `args`, or merge the lists of
 * custom resources. So those are JSON patches, which must fail if another element is in the place that they expect.
 */

const operationsSchema = z.array(z.looseObject({ op: z.string(), path: z.string(), from: z.string().optional() }));

const JSON_PATCHES = listKustomizations().flatMap(({ path: folder, patches, patchesJson6902 }) =>
  [...patches, ...patchesJson6902].flatMap(({ path = 'kustomization.yaml', patch }) => {
    const file = join(folder, path);
    const parsed: unknown = parse(patch ?? readFileSync(join(DEPLOY, file), 'utf8'));
    return Array.isArray(parsed) ? [{ file, operations: operationsSchema.parse(parsed) }] : [];
  }),
);

/** The fields of those operations that have no value. */
const FIELDS_WITHOUT_VALUE: Readonly<Record<string, readonly string[]>> = {
  remove: ['op', 'path'],
  copy: ['from', 'op', 'path'],
  move: ['from', 'op', 'path'],
};

/** Returns `/a/0` and `/a/0/b/1` for `/a/0/b/1/c`. */
function listElements(path: string): readonly string[] {
  return Array.from(path.matchAll(/\/\d+(?=\/|$)/g), (match) => path.slice(0, match.index + match[0].length));
}

test.each(JSON_PATCHES)('$file tests each list element before it changes it by index', ({ operations }) => {
  const tested = new Set<string>();
  for (const { op, path, from = path } of operations) {
    if (op === 'test') for (const element of listElements(path)) tested.add(element);
    expect(listElements(from).filter((element) => !tested.has(element))).toEqual([]);
    if (op === 'copy') tested.add(path);
    if (op === 'move') tested.delete(from);
  }
});

test.each(JSON_PATCHES)('$file has only complete operations, since one without its value is skipped', (patch) => {
  for (const operation of patch.operations) {
    expect(Object.keys(operation).toSorted()).toEqual(FIELDS_WITHOUT_VALUE[operation.op] ?? ['op', 'path', 'value']);
  }
});
