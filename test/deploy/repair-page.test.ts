// test/repairs and test/nodes run the blocks of docs/repair.md on a whole cluster. These tests need no cluster.
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readPage } from '../harness/docs/installation-pages.ts';

const BLOCKS = [...readPage('docs/repair.md').matchAll(/^( *)```(?:sh )?(\w*)\n(.+?)\n\1```$/gms)]
  .map(([, , name, commands = '']) => ({ name, commands }))
  .filter(({ name }) => name !== 'text');

test('each block of the page is run on a cluster', () => {
  const scenarios = readdirSync(new URL('../repairs/scenarios', import.meta.url));
  const files = [
    ...scenarios.map((name) => `test/repairs/scenarios/${name}`),
    'test/repairs/install.ts',
    'test/repairs/page.ts',
    'test/nodes/scenarios/repairs.ts',
  ];
  const run = files.flatMap(
    (file) => readPage(file).match(/(?<=\b(follow|repeat|watch|readCommands)\(')[a-z]+/g) ?? [],
  );
  expect(new Set(BLOCKS.map(({ name }) => name))).toEqual(new Set(run));
});

test('the blocks are plain commands, and override the protection of a PVC only once its volume is retained', () => {
  for (const { commands } of BLOCKS) {
    for (const line of commands.split('\n')) expect(line).toMatch(/^ *(kubectl |etcd-guard restore |--)/);
    expect(commands).not.toMatch(/\$|#|deletionProtection/);
    expect(commands).not.toMatch(/(?<!"persistentVolumeReclaimPolicy":"Retain"[^]*) pvc .*break-glass/);
  }
});

test('a block that edits the pod template turns rolling updates off first, and only the last step turns them on', () => {
  const edits = BLOCKS.filter(({ commands }) => /set env|"template"/.test(commands));
  expect(edits).not.toEqual([]);
  for (const { commands } of edits) expect(commands).toMatch(/"OnDelete","rollingUpdate":null[^]*(set env|"template")/);
  expect(BLOCKS.filter(({ commands }) => commands.includes('"RollingUpdate"'))).toMatchObject([{ name: 'resume' }]);
});
