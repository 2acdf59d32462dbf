// scripts/e2e-repairs.sh runs the blocks of docs/repair.md on a whole cluster. These tests need no cluster.
import { expect, test } from 'vitest';
import { readPage } from '../harness/installation-pages.ts';

const BLOCKS = [...readPage('docs/repair.md').matchAll(/^```(?:sh )?(\w*)\n(.+?)\n```$/gms)];

test('scripts/e2e-repairs.sh runs each block of the page', () => {
  const scenes = ['steps', 'accidents', 'setups'].map((name) => readPage(`scripts/repairs/${name}.sh`)).join('');
  const run = scenes.match(/(?<=\b(follow|print_block) )[a-z]+/g);
  expect(new Set(BLOCKS.map(([, name]) => name))).toEqual(new Set(run));
});

test('the blocks are plain commands, and none overrides the protection of a PVC', () => {
  for (const [, , block = ''] of BLOCKS) {
    for (const line of block.split('\n')) expect(line).toMatch(/^ *(kubectl |etcd-guard restore |--)/);
    expect(block).not.toMatch(/\$|#|break-glass|deletionProtection/);
  }
});
