// Images that lack a program, or that a restore can't use as they are named.
import type { V1Namespace } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { waitUntil } from '../../driver/wait.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { apply, readManifests } from '../manifests.ts';
import { readDigest, renameTag, startRegistry } from '../registry.ts';
import { DONE, forceFrom } from '../restore.ts';
import type { Scenario } from '../scenario.ts';

export const tools: Scenario = {
  name: 'tools',
  summary: 'the image has no etcdutl',
  keeps: ['first'],
  async run({ etcd, restore }) {
    const repository = await startRegistry(etcd, 25001);
    // A node may have this tag from an earlier run.
    await install(etcd, { container: { image: `${repository}:slim.json`, imagePullPolicy: 'Always' } });
    await restore.expectRefusal(/etcdutl.*--tools-image/, forceFrom('etcd-0'));
    await restore.expect(DONE, /Restored/, [...forceFrom('etcd-0'), '--tools-image', `${repository}:whole.json`]);
  },
};

export const pull: Scenario = {
  name: 'pull',
  summary: 'imagePullPolicy is Always, and the tag has left the registry',
  keeps: ['first'],
  async run({ etcd, restore }) {
    const image = `${await startRegistry(etcd, 25002)}:whole.json`;
    await install(etcd, { container: { image, imagePullPolicy: 'Always' } });
    await renameTag(etcd, 'whole.json', 'gone');
    await restore.expectRefusal(new RegExp(image), forceFrom('etcd-0'));
    await renameTag(etcd, 'gone', 'whole.json');
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'));
  },
};

/** Creates the policy, and waits until it rejects this image. */
async function demandDigests(etcd: RepairedEtcd, imageWithTag: string): Promise<void> {
  const { cluster, namespace, path } = etcd;
  const { metadata } = await cluster.request<V1Namespace>('GET', path);
  const values = { NAMESPACE: namespace, NAMESPACE_UID: metadata?.uid ?? '' };
  await apply(etcd, readManifests('test/fixtures/digest-policy.yaml', values));

  const patch = [{ op: 'replace', path: '/spec/containers/0/image', value: imageWithTag }];
  await waitUntil('the policy is enforced', async () => {
    const dryRun = cluster.request('PATCH', `${path}/pods/etcd-0?dryRun=All`, patch, 'json-patch+json');
    await assert.rejects(dryRun, /needs a digest/);
    return true;
  });
}

export const digests: Scenario = {
  name: 'digests',
  summary: 'a policy demands digests',
  keeps: ['first'],
  async run({ etcd, restore }) {
    const repository = await startRegistry(etcd, 25003);
    const image = `${repository}@${await readDigest(etcd, 'whole.json')}`;
    await install(etcd, { container: { image, imagePullPolicy: 'IfNotPresent' } });
    await demandDigests(etcd, `${repository}:whole.json`);
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'), { env: { BUSYBOX_IMAGE: image } });
  },
};
