// scripts/e2e-repairs.sh and test/nodes run the blocks of docs/repair.md on a whole cluster. These tests need no cluster.
import { expect, test } from 'vitest';
import { readPage } from '../harness/docs/installation-pages.ts';

const BLOCKS = [...readPage('docs/repair.md').matchAll(/^( *)```(?:sh )?(\w*)\n(.+?)\n\1```$/gms)]
  .map(([, , name, commands = '']) => ({ name, commands }))
  .filter(({ name }) => name !== 'text');

test('each block of the page is run on a cluster', () => {
  const scenes = ['steps', 'accidents', 'setups'].map((name) => readPage(`scripts/repairs/${name}.sh`)).join('');
  const run = [
    ...(scenes.match(/(?<=\b(follow|print_block) )[a-z]+/g) ?? []),
    ...(readPage('test/nodes/scenarios/repairs.ts').match(/(?<=follow\(')[a-z]+/g) ?? []),
  ];
  expect(new Set(BLOCKS.map(({ name }) => name))).toEqual(new Set(run));
});

test('the blocks are plain commands, and override the protection of a PVC only once its volume is retained', () => {
  for (const { commands } of BLOCKS) {
    for (const line of commands.split('\n')) expect(line).toMatch(/^ *(kubectl |etcd-guard restore |--)/);
    expect(commands).not.toMatch(/\$|#|deletionProtection/);
    expect(commands).not.toMatch(/(?<!"persistentVolumeReclaimPolicy":"Retain"[^]*) pvc .*break-glass/);
  }
});
