import { execa } from 'execa';
import { posix } from 'node:path';
import { expect, test } from 'vitest';
import { readPage } from '../harness/installation-pages.ts';
import { kustomization, only, ownObjects } from './manifests.ts';
import { workload } from './pods.ts';

/** Returns the block of docs/repair.md that has this name. */
function readBlock(name: string): string {
  const [, rest = ''] = readPage('docs/repair.md').split(`\n\`\`\`sh ${name}\n`);
  return rest.split('\n```')[0] ?? '';
}

// scripts/e2e-repairs.sh runs the whole block, but needs a whole cluster.
test('the snapshot of docs/repair.md is saved where the pods of deploy/etcd can write', async () => {
  // It prints its first call and fails, which ends the block.
  const kubectl = 'kubectl() { echo "$*"; false; }';
  const script = [kubectl, readBlock('setup'), readBlock('snapshot')].join('\n');
  const { stdout } = await execa('bash', ['-c', script], { reject: false });
  const [, name, file = ''] = /-c (\S+) -- etcdctl snapshot save (\S+)$/.exec(stdout) ?? [];
  const { container } = workload(only(ownObjects(kustomization('etcd')), 'StatefulSet'));
  const writable = container.volumeMounts.filter(({ readOnly }) => readOnly !== true);
  expect(name).toBe(container.name);
  expect(writable.map(({ mountPath }) => mountPath)).toContain(posix.dirname(file));
});
