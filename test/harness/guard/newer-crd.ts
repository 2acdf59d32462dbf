import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';

const CRD = fileURLToPath(new URL('../../../deploy/webhook/10-crd.yaml', import.meta.url));

/** Returns the CRD as a future version may have it, with more fields and more values wherever possible. */
export async function buildNewerCrd(): Promise<unknown> {
  return parse(await readFile(CRD, 'utf8'), (key, value: unknown) => {
    if (typeof value !== 'object' || value === null || !('type' in value)) return value;
    if (value.type === 'string' && 'enum' in value) {
      return Object.fromEntries(Object.entries(value).filter(([name]) => name !== 'enum'));
    }
    const isClosed = key === 'selector' || key === 'metadata';
    return value.type === 'object' && !isClosed ? { ...value, 'x-kubernetes-preserve-unknown-fields': true } : value;
  });
}
