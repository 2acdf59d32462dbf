// Other places for etcd's data and its WAL.
import assert from 'node:assert/strict';
import { crash, fixCrash, LACKS_UNSAVED, runInSidecar } from '../damage.ts';
import { install } from '../install.ts';
import { awaitKeys, checkKeys, writeKeys } from '../keys.ts';
import { awaitObjects, describeObjects } from '../objects.ts';
import { DONE, forceFrom, forceSnapshot, UNDO } from '../restore.ts';
import type { Scenario } from '../scenario.ts';
import { RARE_COMMITS } from '../variant.ts';

export const wal: Scenario = {
  name: 'wal',
  summary: 'the WAL is on a PVC of its own',
  keeps: ['first', 'unsaved', 'later'],
  async run({ etcd, restore }) {
    await install(etcd, {
      sidecar: true,
      secondVolume: { name: 'wal', mountPath: '/fast' },
      env: { ETCD_WAL_DIR: '/fast/wal', ...RARE_COMMITS },
    });
    await writeKeys(etcd, 'unsaved');
    await awaitKeys(etcd, 'etcd-1', 'unsaved');
    await crash(etcd, 'etcd-1', LACKS_UNSAVED);
    await restore.expect(DONE, /Saved/, ['--from', 'etcd-1', '--save', 'saved.db']);
    await fixCrash(etcd, 'etcd-1');
    await writeKeys(etcd, 'later');

    await restore.expect(DONE, /Restored/, forceSnapshot('saved.db'));
    await checkKeys(etcd, ['first', 'unsaved']);
    await restore.expect(DONE, /Undone/, UNDO);
  },
};

const DAMAGE_WAL = `kill -STOP $(pidof etcd)
for file in /var/lib/etcd/wal/*.wal; do echo damaged >$file; done
kill -9 $(pidof etcd)`;

// The directories are laid out as in the StatefulSet of etcd.io. The hook is harmless.
export const ordered: Scenario = {
  name: 'ordered',
  summary: 'OrderedReady, with the data at the mount point and the WAL beside it',
  keeps: ['first'],
  async run({ etcd, restore }) {
    const listUids = async (): Promise<unknown[]> => (await etcd.readMemberPods()).map(({ metadata }) => metadata?.uid);
    await install(etcd, {
      sidecar: true,
      env: { ETCD_DATA_DIR: '/var/lib/etcd', ETCD_WAL_DIR: '/var/lib/etcd/wal' },
      withoutProbes: ['readinessProbe', 'startupProbe'],
      container: { lifecycle: { preStop: { exec: { command: ['etcdctl', 'version'] } } } },
      set: { podManagementPolicy: 'OrderedReady' },
    });
    await awaitKeys(etcd, 'etcd-2', 'first');
    await runInSidecar(etcd, 'etcd-0', DAMAGE_WAL);
    await runInSidecar(etcd, 'etcd-1', DAMAGE_WAL);
    const before = await describeObjects(etcd);
    const uids = await listUids();

    await restore.expect(DONE, /Restored/, forceFrom('etcd-2'));
    assert.deepEqual(
      await listUids(),
      uids,
      'the restore has deleted a pod, which OrderedReady might not create again',
    );
    await awaitObjects(etcd, before);
  },
};
