// Start scripts and hooks that change etcd's data or its members.
import assert from 'node:assert/strict';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { findPrintedBlocks } from '../../driver/terminal.ts';
import { crash, runInData } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { awaitKeys, checkKeys, writeKeys } from '../keys.ts';
import { awaitGuarded } from '../protection.ts';
import { DONE, forceFrom, UNCHANGED, UNDO, UNFINISHED } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { removeMember, resumeUpdates, transferLeadership } from '../steps.ts';
import type { Variant } from '../variant.ts';

const WITH_HOOK: Variant = {
  sidecar: true,
  scripted: true,
  container: { lifecycle: { preStop: { exec: { command: ['/scripts/prestop.sh'] } } } },
  pod: { terminationGracePeriodSeconds: 10 },
};

/** Runs the command for step 1 of "Change the pod template" in docs/reference/restore.md, which the restore has printed. */
async function holdUpdates({ terminal }: Site, refusal: string): Promise<void> {
  const hold = findPrintedBlocks(refusal).find((block) => block.includes('OnDelete'));
  await terminal.paste(hold ?? assert.fail('the restore has printed no change of the strategy'));
}

export const hook: Scenario = {
  name: 'hook',
  summary: 'a preStop hook removes the member',
  keeps: ['first'],
  async run({ etcd, restore }) {
    await install(etcd, WITH_HOOK);
    await restore.expectRefusal(/preStop/, forceFrom('etcd-0'));
    // Without a quorum the hook can't remove anybody.
    await crash(etcd, 'etcd-1');
    await crash(etcd, 'etcd-2');
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
  },
};

export const unhooked: Scenario = {
  name: 'unhooked',
  summary: 'a preStop hook that removes the member is taken out of the template, and each member is replaced',
  keeps: ['first'],
  async run(site) {
    const { etcd, restore, page } = site;
    await install(etcd, WITH_HOOK);
    await holdUpdates(site, await restore.expectRefusal(/preStop/, forceFrom('etcd-0')));
    const patch = [{ op: 'remove', path: '/spec/template/spec/containers/0/lifecycle' }];
    await etcd.kubectl('patch', 'statefulset', 'etcd', '--type=json', '-p', JSON.stringify(patch));
    await page.follow('docs/repair/members.md:prepare');
    for (const pod of etcd.members) {
      const via = pod === 'etcd-0' ? 'etcd-1' : 'etcd-0';
      await transferLeadership(etcd, via);
      await page.repeat('docs/repair/members.md:add', await removeMember(site, pod, via));
      await awaitKeys(etcd, pod, 'first');
      await awaitGuarded(etcd);
    }
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await page.follow('docs/repair/members.md:resume');
  },
};

export const forced: Scenario = {
  name: 'forced',
  summary: '--force-new-cluster is taken out of the template while etcd has no quorum',
  keeps: ['first'],
  async run(site) {
    const { etcd, terminal, restore, page } = site;
    const setEnv = (setting: string) => etcd.kubectl('set', 'env', 'statefulset/etcd', '-c', 'etcd', setting);
    const replacePod = async (pod: string): Promise<void> => {
      await retry(`${pod} is deleted`, () => etcd.kubectl('delete', 'pod', pod));
      await retry(`the new ${pod} runs`, () => runInData(etcd, pod, 'true'));
    };
    await install(etcd, { sidecar: true });
    await awaitKeys(etcd, 'etcd-0', 'first');
    await crash(etcd, 'etcd-1');
    await crash(etcd, 'etcd-2');
    const printLog = readInlineCode('docs/repair/lost-quorum.md', 'kubectl logs', {
      POD: 'etcd-2',
      NS: etcd.namespace,
    });
    await retry('the log has the cause', async () => assert.match(await terminal.paste(printLog), /proxy/));
    // Somebody has tried to bring etcd back with that flag.
    await etcd.setStrategy({ type: 'OnDelete', rollingUpdate: null });
    await setEnv('ETCD_FORCE_NEW_CLUSTER=true');
    await replacePod('etcd-2');

    await holdUpdates(site, await restore.expect(UNCHANGED, /--force-new-cluster/, forceFrom('etcd-0')));
    await setEnv('ETCD_FORCE_NEW_CLUSTER-');
    await replacePod('etcd-1');
    await replacePod('etcd-2');
    await page.follow('docs/repair/README.md:save', { POD: 'etcd-0', FILE: 'saved.db' });
    await page.follow('docs/operate/overrides.md:break-glass', { POD: 'etcd-0', REASON: 'new template' });
    await replacePod('etcd-0');
    await page.follow('docs/repair/lost-quorum.md:survivor', { POD: 'etcd-0' }, { input: 'yes\n' });
    await resumeUpdates(site);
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
  async run(site) {
    const { etcd, restore, page } = site;
    await installRecovering(etcd, { ETCD_DISASTER_RECOVERY: 'yes' });
    await holdUpdates(site, await restore.expectRefusal(/ETCD_DISASTER_RECOVERY/, forceFrom('etcd-0')));
    await etcd.kubectl('set', 'env', 'statefulset/etcd', '-c', 'etcd', 'ETCD_DISASTER_RECOVERY-');
    for (const pod of etcd.members) await runInData(etcd, pod, 'rm ../last-night.db');
    for (const pod of etcd.members) {
      await transferLeadership(etcd, pod === 'etcd-0' ? 'etcd-1' : 'etcd-0');
      await etcd.kubectl('delete', 'pod', pod);
      await awaitGuarded(etcd);
    }
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await page.follow('docs/repair/members.md:resume');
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
  summary: "the start script sources a file; one member's files confirm its directory, and then --data-dir does",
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

    await runInData(etcd, 'etcd-2', 'mkdir ../elsewhere; cp -r member ../elsewhere');
    await restore.expect(UNCHANGED, /-- --data-dir=/, forceFrom('etcd-0'));
    const flag = readInlineCode('docs/reference/restore.md', '-- --data-dir', { PATH: '/var/lib/etcd/data' });
    await restore.expect(DONE, /Restored/, [...forceFrom('etcd-0'), ...flag.split(' ')]);
  },
};
