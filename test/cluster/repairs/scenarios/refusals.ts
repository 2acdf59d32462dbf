// What a restore has to notice before it stops etcd.
import type { V1StatefulSet } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defer } from '../../driver/scope.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install, installWithTls } from '../install.ts';
import { awaitKeys, writeKeys, writeMegabytes } from '../keys.ts';
import { apply } from '../manifests.ts';
import { settle } from '../protection.ts';
import { DONE, forceFrom, forceSnapshot, UNDO, UNFINISHED } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario } from '../scenario.ts';
import { deleteOldData } from '../steps.ts';
import { setEnv } from '../variant.ts';

/** Adds a fourth member, more-0, in a StatefulSet of its own. */
async function addOutsider(etcd: RepairedEtcd): Promise<void> {
  const add = ['member', 'add', 'more-0', `--peer-urls=${etcd.getPeerUrl('more-0')}`];
  const output = await retry('more-0 is added', () => etcd.etcdctl('etcd-0', add));
  const initialCluster = /^ETCD_INITIAL_CLUSTER="(.*)"$/m.exec(output)?.[1];
  const { spec } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  const container = spec?.template.spec?.containers[0];
  const metadata = spec?.template.metadata;
  assert.ok(initialCluster && spec && container && metadata);

  setEnv(container, { ETCD_INITIAL_CLUSTER: initialCluster, ETCD_INITIAL_CLUSTER_STATE: 'existing' });
  spec.replicas = 1;
  spec.selector.matchLabels = { ...spec.selector.matchLabels, set: 'more' };
  metadata.labels = { ...metadata.labels, set: 'more' };
  const more: V1StatefulSet = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'more' }, spec };
  await apply(etcd, [more]);
  await awaitKeys(etcd, 'more-0', 'first');
}

export const split: Scenario = {
  name: 'split',
  summary: 'a member runs in another StatefulSet',
  keeps: ['first'],
  async run({ etcd, restore }) {
    await install(etcd);
    await settle(etcd);
    await addOutsider(etcd);
    await restore.expectRefusal(/outside the StatefulSet.*more-0/, forceFrom('etcd-0'));
    // It stays in the member list, as after a scale-down.
    await etcd.breakGlass('pod', 'more-0');
    await etcd.kubectl('delete', 'statefulset', 'more', '--cascade=foreground');
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
  },
};

export const quota: Scenario = {
  name: 'quota',
  summary: "the snapshot is larger than etcd's quota; etcd runs as root, and the old data is deleted",
  keeps: ['first'],
  async run(site) {
    const { etcd, restore, page } = site;
    const limit = ['--', '--quota-backend-bytes=4194304'];
    await install(etcd, { pod: { securityContext: { runAsUser: 0 } } });
    await page.follow('docs/repair/README.md:save', { POD: 'etcd-0', FILE: 'small.db' });
    await writeMegabytes(etcd, 6);
    await page.follow('docs/repair/README.md:save', { POD: 'etcd-0', FILE: 'large.db' });
    await restore.expectRefusal(/--quota-backend-bytes/, [...forceSnapshot('large.db'), ...limit]);
    const restored = await restore.expect(DONE, /Restored/, [...forceSnapshot('small.db'), ...limit]);
    await deleteOldData(site, restored, 'baseline');
  },
};

// As in Kamaji. The certificate of root is not among the members' files.
export const passwordless: Scenario = {
  name: 'passwordless',
  summary: "root has no password, and another user's password is wrong",
  keeps: ['first'],
  async run({ etcd, terminal, restore }) {
    const etcdctl = (...words: readonly string[]): Promise<string> => etcd.etcdctl('etcd-0', words);
    await installWithTls(etcd);
    await etcdctl('user', 'add', 'root', '--no-password');
    await etcdctl('user', 'grant-role', 'root', 'root');
    await etcdctl('user', 'add', 'operator:secret');
    await etcdctl('user', 'grant-role', 'operator', 'root');
    await etcdctl('auth', 'enable');

    writeFileSync(join(terminal.directory, 'wrong.txt'), 'wrong\n');
    const login = ['--user', 'operator', '--password-file', 'wrong.txt'];
    const output = await restore.expectRefusal(/authentication failed/, login);
    assert.doesNotMatch(output, /Reading a copy/, 'the restore has copied a healthy member');
    await restore.expect(UNFINISHED, /unverified.*root has no password/, forceFrom('etcd-0'));
    await retry('authentication is off', () => etcdctl('--user=operator:secret', 'auth', 'disable'));
  },
};

export const replaced: Scenario = {
  name: 'replaced',
  summary: "a PVC is replaced after a restore, which then can't be undone",
  keeps: ['first', 'since'],
  async run({ etcd, restore, page }) {
    await install(etcd);
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
    await writeKeys(etcd, 'since');
    await settle(etcd);

    const volume = await etcd.kubectl('get', 'pvc', 'data-etcd-2', '-o', 'jsonpath={.spec.volumeName}');
    const release = { spec: { persistentVolumeReclaimPolicy: 'Delete' } };
    defer(() => etcd.cluster.patch(`/api/v1/persistentvolumes/${volume}`, release));
    await page.follow('docs/repair/members.md:replace', { POD: 'etcd-2' }, { input: 'yes\n' });
    await awaitKeys(etcd, 'etcd-2', 'since');
    await restore.expectRefusal(/is gone from etcd-2/, UNDO);
  },
};
