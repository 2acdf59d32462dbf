import type { KubernetesObject, V1StatefulSet } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { QUIET, ROOT, run } from '../driver/programs.ts';
import type { RepairedEtcd } from './etcd.ts';

export const isStatefulSet = (object: KubernetesObject): object is V1StatefulSet => object.kind === 'StatefulSet';

function parseManifests(text: string): KubernetesObject[] {
  return parseAllDocuments(text).map((document) => document.toJS());
}

/** Reads a file of the checkout, and replaces its placeholders. */
export function readManifests(file: string, values: Readonly<Record<string, string>> = {}): KubernetesObject[] {
  const text = readFileSync(join(ROOT, file), 'utf8');
  return parseManifests(text.replaceAll(/\b[A-Z_]+\b/g, (word) => values[word] ?? word));
}

/** Renders a kustomization, with the members' host names in this namespace. */
export async function render(directory: string, namespace: string): Promise<KubernetesObject[]> {
  const text = await run('kubectl', ['kustomize', directory], QUIET);
  return parseManifests(text.replaceAll('.etcd.etcd.svc', `.etcd.${namespace}.svc`));
}

export async function findEtcdImage({ namespace }: RepairedEtcd): Promise<string> {
  if (process.env['ETCD_IMAGE']) return process.env['ETCD_IMAGE'];
  const set = (await render('deploy/etcd', namespace)).find(isStatefulSet);
  const image = set?.spec?.template.spec?.containers[0]?.image;
  assert.ok(image, 'deploy/etcd names no image');
  return image;
}

/** Applies the objects in this etcd's namespace, whichever one they name. */
export async function apply({ namespace }: RepairedEtcd, objects: readonly KubernetesObject[]): Promise<void> {
  const items = structuredClone(objects);
  for (const { kind, metadata = {} } of items) metadata[kind === 'Namespace' ? 'name' : 'namespace'] = namespace;
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  await run('kubectl', ['apply', '--validate=false', '-f', '-'], { input });
}
