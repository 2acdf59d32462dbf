import type { V1Pod } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { getName } from '../driver/pods.ts';
import type { RepairedEtcd } from './etcd.ts';
import { createScripts } from './install.ts';
import { apply, findEtcdImage, readManifests } from './manifests.ts';

/**
 * Serves the images of test/fixtures/repairs/registry.sh on this port of each node's loopback, and returns their
 * repository. Call it before the installation, whose Pod Security level would reject the registry's pods.
 */
export async function startRegistry(etcd: RepairedEtcd, port: number): Promise<string> {
  await createScripts(etcd);
  const values = { ETCD_IMAGE: await findEtcdImage(etcd), PORT: String(port) };
  await apply(etcd, readManifests('test/fixtures/registry.yaml', values));
  await etcd.kubectl('rollout', 'status', 'daemonset/registry', '--timeout=10m');
  return `localhost:${port}/etcd`;
}

export async function renameTag(etcd: RepairedEtcd, tag: string, newTag: string): Promise<void> {
  await runOnEachNode(etcd, ['mv', getManifestFile(tag), getManifestFile(newTag)]);
}

export async function readDigest(etcd: RepairedEtcd, tag: string): Promise<string> {
  const [output = ''] = await runOnEachNode(etcd, ['sha256sum', getManifestFile(tag)]);
  return `sha256:${output.slice(0, 64)}`;
}

function getManifestFile(tag: string): string {
  return `/registry/v2/etcd/manifests/${tag}`;
}

/** Without a shell: that of the official busybox finds applets only through PATH, and etcd's image has none there. */
async function runOnEachNode(etcd: RepairedEtcd, applet: readonly string[]): Promise<string[]> {
  const pods = await etcd.cluster.list<V1Pod>(`${etcd.path}/pods?labelSelector=app=registry`);
  assert.ok(pods.length > 0, 'the registry has no pod');
  return Promise.all(
    pods.map((pod) => etcd.kubectl('exec', getName(pod), '-c', 'registry', '--', '/bin/busybox', ...applet)),
  );
}
