import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';

const containers = z.array(z.looseObject({ name: z.string(), image: z.string() }));
const shapesSchema = z.record(
  z.string(),
  z.strictObject({
    labels: z.record(z.string(), z.string()).optional(),
    containers,
    initContainers: containers.optional(),
  }),
);

/** What tells whether a pod runs etcd: its labels, and its containers as in a spec. */
export type Shape = z.infer<typeof shapesSchema>[string];

function readShapes(file: string): readonly (readonly [string, Shape])[] {
  const text = readFileSync(join(import.meta.dirname, '../fixtures/pods', file), 'utf8');
  return Object.entries(shapesSchema.parse(parse(text)));
}

export const MEMBERS = readShapes('members.yaml');
export const OTHERS = readShapes('others.yaml');

/** Metadata and spec of a pod, or of the template of a StatefulSet. */
export function buildPod({ labels, ...spec }: Shape) {
  return { metadata: { name: 'kv-0', namespace: 'default', ...(labels && { labels }) }, spec };
}
