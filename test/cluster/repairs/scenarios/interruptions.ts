// A restore is interrupted, and then finished or undone, also by a later release.
import { isTerminating } from '../../driver/pods.ts';
import { waitUntil } from '../../driver/wait.ts';
import { buildEarlierCheckout } from '../../../harness/programs/earlier-program.ts';
import { RELEASES } from '../../../harness/programs/releases.ts';
import { runInSidecar } from '../damage.ts';
import { deletePodBefore, failAt, interruptAfter, type Fault } from '../faults.ts';
import { install } from '../install.ts';
import { checkKeys, writeKeys } from '../keys.ts';
import { awaitObjects, describeObjects } from '../objects.ts';
import { DONE, forceFrom, forceSnapshot, Restore, UNCHANGED, UNDO, UNFINISHED } from '../restore.ts';
import type { Scenario } from '../scenario.ts';

const FAIL_LAST_SWAP = failAt('*etcd-2*" move "*.before-*');
const INTERRUPT_STOP = interruptAfter('*"patch pod etcd-1"*');

export const interrupted: Scenario = {
  name: 'interrupted',
  summary: 'a restore and its undo are interrupted after each step',
  keeps: ['first', 'later'],
  async run({ etcd, restore, page }) {
    const expect = (code: number, text: RegExp, fault: Fault): Promise<string> =>
      restore.expect(code, text, forceSnapshot('saved.db'), { fault });
    await install(etcd);
    await page.follow('docs/repair/README.md:save', { POD: 'etcd-0', FILE: 'saved.db' });
    await writeKeys(etcd, 'later');
    const before = await describeObjects(etcd);

    await expect(UNCHANGED, /has not changed etcd/, interruptAfter('*etcd-0*" receive /"*'));
    await expect(UNFINISHED, /members are stopped/, interruptAfter(`*"patch statefulset"*'"swap '*`));
    await expect(UNFINISHED, /members are stopped/, INTERRUPT_STOP);
    await expect(UNFINISHED, /members are stopped/, FAIL_LAST_SWAP);
    // The new pod starts on the old data.
    await expect(UNFINISHED, /etcd-2 was deleted/, deletePodBefore('*etcd-2*" unpack "*', etcd.namespace, 'etcd-2'));
    await waitUntil('the new etcd-2 runs', async () => {
      const pod = await etcd.readPod('etcd-2');
      return pod.status?.phase === 'Running' && !isTerminating(pod);
    });
    await expect(UNFINISHED, /have the restored data/, interruptAfter(`*"patch statefulset"*'"check '*`));
    await expect(UNFINISHED, /have the restored data/, interruptAfter('*"patch pod etcd-0"*'));
    await page.follow('docs/repair/lost-quorum.md:snapshot', { FILE: 'saved.db' });
    await checkKeys(etcd, ['first']);
    await awaitObjects(etcd, before);

    await restore.expect(UNFINISHED, /Run --undo again/, UNDO, { fault: failAt('*etcd-1*" move "*.undone-*') });
    await restore.expect(DONE, /Undone/, UNDO);
    await awaitObjects(etcd, before);
  },
};

export const earlier: Scenario = {
  name: 'earlier',
  summary: 'restores by the script of an earlier release are undone and finished',
  keeps: ['first'],
  async run({ etcd, terminal, restore }) {
    const release = new Restore(etcd, terminal, await buildEarlierCheckout(RELEASES['0.3.1']));
    await install(etcd);
    const before = await describeObjects(etcd);

    await release.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await terminal.paste(`mv ${etcd.namespace}-etcd-0-*.db saved.db`);
    await writeKeys(etcd, 'undone');
    await restore.expect(DONE, /Undone/, UNDO);
    await checkKeys(etcd, ['first']);

    const flags = forceSnapshot('saved.db');
    await writeKeys(etcd, 'later');
    await release.expect(UNFINISHED, /UNFINISHED/, flags, { fault: failAt('*etcd-2*"sh swap "*') });
    await restore.expect(DONE, /Restored/, flags);
    await release.expect(UNFINISHED, /UNFINISHED/, flags, { fault: interruptAfter('*annotate*=check*') });
    await restore.expect(DONE, /Restored/, flags);
    await awaitObjects(etcd, before);
  },
};

export const previous: Scenario = {
  name: 'previous',
  summary: 'restores by an earlier release in TypeScript are finished and undone',
  keeps: ['first'],
  async run({ etcd, terminal, restore }) {
    const release = new Restore(etcd, terminal, await buildEarlierCheckout(RELEASES['0.4.0']));
    await install(etcd);
    const before = await describeObjects(etcd);

    await release.expect(UNFINISHED, /UNFINISHED/, forceFrom('etcd-0'), { fault: FAIL_LAST_SWAP });
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await release.expect(UNFINISHED, /UNFINISHED/, forceFrom('etcd-0'), { fault: INTERRUPT_STOP });
    await restore.expect(DONE, /Undone/, UNDO);
    await awaitObjects(etcd, before);
  },
};

const inDirectory = (name: string): string[] => ['--', `--data-dir=/var/lib/etcd/${name}`];

export const latest: Scenario = {
  name: 'latest',
  summary: 'restores by 0.5.0 are finished and undone, also in a wrong directory',
  keeps: ['first', 'later'],
  async run({ etcd, terminal, restore }) {
    const release = new Restore(etcd, terminal, await buildEarlierCheckout(RELEASES['0.5.0']));
    // With two candidates, only the markers show which directory a restore has used.
    const script = 'if [ -d /var/lib/etcd/old ]; then export ETCD_DATA_DIR=/var/lib/etcd/old; fi; exec etcd';
    const fault = FAIL_LAST_SWAP;
    await install(etcd, {
      sidecar: true,
      scripted: true,
      container: { command: ['/shell/busybox', 'sh', '-c', script] },
    });
    const before = await describeObjects(etcd);

    await release.expect(UNFINISHED, /UNFINISHED/, [...forceFrom('etcd-0'), ...inDirectory('data')], { fault });
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await terminal.paste(`mv ${etcd.namespace}-etcd-0-*.db saved.db`);
    await writeKeys(etcd, 'later');
    await restore.expectRefusal(/-- --data-dir=/, forceSnapshot('saved.db'));

    // Version 0.5.0 chooses this directory even without the flag.
    await release.expect(UNFINISHED, /UNFINISHED/, [...forceSnapshot('saved.db'), ...inDirectory('old')], {
      fault: interruptAfter('*etcd-0*" move "*.before-*'),
    });
    await runInSidecar(etcd, 'etcd-0', 'test -d /var/lib/etcd/old/member');
    await restore.expect(DONE, /Undone/, UNDO);
    await awaitObjects(etcd, before);
  },
};
