// The suites in test/cluster run the blocks of the repair pages on a whole cluster. These tests need no cluster.
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { REPAIR_PAGES } from '../cluster/driver/terminal.ts';
import { readPage } from '../harness/docs/installation-pages.ts';

const BLOCKS = REPAIR_PAGES.flatMap((page) => [...readPage(page).matchAll(/^( *)```(?:sh )?(\w*)\n(.+?)\n\1```$/gms)])
  .map(([, , name, commands = '']) => ({ name, commands: commands.trimStart() }))
  .filter(({ name }) => name !== 'text');

test('each block of the pages is run on a cluster', () => {
  const scenarios = readdirSync(new URL('../cluster/repairs/scenarios', import.meta.url));
  const files = [
    ...scenarios.map((name) => `test/cluster/repairs/scenarios/${name}`),
    'test/cluster/repairs/install.ts',
    'test/cluster/repairs/page.ts',
    'test/cluster/nodes/scenarios/repairs.ts',
    'test/e2e/chart-after-repair.test.ts',
  ];
  const run = files.flatMap(
    (file) => readPage(file).match(/(?<=\b(follow|repeat|watch|readRepairCommands)\(')[a-z]+/g) ?? [],
  );
  expect(new Set(BLOCKS.map(({ name }) => name))).toEqual(new Set(run));
});

test('blocks with the same name have the same commands, because the tests run only the first', () => {
  for (const { name, commands } of BLOCKS) expect(commands).toBe(BLOCKS.find((block) => block.name === name)?.commands);
});

test('each section that changes the StatefulSet links to what to change in the chart', () => {
  const changesStatefulSet = /kubectl (patch|scale|set env) statefulset|#resume-rolling-updates\)[,.]/;
  const sections = [...REPAIR_PAGES, 'docs/restore.md', 'docs/operating.md', 'deploy/etcd/README.md']
    .flatMap((page) => readPage(page).split(/^#+ /m))
    .filter((section) => changesStatefulSet.test(section));
  expect(sections).not.toEqual([]);
  const unlinked = sections.filter((section) => !section.includes('#update-the-chart-or-the-manifests)'));
  expect(unlinked.map((section) => section.split('\n')[0])).toEqual([]);
});

test.each([
  ['EtcdGuardNoDisruptionAllowed', 'replace-member.md'],
  ['EtcdGuardNoLeader', 'repair.md#nodes-are-lost'],
  ['EtcdGuardUnverifiable', 'repair.md#nodes-are-lost'],
  ['EtcdGuardEtcdCallsTimeOut', 'repair.md#nodes-are-lost'],
  ['EtcdGuardDenialsStorm', 'replace-member.md'],
])('the runbook %s leads from a lost node to %s', (alert, link) => {
  const entries = readPage(`docs/runbooks/${alert}.md`).split(/^(?: *- |\| )|\n\n/m);
  expect(entries.filter((entry) => /\bnodes?\b/i.test(entry)).join('')).toContain(`(../${link})`);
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
