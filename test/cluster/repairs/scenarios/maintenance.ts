// Repairs that need no restore.
import assert from 'node:assert/strict';
import { findMemberRow } from '../../driver/member-table.ts';
import { waitUntil } from '../../driver/wait.ts';
import { raiseCorruptAlarm } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install, switchToOrderedReady } from '../install.ts';
import { checkKeys, putMegabyte } from '../keys.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { resumeUpdates, transferLeadership, VIA } from '../steps.ts';

async function removeMemberWithoutPod({ etcd, page }: Site): Promise<void> {
  const add = ['member', 'add', 'etcd-3', `--peer-urls=${etcd.getPeerUrl('etcd-3')}`];
  await retry('etcd-3 is added', () => etcd.etcdctl(VIA, add));
  const { id } = findMemberRow(await page.follow('docs/repair/members.md:list', { VIA }), 'etcd-3');
  await page.repeat('docs/repair/members.md:remove', { VIA, ID: id });
}

async function clearCorruptAlarm(site: Site): Promise<void> {
  const { etcd, page } = site;
  await transferLeadership(etcd, VIA);
  const id = await etcd.readMemberId('etcd-2');
  await raiseCorruptAlarm(etcd, 'etcd-2');
  await page.watch('docs/repair/alarms-and-credentials.md:alarms', { VIA }, /CORRUPT/);
  await page.watch('docs/repair/README.md:quorum', { POD: VIA }, /Active Alarm/);
  await page.follow('docs/repair/alarms-and-credentials.md:hashes', { VIA });
  await page.follow('docs/repair/members.md:prepare');
  await page.repeat('docs/repair/members.md:remove', { VIA, ID: id });
  await page.repeat('docs/repair/alarms-and-credentials.md:disarm', { VIA });
  await page.repeat('docs/repair/members.md:add', {
    VIA,
    POD: 'etcd-2',
    PVC: 'data-etcd-2',
    URL: etcd.getPeerUrl('etcd-2'),
  });
  await resumeUpdates(site);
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
  await page.watch('docs/repair/alarms-and-credentials.md:alarms', { VIA }, /NOSPACE/);
  await page.watch('docs/repair/README.md:quorum', { POD: VIA }, /Active Alarm/);
  await page.follow('docs/repair/alarms-and-credentials.md:nospace', {
    VIA,
    REVISION: await etcd.readStatus(VIA, 'Revision'),
  });
  await page.follow('docs/repair/alarms-and-credentials.md:disarm', { VIA });
}

async function raiseQuota({ etcd, page }: Site): Promise<void> {
  await exceedQuota(etcd);
  await page.watch('docs/repair/alarms-and-credentials.md:alarms', { VIA }, /NOSPACE/);
  await etcd.kubectl('set', 'env', 'statefulset/etcd', '-c', 'etcd', 'ETCD_QUOTA_BACKEND_BYTES=1073741824');
  await etcd.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=5m');
  await page.follow('docs/repair/alarms-and-credentials.md:disarm', { VIA });
  await putMegabyte(etcd, 'large');
}

export const members: Scenario = {
  name: 'members',
  summary: 'a member without a pod is removed, and alarms are cleared',
  keeps: ['first'],
  async run(site) {
    await install(site.etcd, { sidecar: true, env: { ETCD_QUOTA_BACKEND_BYTES: '4194304' } });
    await removeMemberWithoutPod(site);
    await clearCorruptAlarm(site);
    await clearNoSpaceAlarm(site);
    await raiseQuota(site);
  },
};

/** Follows "A learner does not catch up". */
async function correctLearner({ etcd, page }: Site): Promise<void> {
  const wrongUrl = etcd.getPeerUrl('etcd-3').replace(':2380', ':2390');
  const add = ['member', 'add', 'etcd-3', '--learner', `--peer-urls=${wrongUrl}`];
  await retry('etcd-3 is added', () => etcd.etcdctl(VIA, add));
  const list = () => page.follow('docs/repair/members.md:list', { VIA });
  await page.repeat('docs/repair/members.md:remove', { VIA, ID: findMemberRow(await list(), 'etcd-3').id });
  await page.repeat('docs/repair/members.md:learner', { VIA, POD: 'etcd-3', URL: etcd.getPeerUrl('etcd-3') });
  const table = await list();
  assert.match(table, /etcd-3\.etcd.* true/);
  await page.follow('docs/repair/members.md:prepare');
  await etcd.setInitialCluster([...etcd.members, 'etcd-3']);
  await etcd.kubectl('scale', 'statefulset/etcd', '--replicas=4');
  await page.repeat('docs/repair/members.md:promote', { VIA, ID: findMemberRow(table, 'etcd-3').id });
  await etcd.awaitHealthyVoters(4);
}

export const missing: Scenario = {
  name: 'missing',
  summary: 'OrderedReady creates only the first pod after a stop; then a learner with a wrong URL is corrected',
  keeps: ['first'],
  async run(site) {
    const { etcd, page } = site;
    await install(etcd, { set: { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } } });
    const words = { FILE: 'statefulset.yaml' };
    await switchToOrderedReady(etcd);
    await etcd.patchGuard({ suspend: true });
    await etcd.kubectl('delete', 'pod', ...etcd.members, '--wait=false');
    await etcd.patchGuard({ suspend: false });
    await waitUntil('only etcd-0 runs', () => etcd.pods.size === 1 && etcd.isRunning('etcd-0'));

    await page.watch('docs/repair/README.md:quorum', { POD: 'etcd-0' }, /is unhealthy.*context deadline exceeded/);
    await page.follow('docs/repair/lost-quorum.md:parallel', words);
    await page.follow('docs/repair/lost-quorum.md:recreate', words);
    await checkKeys(etcd, ['first']);
    await correctLearner(site);
    await page.follow('docs/repair/members.md:resume');
    // The final check expects the leader among the first three members.
    await transferLeadership(etcd, 'etcd-0');
  },
};
