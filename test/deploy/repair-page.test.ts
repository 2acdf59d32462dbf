// The suites in test/cluster run the blocks of the repair pages on a whole cluster. These tests need no cluster.
import { expect, test } from 'vitest';
import { listPageBlocks } from '../harness/docs/blocks.ts';
import { readPage } from '../harness/docs/pages.ts';

const REPAIR_PAGES = [
  'docs/repair/README.md',
  'docs/repair/lost-quorum.md',
  'docs/repair/members.md',
  'docs/repair/alarms-and-credentials.md',
];
const BLOCKS = REPAIR_PAGES.flatMap(listPageBlocks)
  .filter(({ language }) => language !== 'text')
  .map(({ name, text }) => ({ name, commands: text.trimEnd() }));

/** These work on a copy of the database, on the user's own machine. */
const BLOCKS_FOR_A_COPY = new Set<unknown>(['revision', 'local-etcd', 'reset-password']);

test('each section that changes the StatefulSet links to what to change in the chart', () => {
  const changesStatefulSet = /kubectl (patch|scale|set env) statefulset|#resume-rolling-updates\)[,.]/;
  const sections = [...REPAIR_PAGES, 'docs/reference/restore.md', 'docs/operate/operating.md', 'deploy/etcd/README.md']
    .flatMap((page) => readPage(page).split(/^#+ /m))
    .filter((section) => changesStatefulSet.test(section));
  expect(sections).not.toEqual([]);
  const unlinked = sections.filter((section) => !section.includes('#update-the-chart-or-the-manifests)'));
  expect(unlinked.map((section) => section.split('\n')[0])).toEqual([]);
});

test.each([
  'EtcdGuardNoDisruptionAllowed',
  'EtcdGuardNoLeader',
  'EtcdGuardUnverifiable',
  'EtcdGuardEtcdCallsTimeOut',
  'EtcdGuardDenialsStorm',
])('the runbook %s leads from a lost node to the start of the repairs', (alert) => {
  const entries = readPage(`docs/runbooks/${alert}.md`).split(/^(?: *- |\| )|\n\n/m);
  expect(entries.filter((entry) => /\bnodes?\b/i.test(entry)).join('')).toContain('(../repair/README.md)');
});

test('the blocks are plain commands, and override the protection of a PVC only once its volume is retained', () => {
  for (const { name, commands } of BLOCKS) {
    const plain = commands
      // Only a dry run may be repeated, because a later attempt could delete a new object of the same name.
      .replace(/^for try in \$\(seq \d+\); do ([^&;]* --dry-run=server [^&;]*) && break; sleep \d+; done$/, '$1')
      // The error of a dry run may decide whether the other commands run.
      .replace(/^! echo "\$\(([^&;]* --dry-run=server) 2>&1\)" \| grep -E '[^']*' &&/, '$1 &&')
      // A password reaches etcdctl through the shell in its pod, or through the variable of a local etcdctl.
      .replace(/^ *printf \S+ \w+:"\$\((kubectl .*)\)"/m, '$1')
      .replace(/^ *ETCDCTL_USER=\w+:"\$\((kubectl .*)\)"/m, '$1');
    const lines = plain
      .replaceAll('\\\n', '')
      .split('\n')
      .filter((line) => !(BLOCKS_FOR_A_COPY.has(name) && /^ *(mv|openssl|etcd|etcdctl|etcdutl) /.test(line)));
    for (const line of lines) expect(line).toMatch(/^ *(kubectl |etcd-guard (restore|replace) |jq |rm |SSH |--)/);
    expect(commands.replace('ETCDCTL_USER=$login', '')).not.toMatch(/\$\w|#|deletionProtection/);
    // A trailing dash removes the override.
    expect(commands).not.toMatch(/(?<!"persistentVolumeReclaimPolicy":"Retain"[^]*) pvc .*break-glass(?!-$)/m);
  }
});

test('a block that edits the pod template turns rolling updates off first, and only the last step turns them on', () => {
  const edits = BLOCKS.filter(({ commands }) => /set env|"template"/.test(commands));
  expect(edits).not.toEqual([]);
  for (const { commands } of edits) expect(commands).toMatch(/"OnDelete","rollingUpdate":null[^]*(set env|"template")/);
  expect(BLOCKS.filter(({ commands }) => commands.includes('"RollingUpdate"'))).toMatchObject([{ name: 'resume' }]);
});
