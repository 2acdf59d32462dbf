// test/cluster/nodes shows what the taint does to the pods of a lost node.
import type { V1Node } from '@kubernetes/client-node';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readBlock, type BlockId } from '../../harness/docs/blocks.ts';
import { runInShell } from '../../harness/docs/shell.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../../harness/processes/reaper.ts';

let api: KubeApiserver;
let home: TemporaryDirectory;

beforeAll(async () => {
  api = await startKubeApiserver();
  home = await createTemporaryDirectory('out-of-service');
});

afterAll(async () => {
  await api?.stop();
  await home?.remove();
});

async function follow(block: BlockId): Promise<void> {
  const env = { PATH: `${api.binaries}:${process.env['PATH']}`, HOME: home.path, KUBECONFIG: api.kubeconfig };
  await runInShell(readBlock(block, { NODE: 'lost' }), { extendEnv: false, env });
}

async function listTaints(): Promise<readonly string[]> {
  const { spec }: V1Node = JSON.parse(await api.admin.requestText('GET', '/api/v1/nodes/lost'));
  return spec?.taints?.map(({ key }) => key) ?? [];
}

test('a node is declared out of service, and gets its former taints back', async () => {
  const taints = [{ key: 'dedicated', effect: 'NoSchedule' }];
  await api.apply({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'lost' }, spec: { taints } });
  const before = await listTaints();
  await follow('docs/repair/lost-quorum.md:taint');
  expect(await listTaints()).toContain('node.kubernetes.io/out-of-service');
  await follow('docs/repair/lost-quorum.md:untaint');
  expect(await listTaints()).toEqual(before);
});
