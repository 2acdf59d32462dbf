// etcd has lost its quorum or its data, and is restored.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../../driver/wait.ts';
import { enableAuthentication } from '../access.ts';
import { crash, fixCrash, LACKS_UNSAVED, loseVolume, raiseCorruptAlarm, runInData } from '../damage.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { CUT_BYTES, CUT_DOWNLOAD, cutUploads } from '../faults.ts';
import { install, installStore } from '../install.ts';
import { awaitKeys, checkKeys, writeKeys, writeMegabytes } from '../keys.ts';
import { awaitObjects, describeObjects } from '../objects.ts';
import { DONE, forceFrom, forceSnapshot, UNCHANGED } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario } from '../scenario.ts';
import { RARE_COMMITS } from '../variant.ts';

interface GuardWithVolumes {
  readonly status?: {
    readonly volumes?: Readonly<Record<string, { readonly pod: string; readonly raftIndex: string }>>;
  };
}

/** Returns the Raft index that the EtcdGuard has recorded for the pod's volume, or NaN. */
async function readRecordedIndex({ cluster, guardsPath, name }: RepairedEtcd, pod: string): Promise<number> {
  const { status } = await cluster.request<GuardWithVolumes>('GET', `${guardsPath}/${name}`);
  return Number(Object.values(status?.volumes ?? {}).find((volume) => volume.pod === pod)?.raftIndex);
}

export const stale: Scenario = {
  name: 'stale',
  summary: "the survivor is behind two members that can't read their data",
  keeps: ['first', 'missed'],
  async run({ etcd, restore, page }) {
    await install(etcd, { sidecar: true });
    await waitUntil('the volume of etcd-1 is recorded', async () => (await readRecordedIndex(etcd, 'etcd-1')) >= 0);
    await crash(etcd, 'etcd-1');
    await writeKeys(etcd, 'missed');
    // A change of the spec renews the status at once.
    await etcd.patchGuard({ members: { voters: 3 } });
    await waitUntil(
      'etcd-1 is recorded as behind',
      async () => (await readRecordedIndex(etcd, 'etcd-1')) < (await readRecordedIndex(etcd, 'etcd-0')),
    );
    await crash(etcd, 'etcd-0', 'chmod 0 member');
    await crash(etcd, 'etcd-2', 'chmod 0 member');
    await fixCrash(etcd, 'etcd-1');
    const before = await describeObjects(etcd);

    const output = await restore.expect(UNCHANGED, /etcd-0 was ahead of etcd-1/, ['--from', 'etcd-1', '--yes']);
    assert.match(output, /etcd-2 can't be compared: .*permission denied/);
    await runInData(etcd, 'etcd-0', 'chmod 700 member');
    await runInData(etcd, 'etcd-2', 'chmod 700 member');
    await restore.expect(UNCHANGED, /etcd-0 has newer data/, ['--from', 'etcd-1', '--yes']);
    await page.follow('docs/repair/lost-quorum.md:survivor', { POD: 'etcd-0' }, { input: 'YES\r\n' });
    await awaitObjects(etcd, before);
  },
};

export const killed: Scenario = {
  name: 'killed',
  summary: 'all members are killed, and two are corrupt',
  keeps: ['first', 'unsaved'],
  async run({ etcd, restore, page }) {
    await install(etcd, { sidecar: true, env: RARE_COMMITS });
    await writeKeys(etcd, 'unsaved');
    await awaitKeys(etcd, 'etcd-1', 'unsaved');
    await crash(etcd, 'etcd-1', LACKS_UNSAVED);
    await crash(etcd, 'etcd-0', 'dd if=/dev/urandom of=member/snap/db bs=4096 count=4 conv=notrunc');
    await crash(etcd, 'etcd-2', 'for file in member/wal/*.wal; do echo damaged >$file; done');
    const before = await describeObjects(etcd);

    const listing = await page.follow('docs/repair/lost-quorum.md:show');
    assert.match(listing, /etcd-1 has the most data/);
    assert.match(listing, /etcd-2 can't be compared: its WAL/);
    await restore.expect(DONE, /Restored/, forceFrom('etcd-1'));
    await awaitObjects(etcd, before);
  },
};

export const snapshot: Scenario = {
  name: 'snapshot',
  summary: 'an etcd with other names, TLS and authentication; bad files, transfers that are cut short, and --undo',
  statefulSet: 'store',
  keeps: ['first', 'later'],
  async run({ etcd, terminal, restore, page, settings }) {
    const locate = (name: string): string => join(terminal.directory, name);
    const file = 'my backups/last night.db';
    const password = 'p$a:"s';
    const login = ['--password-file', 'my password.txt'];
    await installStore(etcd);
    await writeMegabytes(etcd, settings.snapshotMegabytes);
    await enableAuthentication(etcd, password);
    etcd.etcdctlFlags.push(`--user=root:${password}`);
    // As an editor on Windows saves it.
    writeFileSync(locate('my password.txt'), `\uFEFF${password}\r\n`);
    mkdirSync(locate('my backups'));
    const before = await describeObjects(etcd);

    await restore.expect(DONE, /Saved/, ['--from', 'store-1', '--save', file, ...login], { fault: CUT_DOWNLOAD });
    assert.ok(terminal.listFiles().includes('cut-down'), 'no download was cut short');
    await writeKeys(etcd, 'later');

    writeFileSync(locate('short.db'), readFileSync(locate(file)).subarray(0, CUT_BYTES));
    await restore.expect(UNCHANGED, /short\.db can't be restored/, [...forceSnapshot('short.db'), ...login]);
    await restore.expect(UNCHANGED, /requires authentication/, forceSnapshot(file));

    const fault = cutUploads('store');
    const output = await restore.expect(DONE, /store-0 has newer data/, [...forceSnapshot(file), ...login], { fault });
    assert.ok(terminal.listFiles().includes('cut-store-2'), 'no upload was cut short');
    await checkKeys(etcd, ['first']);
    const isBumped = Number(await etcd.readStatus('store-0', 'Revision')) > 1_000_000_000;
    if (!isBumped) assert.match(output, /can't bump the revision/);

    await page.follow('docs/repair/lost-quorum.md:undo', {}, { input: 'y\n' });
    await awaitObjects(etcd, before);
  },
};

export const volumes: Scenario = {
  name: 'volumes',
  summary: 'a lost volume, and a member that has bootstrapped its own cluster',
  keeps: ['first'],
  async run({ etcd, restore, page }) {
    await install(etcd, { sidecar: true });
    await page.follow('docs/repair/members.md:hold');
    await etcd.setInitialCluster(['etcd-2']);
    await loseVolume(etcd);
    const lost = await restore.expect(UNCHANGED, /data-etcd-2 has lost its PersistentVolume/, [
      '--from',
      'etcd-0',
      '--yes',
    ]);
    assert.match(lost, /members\.md/);

    // Somebody replaces the volume without removing the member.
    await etcd.breakGlass('pvc', 'data-etcd-2');
    await etcd.kubectl('delete', 'pvc', 'data-etcd-2', '--wait=false');
    await etcd.kubectl('delete', 'pod', 'etcd-2', '--wait=false');
    await retry('etcd-2 takes a write', () => etcd.etcdctl('etcd-2', ['put', 'kept/stray', 'yes']));
    await etcd.kubectl('rollout', 'undo', 'statefulset/etcd');
    await raiseCorruptAlarm(etcd, 'etcd-1');
    const corrupt = await restore.expect(UNCHANGED, /a CORRUPT alarm names etcd-1/, ['--from', 'etcd-1', '--yes']);
    assert.match(corrupt, /etcd-2 .* another cluster/);

    await restore.expect(UNCHANGED, /the answer was not yes/, ['--from', 'etcd-0', '--force'], { answer: 'no' });
    await page.follow('docs/repair/members.md:stray', { VIA: 'etcd-0' }, { input: 'yes\n' });
    await page.follow('docs/repair/members.md:resume');
  },
};
