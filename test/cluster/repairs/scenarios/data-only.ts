// Repairs beside an EtcdGuard that keeps only the data, because etcd-guard may not read etcd's password.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { findMemberRow } from '../../driver/member-table.ts';
import { findPrintedBlocks } from '../../driver/terminal.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { awaitKeys } from '../keys.ts';
import { Page } from '../page.ts';
import { awaitGuarded } from '../protection.ts';
import { DONE, forceFrom } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { expectBitnamiLineToStop, resumeUpdates, VIA } from '../steps.ts';
import { installChart, prepareChart, ROOT_PASSWORD } from '../without-credentials.ts';

const PASSWORD = 'secret';

type Words = Parameters<typeof expectBitnamiLineToStop>[1];

async function findFollower(etcd: RepairedEtcd): Promise<string> {
  const leader = await etcd.readField(VIA, ['endpoint', 'status'], 'Leader');
  return leader === (await etcd.readStatus('etcd-2', 'MemberID')) ? 'etcd-1' : 'etcd-2';
}

/**
 * Replaces a Ready follower with the line for Bitnami's image, which `clearTheWay` first expects to stop. The test adds
 * the member, as the start script would.
 */
async function replaceFollower({ etcd, page }: Site, clearTheWay: (words: Words) => Promise<void>): Promise<void> {
  const POD = await findFollower(etcd);
  const { id, peerUrl } = findMemberRow(await page.repeat('docs/repair/members.md:list', { VIA }), POD);
  const words = { VIA, ID: id, POD, PVC: `data-${POD}` };
  await clearTheWay(words);
  // Once the member is removed, each repetition fails at the removal, so a denied deletion fails the scenario.
  await page.repeat('docs/repair/members.md:bitnami', words);
  await retry(`${POD} is added`, () => etcd.etcdctl(VIA, ['member', 'add', POD, `--peer-urls=${peerUrl}`]));
  await awaitKeys(etcd, POD, 'first');
}

async function expireBreakGlass(etcd: RepairedEtcd, claim: string): Promise<void> {
  const annotations = ['etcd-guard.io/break-glass=earlier', 'etcd-guard.io/break-glass-until=2020-01-01T00:00:00Z'];
  await etcd.kubectl('annotate', 'pvc', claim, '--overwrite', ...annotations);
}

async function replaceWithoutCredentials(site: Site): Promise<void> {
  await replaceFollower(site, async (words) => {
    await expectBitnamiLineToStop(site, words, /no credentials/);
    await expireBreakGlass(site.etcd, words.PVC);
    await expectBitnamiLineToStop(site, words, /no credentials.*break-glass is not active/);
    const annotate = readBlock('docs/operate/overrides.md:break-glass', { NS: site.etcd.namespace, REASON: 'repair' });
    await site.terminal.paste(annotate.replace('pod POD', `pvc ${words.PVC}`));
  });
}

async function replaceWithCredentials(site: Site): Promise<void> {
  await replaceFollower(site, async (words) => {
    await expireBreakGlass(site.etcd, words.PVC);
    await site.etcd.kubectl('label', 'pvc', words.PVC, 'etcd-guard.io/protect=disabled');
    await expectBitnamiLineToStop(site, words, /break-glass is not active/);
    await site.page.follow('docs/repair/members.md:ask-etcd', words);
  });
}

export const dataOnly: Scenario = {
  name: 'data-only',
  summary: "without etcd's password: a restore, `replace`, and the line for Bitnami's image, which is then run with it",
  keeps: ['first'],
  async run(site) {
    const { etcd, terminal, restore } = site;
    await installChart(etcd, await prepareChart(etcd), PASSWORD);
    writeFileSync(join(terminal.directory, 'password.txt'), `${PASSWORD}\n`);
    const login = ['--password-file', 'password.txt'];
    await restore.expect(DONE, /Restored/, [...forceFrom(VIA), ...login]);
    await etcd.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=10m');

    const page = new Page(etcd, terminal);
    page.addOptions('etcdctl', readBlock('docs/repair/README.md:login', ROOT_PASSWORD));
    page.addOptions('etcd-guard replace POD', login.join(' '));
    const refusal = await page.attempt('docs/repair/members.md:replace', { POD: 'etcd-2' }, { input: 'yes\n' });
    assert.equal(refusal.exitCode, 1, refusal.output);
    const init = findPrintedBlocks(refusal.output).find((block) => block.includes(' init '));
    assert.ok(init, refusal.output);

    await page.follow('docs/repair/members.md:prepare');
    await replaceWithoutCredentials({ ...site, page });

    await terminal.paste(`${init.trim()} | kubectl apply -f -`);
    await awaitGuarded(etcd);
    await etcd.awaitHealthyVoters(3);
    await replaceWithCredentials({ ...site, page });
    await resumeUpdates(site);
  },
};
