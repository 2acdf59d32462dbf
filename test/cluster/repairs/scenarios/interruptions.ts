// A restore is interrupted, and then finished or undone.
import { isTerminating } from '../../driver/pods.ts';
import { waitUntil } from '../../driver/wait.ts';
import { deletePodBefore, failAt, interruptAfter, type Fault } from '../faults.ts';
import { install } from '../install.ts';
import { checkKeys, writeKeys } from '../keys.ts';
import { awaitObjects, describeObjects } from '../objects.ts';
import { DONE, forceSnapshot, UNCHANGED, UNDO, UNFINISHED } from '../restore.ts';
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
