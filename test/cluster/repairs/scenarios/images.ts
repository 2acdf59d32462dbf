// Images that lack a program, or that a restore can't use as they are named.
import type { CoreV1Event, V1Namespace } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { waitUntil } from '../../driver/wait.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { apply, readManifests } from '../manifests.ts';
import { settle } from '../protection.ts';
import { readDigest, renameTag, startRegistry } from '../registry.ts';
import { DONE, forceFrom, UNDO } from '../restore.ts';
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
    await checkStoppedWithoutPull(etcd);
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

/** Admits only the image names that match the pattern, and waits until the policy rejects this image. */
async function admitOnly(etcd: RepairedEtcd, pattern: RegExp, rejectedImage: string): Promise<void> {
  const { cluster, namespace, path } = etcd;
  const { metadata } = await cluster.request<V1Namespace>('GET', path);
  const values = { NAMESPACE: namespace, NAMESPACE_UID: metadata?.uid ?? '', PATTERN: pattern.source };
  await apply(etcd, readManifests('test/fixtures/image-policy.yaml', values));

  const patch = [{ op: 'replace', path: '/spec/containers/0/image', value: rejectedImage }];
  await waitUntil('the policy is enforced', async () => {
    const dryRun = cluster.request('PATCH', `${path}/pods/etcd-0?dryRun=All`, patch, {
      'content-type': 'application/json-patch+json',
    });
    await assert.rejects(dryRun, /the policy rejects this image/);
    return true;
  });
}

/** The kubelet reports InspectFailed for an invalid name, and Pulling before it contacts a registry. */
async function checkStoppedWithoutPull({ cluster, path }: RepairedEtcd): Promise<void> {
  const events = await cluster.list<CoreV1Event>(`${path}/events`);
  const reasons = new Set(
    events.filter(({ message = '' }) => /stopped-by-restore|0{64}/.test(message)).map(({ reason }) => reason),
  );
  assert.ok(!reasons.has('Pulling'), 'a kubelet has tried to pull the image that stops etcd');
  assert.ok(reasons.has('InspectFailed'), 'no kubelet has reported an invalid image name');
}

export const digests: Scenario = {
  name: 'digests',
  summary: 'a policy demands digests, then also valid names, and then the real image',
  keeps: ['first'],
  async run({ etcd, restore }) {
    const repository = await startRegistry(etcd, 25003);
    const digest = await readDigest(etcd, 'whole.json');
    const image = `${repository}@${digest}`;
    const busybox = `--busybox-image=${image}`;
    await install(etcd, { container: { image, imagePullPolicy: 'IfNotPresent' } });
    await admitOnly(etcd, /@sha256:[0-9a-f]{64}$/, `${repository}:whole.json`);
    await restore.expect(DONE, /Restored/, forceFrom('etcd-0'), { env: { BUSYBOX_IMAGE: image } });
    await checkStoppedWithoutPull(etcd);

    await admitOnly(etcd, /etcd@sha256:[0-9a-f]{64}$/, `${repository}:-invalid@${digest}`);
    await restore.expect(DONE, /the policy rejects this image.*tries to pull.*Undone/s, [...UNDO, busybox]);
    await settle(etcd);

    await admitOnly(etcd, new RegExp(`etcd@${digest}$`), `${repository}@sha256:${'1'.repeat(64)}`);
    await restore.expectRefusal(/exempt the image \S+:-stopped-by-restore@/, [...forceFrom('etcd-0'), busybox]);
  },
};
