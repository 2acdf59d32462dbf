// Repairs while etcd-guard may not read etcd's credentials. It asks etcd by its metrics, or else keeps only the data.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { findMemberRow } from '../../driver/member-table.ts';
import { findPrintedInit } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { crash } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { awaitKeys } from '../keys.ts';
import { logInByShell } from '../login.ts';
import { Page } from '../page.ts';
import { awaitGuarded } from '../protection.ts';
import { DONE, forceFrom } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { expectBitnamiLineToStop, removeMember, resumeUpdates, VIA } from '../steps.ts';
import type { Variant } from '../variant.ts';
import {
  awaitGuardedByMetrics,
  followEvent,
  installChart,
  installWithCertificates,
  prepareChart,
  ROOT_PASSWORD,
} from '../without-credentials.ts';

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

/** Makes etcd-2 the leader, and then takes the leadership from it as step 5 of "Replace a member by hand" does. */
async function moveLeaderByHand({ etcd, page }: Site): Promise<void> {
  const awaitLeader = (pod: string) =>
    waitUntil(`the EtcdGuard shows ${pod} as the leader`, async () => (await etcd.readGuard())?.status?.leader === pod);
  const leader = await waitUntil('the EtcdGuard shows a leader', async () => (await etcd.readGuard())?.status?.leader);
  await etcd.etcdctl(leader, ['move-leader', await etcd.readMemberId('etcd-2')]);
  await awaitLeader('etcd-2');
  await page.follow('docs/repair/members.md:move-leader', { POD: 'etcd-2', OTHER: await etcd.readMemberId(VIA) });
  await awaitLeader(VIA);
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

export const metricsPassword: Scenario = {
  name: 'metrics-password',
  summary: "without etcd's password: a restore, `replace`, and the line for Bitnami's image, which is then run with it",
  keeps: ['first'],
  async run(site) {
    const { etcd, terminal, restore } = site;
    await installChart(etcd, await prepareChart(etcd, { shell: true }), PASSWORD);
    writeFileSync(join(terminal.directory, 'password.txt'), `${PASSWORD}\n`);
    const login = ['--password-file', 'password.txt'];
    await restore.expect(DONE, /Restored/, [...forceFrom(VIA), ...login]);
    await etcd.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=10m');
    await awaitGuardedByMetrics(etcd);

    const page = new Page(etcd, terminal);
    page.addEdit(logInByShell(site, ROOT_PASSWORD));
    page.addOptions('etcd-guard replace POD', login.join(' '));
    const refusal = await page.attempt('docs/repair/members.md:replace', { POD: 'etcd-2' }, { input: 'yes\n' });
    assert.equal(refusal.exitCode, 1, refusal.output);

    await page.follow('docs/repair/members.md:prepare');
    await moveLeaderByHand({ ...site, page });
    await replaceWithoutCredentials({ ...site, page });
    await awaitGuardedByMetrics(etcd);

    await terminal.paste(findPrintedInit(refusal.output));
    await etcd.awaitCredentialsInUse();
    await awaitGuarded(etcd);
    await etcd.awaitHealthyVoters(3);
    await replaceWithCredentials({ ...site, page });
    await resumeUpdates(site);
  },
};

export const metricsTls: Scenario = {
  name: 'metrics-tls',
  summary: 'without a client certificate, but with a metrics URL: a restore, and a member is replaced by hand',
  keeps: ['first'],
  async run(site) {
    const { etcd, terminal } = site;
    const page = new Page(etcd, terminal);
    page.addOptions('etcdctl', readBlock('docs/repair/README.md:tls'));
    await installWithCertificates(etcd, { sidecar: true });
    await awaitGuardedByMetrics(etcd);
    await crash(etcd, 'etcd-0');
    await crash(etcd, 'etcd-2');
    await page.watch('docs/repair/README.md:quorum', { POD: 'etcd-1' }, /is unhealthy/);
    await page.follow('docs/repair/lost-quorum.md:survivor', { POD: 'etcd-1' }, { input: 'yes\n' });
    await etcd.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=10m');
    await awaitGuardedByMetrics(etcd);

    await page.follow('docs/repair/members.md:prepare');
    const words = await removeMember({ ...site, page }, await findFollower(etcd));
    assert.match(await page.follow('docs/repair/members.md:wait-for-pvc', words), /server dry run/);
    await page.follow('docs/repair/members.md:add', words);
    await resumeUpdates(site);
    await awaitGuardedByMetrics(etcd);
  },
};

/** Only the pod itself can read its metrics, so the kubelet can't probe them either. */
const METRICS_ON_LOOPBACK: Variant = {
  env: { ETCD_LISTEN_METRICS_URLS: 'http://127.0.0.1:2381' },
  withoutProbes: ['livenessProbe', 'startupProbe'],
  container: { readinessProbe: { tcpSocket: { port: 'client' }, periodSeconds: 2 } },
};

export const dataOnly: Scenario = {
  name: 'data-only',
  summary: "without a client certificate or a metrics URL: a restore, and the line for Bitnami's image",
  keeps: ['first'],
  async run(site) {
    const { etcd, terminal, restore } = site;
    await installWithCertificates(etcd, METRICS_ON_LOOPBACK);
    await restore.expect(DONE, /Restored/, forceFrom(VIA));
    await etcd.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=10m');
    assert.match(await etcd.kubectl('get', 'etcdguards'), /NeedsSecrets/);

    const page = new Page(etcd, terminal);
    page.addOptions('etcdctl', readBlock('docs/repair/README.md:tls'));
    await page.follow('docs/repair/members.md:prepare');
    await replaceWithoutCredentials({ ...site, page });

    await followEvent(site);
    await resumeUpdates(site);
  },
};
