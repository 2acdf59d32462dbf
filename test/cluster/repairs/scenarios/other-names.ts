// Repairs of an etcd whose PVCs have no sign of etcd, so that the admission policy decides their deletion.
import assert from 'node:assert/strict';
import { findMemberRow } from '../../driver/member-table.ts';
import { defer } from '../../driver/scope.ts';
import { findPrintedBlocks } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { crash } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { checkKeys, writeKeys } from '../keys.ts';
import { DONE, forceFrom, UNDO } from '../restore.ts';
import type { Scenario, Site } from '../scenario.ts';
import { expectBitnamiLineToStop, removeMember, resumeUpdates, transferLeadership } from '../steps.ts';

const statefulSet = 'kv';
const VIA = 'kv-0';

async function awaitKeptByPolicy(etcd: RepairedEtcd, pod: string): Promise<void> {
  await waitUntil(`the policy keeps the PVC of ${pod}`, async () => {
    const deletion = etcd.cluster.request('DELETE', `${etcd.path}/persistentvolumeclaims/data-${pod}?dryRun=All`);
    await assert.rejects(deletion, /ValidatingAdmissionPolicy.*was healthy/);
    return true;
  });
}

async function replace({ etcd, page }: Site, POD: string): Promise<void> {
  const volume = await etcd.kubectl('get', 'pvc', `data-${POD}`, '-o', 'jsonpath={.spec.volumeName}');
  const release = { spec: { persistentVolumeReclaimPolicy: 'Delete' } };
  defer(() => etcd.cluster.patch(`/api/v1/persistentvolumes/${volume}`, release));
  await page.follow('docs/repair/members.md:replace', { POD }, { input: 'yes\n' });
  await checkKeys(etcd, ['first']);
}

export const unnamed: Scenario = {
  name: 'unnamed',
  summary: 'PVCs without a sign of etcd: a healthy and a dead member are replaced',
  statefulSet,
  keeps: ['first'],
  async run(site) {
    const { etcd } = site;
    await install(etcd, { sidecar: true });
    await awaitKeptByPolicy(etcd, 'kv-2');
    await replace(site, 'kv-2');
    await transferLeadership(etcd, VIA);
    await crash(etcd, 'kv-1');
    await replace(site, 'kv-1');
  },
};

export const unnamedByHand: Scenario = {
  name: 'unnamed-by-hand',
  summary: 'PVCs without a sign of etcd: a member is replaced by hand, and a restore is undone',
  statefulSet,
  keeps: ['first'],
  async run(site) {
    const { etcd, page, restore } = site;
    await install(etcd);
    await transferLeadership(etcd, VIA);
    await awaitKeptByPolicy(etcd, 'kv-2');
    await page.follow('docs/repair/members.md:prepare');
    const words = await removeMember(site, 'kv-2', VIA);
    assert.match(await page.follow('docs/repair/members.md:wait-for-pvc', words), /\(server dry run\)/);
    await page.repeat('docs/repair/members.md:add', words);
    await resumeUpdates(site);

    await restore.expect(DONE, /Restored/, forceFrom(VIA));
    await writeKeys(etcd, 'undone');
    await restore.expect(DONE, /Undone/, UNDO);
  },
};

export const unnamedScript: Scenario = {
  name: 'unnamed-script',
  summary: "PVCs without a sign of etcd: members that a script like Bitnami's adds are replaced, also by hand",
  statefulSet,
  keeps: ['first'],
  async run(site) {
    const { etcd, page, terminal } = site;
    const container = { command: [], args: ['/scripts/run.sh'] };
    await install(etcd, { scripted: true, env: { ETCD_ON_K8S: 'yes' }, container });
    await transferLeadership(etcd, VIA);
    await awaitKeptByPolicy(etcd, 'kv-2');
    const { exitCode, output } = await page.attempt('docs/repair/members.md:replace', { POD: 'kv-2' });
    assert.equal(exitCode, 1, output);
    await terminal.paste(findPrintedBlocks(output)[0] ?? assert.fail(output));
    await replace(site, 'kv-2');

    await awaitKeptByPolicy(etcd, 'kv-1');
    await page.follow('docs/repair/members.md:prepare');
    const { id } = findMemberRow(await page.follow('docs/repair/members.md:list', { VIA }), 'kv-1');
    const words = { VIA, ID: id, POD: 'kv-1', PVC: 'data-kv-1' };
    await expectBitnamiLineToStop(site, words, /was healthy/);
    await page.follow('docs/repair/members.md:ask-etcd', words);
    // Once the member is removed, each repetition fails at the removal, so a denied deletion fails the scenario.
    await page.repeat('docs/repair/members.md:bitnami', words);
    await resumeUpdates(site);
  },
};
