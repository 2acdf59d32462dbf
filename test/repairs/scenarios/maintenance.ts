// Repairs of docs/repair.md that need no restore.
import { findMemberRow } from '../../driver/member-table.ts';
import { kubectl } from '../../driver/programs.ts';
import { enableAuthentication } from '../access.ts';
import { raiseCorruptAlarm } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install, installWithTls, makeCertificates } from '../install.ts';
import { checkKeys, putMegabyte } from '../keys.ts';
import { settle } from '../protection.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';

const VIA = 'etcd-0';

async function replaceLeader({ etcd, page }: Site): Promise<void> {
  // With the strategy as Helm charts write it, and the pod that a rollout reaches last.
  await etcd.setStrategy({ rollingUpdate: null });
  const handoff = ['etcd-guard', 'handoff', '--to', 'etcd-0', '-n', etcd.namespace, '--yes'];
  await retry('etcd-0 leads', () => kubectl('exec', '-n', 'etcd-guard', 'deploy/etcd-guard', '--', ...handoff));
  await page.pasteReplacement('etcd-0');
  await checkKeys(etcd, ['first']);
}

async function removeMemberWithoutPod({ etcd, page }: Site): Promise<void> {
  const add = ['member', 'add', 'etcd-3', `--peer-urls=${etcd.getPeerUrl('etcd-3')}`];
  await retry('etcd-3 is added', () => etcd.etcdctl(VIA, add));
  const { id } = findMemberRow(await page.follow('list', { VIA }), 'etcd-3');
  await page.repeat('remove', { VIA, ID: id });
}

async function clearCorruptAlarm({ etcd, page }: Site): Promise<void> {
  const id = await etcd.readMemberId('etcd-2');
  await raiseCorruptAlarm(etcd, 'etcd-2');
  await page.watch('alarms', { VIA }, /CORRUPT/);
  await page.follow('hashes', { VIA });
  await page.repeat('remove', { VIA, ID: id });
  await page.repeat('disarm', { VIA });
  await page.repeat('add', { VIA, POD: 'etcd-2', PVC: 'data-etcd-2', URL: etcd.getPeerUrl('etcd-2') });
  await checkKeys(etcd, ['first']);
}

async function exceedQuota(etcd: RepairedEtcd): Promise<void> {
  try {
    for (let count = 0; count < 20; count++) await putMegabyte(etcd, 'large');
  } catch {
    // The alarm shows whether the quota was the cause.
  }
}

async function clearNoSpaceAlarm({ etcd, page }: Site): Promise<void> {
  await exceedQuota(etcd);
  await page.watch('alarms', { VIA }, /NOSPACE/);
  await page.follow('nospace', { VIA, REVISION: await etcd.readStatus(VIA, 'Revision') });
  await page.follow('disarm', { VIA });
}

export const members: Scenario = {
  name: 'members',
  summary: 'members are replaced and removed, and alarms are cleared',
  keeps: ['first'],
  async run(site) {
    await install(site.etcd, { sidecar: true, env: { ETCD_QUOTA_BACKEND_BYTES: '4194304' } });
    await replaceLeader(site);
    await removeMemberWithoutPod(site);
    await clearCorruptAlarm(site);
    await clearNoSpaceAlarm(site);
  },
};

/** There is no terminal to type the passwords on. */
function avoidPrompts(commands: string): string {
  return commands.replace('root user passwd', 'root:first user passwd --interactive=false');
}

export const credentials: Scenario = {
  name: 'credentials',
  summary: 'a new CA and a new password',
  keeps: ['first'],
  async run({ etcd, page }) {
    await installWithTls(etcd, { env: { ETCD_BCRYPT_COST: '4' } });
    await makeCertificates(etcd, 'other-authority');
    await page.follow('authority', { PODS: etcd.members.join(' ') });
    await checkKeys(etcd, ['first']);

    await enableAuthentication(etcd, 'first');
    const words = { VIA, SECRET: 'etcd-login', PASSWORD: 'second' };
    await page.follow('password', words, { edit: avoidPrompts, input: 'second\n' });
    etcd.etcdctlFlags.push('--user=root:second');
    await settle(etcd);
    await page.pasteReplacement('etcd-2');
  },
};
