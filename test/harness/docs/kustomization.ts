import { readBlock } from './blocks.ts';

/** Returns the example of docs/install/kustomize.md, with these components in place of its own. */
export function setComponents(...directories: readonly string[]): string {
  const lines = directories.map((directory) => `  - ../${directory}\n`).join('');
  return readBlock('docs/install/kustomize.md:kustomization').replace(/(?<=^components:\n)[^]*/m, lines);
}
