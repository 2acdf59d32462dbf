// Start scripts and hooks that change etcd's data or its members.
import assert from 'node:assert/strict';
import { findPrintedBlocks } from '../../driver/terminal.ts';
import { crash, runInData } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { awaitKeys, checkKeys, writeKeys } from '../keys.ts';
import { awaitGuarded } from '../protection.ts';
import { DONE, forceFrom, UNCHANGED, UNDO, UNFINISHED } from '../restore.ts';
import type { Scenario } from '../scenario.ts';
import { transferLeadership } from '../steps.ts';

export const hook: Scenario = {
  name: 'hook',
  summary: 'a preStop hook removes the member',
  keeps: ['first'],
  async run({ etcd, restore }) {
    await install(etcd, {
      sidecar: true,
      scripted: true,
      container: { lifecycle: { preStop: { exec: { command: ['/scripts/prestop.sh'] } } } },
      pod: { terminationGracePeriodSeconds: 10 },
    });
    await restore.expectRefusal(/preStop/, forceFrom('etcd-0'));
    // Without a quorum the hook can't remove anybody.
    await crash(etcd, 'etcd-1');
    await crash(etcd, 'etcd-2');
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
  },
};

/** Installs an etcd with the batches `first` and `today`, whose start script goes back to a snapshot of `first`. */
async function installRecovering(etcd: RepairedEtcd, env: Readonly<Record<string, string>> = {}): Promise<void> {
  await install(etcd, { sidecar: true, scripted: true, env });
  const source = `--endpoints=http://etcd-0.etcd.${etcd.namespace}.svc:2379`;
  for (const pod of etcd.members) await etcd.etcdctl(pod, ['snapshot', 'save', '/var/lib/etcd/last-night.db', source]);
  await writeKeys(etcd, 'today');
}

export const recovery: Scenario = {
  name: 'recovery',
  summary: 'the start script restores a snapshot, and ETCD_DISASTER_RECOVERY says so; the pod template is changed',
  keeps: ['first', 'today'],
  async run({ etcd, terminal, restore, page }) {
    await installRecovering(etcd, { ETCD_DISASTER_RECOVERY: 'yes' });
    const refusal = await restore.expectRefusal(/ETCD_DISASTER_RECOVERY/, forceFrom('etcd-0'));

    // The steps of "Change the pod template" in docs/restore.md.
    const hold = findPrintedBlocks(refusal).find((block) => block.includes('OnDelete'));
    await terminal.paste(hold ?? assert.fail('the restore has printed no change of the strategy'));
    await etcd.kubectl('set', 'env', 'statefulset/etcd', '-c', 'etcd', 'ETCD_DISASTER_RECOVERY-');
    for (const pod of etcd.members) await runInData(etcd, pod, 'rm ../last-night.db');
    for (const pod of etcd.members) {
      await transferLeadership(etcd, pod === 'etcd-0' ? 'etcd-1' : 'etcd-0');
      await etcd.kubectl('delete', 'pod', pod);
      await awaitGuarded(etcd);
    }
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await page.follow('docs/replace-member.md:resume');
  },
};

export const unannounced: Scenario = {
  name: 'unannounced',
  summary: 'the start script restores a snapshot, and nothing says so',
  keeps: ['first', 'today'],
  async run({ etcd, restore }) {
    await installRecovering(etcd);
    const output = await restore.expect(UNFINISHED, /NOT restored/, forceFrom('etcd-0'));
    assert.doesNotMatch(output, /^Restored/m);
    await restore.expect(DONE, /Undone/, UNDO);
    await checkKeys(etcd, ['first']);

    // The start script has had only a copy, so the originals come back once it is fixed.
    for (const pod of etcd.members) await runInData(etcd, pod, 'rm ../last-night.db');
    await restore.expect(DONE, /Undone/, [...UNDO, '--force']);
  },
};

export const guessed: Scenario = {
  name: 'guessed',
  summary: 'the start script sources a file, and only one member has files that confirm its directory',
  keeps: ['first'],
  async run({ etcd, restore }) {
    const script = 'DIR=/var/lib/etcd/data; unset ETCD_DATA_DIR; . /dev/null; exec etcd --data-dir="$DIR"';
    await install(etcd, {
      sidecar: true,
      scripted: true,
      container: { command: ['/shell/busybox', 'sh', '-c', script] },
    });
    await awaitKeys(etcd, 'etcd-0', 'first');
    await crash(etcd, 'etcd-1', 'rm -r member/*');
    await crash(etcd, 'etcd-2', 'mkdir ../elsewhere; mv member/* ../elsewhere');
    await restore.expect(UNCHANGED, /etcd-2 .*-- --data-dir=/, forceFrom('etcd-0'));
    await runInData(etcd, 'etcd-2', 'rm -r ../elsewhere');
    await restore.expect(DONE, /Restored/, ['--from', 'etcd-0', '--yes']);
  },
};
