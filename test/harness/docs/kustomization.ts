import { readBlock } from './blocks.ts';

/** Returns the example of docs/install/kustomize.md, with more components in the order that the page asks for. */
export function addComponents(...directories: readonly string[]): string {
  const lines = directories.map((directory) => `  - ../${directory}\n`).join('');
  return readBlock('docs/install/kustomize.md:kustomization').replace(/^.*etcd-only$/m, `${lines}$&`);
}
