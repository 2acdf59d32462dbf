import type { KubernetesObject } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { defer } from '../../driver/scope.ts';
import { waitUntil } from '../../driver/wait.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import type { Scenario } from '../scenario.ts';

const CLASSES = '/apis/storage.k8s.io/v1/storageclasses';

/** Creates a copy of the default StorageClass, with the name of the namespace. */
async function createClass({ cluster, namespace }: RepairedEtcd): Promise<void> {
  const classes = await cluster.list<KubernetesObject>(CLASSES);
  const original = classes.find(
    ({ metadata }) => metadata?.annotations?.['storageclass.kubernetes.io/is-default-class'],
  );
  assert.ok(original, 'the cluster has no default StorageClass');
  await cluster.request('POST', CLASSES, { ...original, metadata: { name: namespace } });
}

export const doomedStorage: Scenario = {
  name: 'doomed-storage',
  summary: '`replace` with a StorageClass that is gone, and then on a PersistentVolume that is Terminating',
  keeps: ['first'],
  async run({ etcd, page }) {
    const deleteClass = () => etcd.kubectl('delete', 'storageclass', etcd.namespace, '--ignore-not-found');
    const replace = () => page.attempt('docs/repair/members.md:replace', { POD: 'etcd-2' }, { input: 'yes\n' });
    defer(deleteClass);
    await createClass(etcd);
    const resources = { requests: { storage: '1Gi' } };
    const spec = { accessModes: ['ReadWriteOnce'], resources, storageClassName: etcd.namespace };
    await install(etcd, { set: { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec }] } });
    const id = await etcd.readMemberId('etcd-2');

    await deleteClass();
    const refused = await replace();
    assert.equal(refused.exitCode, 1, refused.output);
    assert.match(refused.output, new RegExp(`StorageClass ${etcd.namespace} does not exist`));
    assert.equal(await etcd.readMemberId('etcd-2'), id);

    await createClass(etcd);
    const volume = await etcd.kubectl('get', 'pvc', 'data-etcd-2', '-o', 'jsonpath={.spec.volumeName}');
    await etcd.kubectl('delete', 'pv', volume, '--wait=false');
    const { exitCode, output } = await replace();
    assert.equal(exitCode, 0, output);
    assert.match(output, /is Terminating, so it can't be kept[^]*Removed the member/);
    assert.doesNotMatch(output, /retained/i);
    const isGone = async () => (await etcd.cluster.find(`/api/v1/persistentvolumes/${volume}`)) === undefined;
    await waitUntil('the old volume is gone', isGone);
  },
};
