import assert from 'node:assert/strict';
import { kubectl } from '../../driver/programs.ts';
import { findPrintedBlocks } from '../../driver/terminal.ts';
import { pause } from '../../driver/wait.ts';
import { awaitDenial, awaitReason } from '../protection.ts';
import { RepairTerminal } from '../repair-terminal.ts';
import type { Scenario } from '../scenario.ts';
import { drainAtOnce } from './drains.ts';
import { loseNodes } from './repairs.ts';

const OVERRIDE_MS = 15 * 60_000;

export const ABANDONED_RECOVERY: Scenario = {
  name: 'abandoned-recovery',
  etcd: { withoutBudget: true, withDefaultTolerations: true },
  async run(stage) {
    const { nodes, etcd } = stage;
    const terminal = new RepairTerminal(etcd.namespace);
    const readStatus = () =>
      kubectl('exec', '-n', 'etcd-guard', 'deploy/etcd-guard', '--', 'etcd-guard', 'status', '-n', etcd.namespace);
    await etcd.moveLeaderTo('etcd-0');
    const lost = await loseNodes(stage, ['etcd-1', 'etcd-2'], 'kill');
    const [block = ''] = findPrintedBlocks(await terminal.follow('docs/repair/lost-quorum.md:show'));
    // The worst case: the user sets all four overrides, and deletes nothing.
    const commands = block.split('&&\n').filter((command) => !command.includes(' delete '));
    assert.equal(commands.filter((command) => command.includes('break-glass=')).length, 4);
    for (const command of commands) await terminal.paste(command);
    const expiryMs = Date.now() + OVERRIDE_MS;

    await Promise.all(lost.map((node) => nodes.start(node)));
    await etcd.awaitMembers();
    await awaitReason(stage, 'BreakGlassActive');
    await pause(expiryMs - Date.now());
    await awaitReason(stage, 'BreakGlassActive', false);
    await awaitDenial(stage, 'pvc/data-etcd-1', 'Its break-glass is not active');
    assert.match(await readStatus(), /annotate .*break-glass-/);
    await drainAtOnce(stage, lost);
    await nodes.scheduleOnlyOn(nodes.active);
  },
};
