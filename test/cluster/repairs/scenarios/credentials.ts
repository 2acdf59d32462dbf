// An etcd cluster with TLS and a password, whose image has no shell.
import type { V1Secret } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readShownOutput } from '../../../harness/docs/blocks.ts';
import { encode } from '../../driver/etcd.ts';
import { getScope } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { enableAuthentication } from '../access.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { installEtcdPrograms } from '../etcd-programs.ts';
import { installWithTls, makeCertificates } from '../install.ts';
import { checkKeys } from '../keys.ts';
import { forwardPort, logInByForward, saveClientFiles } from '../login.ts';
import { Page } from '../page.ts';
import { settle } from '../protection.ts';
import type { Scenario, Site } from '../scenario.ts';
import { removeMember, resumeUpdates, transferLeadership, VIA } from '../steps.ts';

const OLD_PASSWORD = `former "pass' $HOME`;
const NEW_PASSWORD = String.raw`latest"pass'$HOME\n:%s`;
/** As in Bitnami's chart. */
const KEY = 'etcd-root-password';

/** Follows "Replace a member by hand" from its first step to its last, for the leader. */
async function replaceLeader(site: Site): Promise<void> {
  const { etcd, terminal } = site;
  const page = new Page(etcd, terminal);
  const readClaimUid = () => etcd.kubectl('get', 'pvc', 'data-etcd-2', '-o', 'jsonpath={.metadata.uid}');
  const oldUid = await readClaimUid();
  await transferLeadership(etcd, 'etcd-2');
  writeFileSync(join(terminal.directory, 'old.txt'), `${OLD_PASSWORD}\n`);
  page.addEdit(await logInByForward(site, { SECRET: 'etcd-login', KEY }, VIA));
  page.addOptions('etcd-guard restore NAME -n NS', '--password-file old.txt');

  await page.watch('docs/repair/README.md:quorum', { POD: VIA }, /is healthy/);
  assert.match(await page.follow('docs/repair/members.md:show'), /^etcd-0 +\d+ +100 /m);
  await page.follow('docs/repair/README.md:save', { POD: VIA, FILE: 'backup.db' });
  assert.ok(terminal.listFiles().includes('backup.db'));
  await page.follow('docs/repair/members.md:prepare');
  await page.follow('docs/repair/members.md:handoff', { POD: 'etcd-2' });
  const leader = await etcd.readField(VIA, ['endpoint', 'status'], 'Leader');
  assert.notEqual(leader, await etcd.readStatus('etcd-2', 'MemberID'));
  await page.repeat('docs/repair/members.md:add', await removeMember({ ...site, page }, 'etcd-2'));
  await resumeUpdates(site);
  assert.notEqual(await readClaimUid(), oldUid);
}

async function changePassword(site: Site): Promise<void> {
  const { etcd, terminal, page } = site;
  const { user, password } = JSON.parse(await page.follow('docs/repair/alarms-and-credentials.md:secret'));
  assert.deepEqual(
    { user, password: { ...password, name: 'etcd' } },
    JSON.parse(readShownOutput('docs/repair/alarms-and-credentials.md:secret')),
  );
  const PORT = await forwardPort(site, VIA);
  const words = { PORT, USER: user, SECRET: password.name, KEY: password.key, FILE: 'new.txt' };
  const change = (text: string) => {
    writeFileSync(join(terminal.directory, 'new.txt'), text);
    // The trace shows the arguments of each command.
    return page.attempt('docs/repair/alarms-and-credentials.md:password-forward', words, {
      env: { SHELLOPTS: 'xtrace' },
    });
  };
  page.addOptions('etcdctl', await saveClientFiles(site));

  for (const unusable of ['two words\n', 'windows\r\n', '\n', '']) {
    const { exitCode, output } = await change(unusable);
    assert.notEqual(exitCode, 0);
    assert.doesNotMatch(output, /etcdctl/);
  }
  const { exitCode, output } = await change(`${NEW_PASSWORD}\n`);
  assert.equal(exitCode, 0, output);
  assert.match(output, /\+ etcdctl .* user passwd/);
  assert.doesNotMatch(output, /latest/);
  const { data } = await etcd.cluster.request<V1Secret>('GET', `${etcd.path}/secrets/etcd-login`);
  assert.deepEqual(data, { [KEY]: encode(NEW_PASSWORD) });
}

export const credentials: Scenario = {
  name: 'credentials',
  summary: 'a new CA, a member is replaced by hand with TLS and a password, and a new password',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await installWithTls(etcd, { scripted: true, env: { ETCD_BCRYPT_COST: '4' } });
    const terminal = new Terminal({ env: await installEtcdPrograms(site, 'etcdctl') });
    const withEtcdctl = { ...site, terminal, page: new Page(etcd, terminal) };
    await makeCertificates(etcd, 'other-authority');
    await page.follow('docs/repair/alarms-and-credentials.md:authority', { PODS: etcd.members.join(' ') });
    await checkKeys(etcd, ['first']);

    await enableAuthentication(etcd, OLD_PASSWORD, KEY);
    etcd.etcdctlFlags.push(`--user=root:${OLD_PASSWORD}`);
    await replaceLeader(withEtcdctl);

    await changePassword(withEtcdctl);
    // The last --user counts.
    etcd.etcdctlFlags.push(`--user=root:${NEW_PASSWORD}`);
    await settle(etcd);
  },
};

/** Makes all of etcd's Secrets trust these authorities. Their certificates stay. */
async function trust(etcd: RepairedEtcd, ...authorities: readonly string[]): Promise<void> {
  const bundle = authorities.map((name) => readFileSync(join(getScope().directory, name, 'ca.crt'), 'utf8')).join('');
  await patchSecrets(etcd, () => ({ 'ca.crt': bundle }));
}

async function useCertificates(etcd: RepairedEtcd, authority: string): Promise<void> {
  const read = (file: string) => readFileSync(join(getScope().directory, authority, file), 'utf8');
  await patchSecrets(etcd, (name) => ({ 'tls.crt': read(`${name}.crt`), 'tls.key': read(`${name}.key`) }));
}

async function patchSecrets(etcd: RepairedEtcd, getData: (name: string) => object): Promise<void> {
  for (const name of ['etcd-peer', 'etcd-server', 'etcd-client']) {
    await etcd.cluster.patch(`${etcd.path}/secrets/${name}-tls`, { stringData: getData(name) });
  }
}

export const authorities: Scenario = {
  name: 'authorities',
  summary: 'a new CA in three rolling updates',
  keeps: ['first'],
  async run({ etcd }) {
    const rollOut = async (): Promise<void> => {
      await etcd.kubectl('rollout', 'restart', 'statefulset/etcd');
      await settle(etcd);
    };
    await installWithTls(etcd);
    await makeCertificates(etcd, 'other-authority', { DRY_RUN: '1' });
    await trust(etcd, 'authority', 'other-authority');
    await rollOut();
    await useCertificates(etcd, 'other-authority');
    await rollOut();
    await trust(etcd, 'other-authority');
    await rollOut();
  },
};
