import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, it } from 'vitest';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd-cluster.ts';
import { guardFile, guardFor } from '../harness/guard-process.ts';
import { temporaryDirectory, type TemporaryDirectory } from '../harness/reaper.ts';

let etcd: EtcdCluster;
let directory: TemporaryDirectory;
let guards: string;

beforeAll(async () => {
  [etcd, directory] = await Promise.all([
    startEtcdCluster({ clientCertAuth: true }),
    temporaryDirectory('advice'),
  ]);
  guards = join(directory.path, 'guards.yaml');
  await writeFile(
    guards,
    guardFile(guardFor(etcd, { tls: { ...etcd.certificates }, policy: { handOff: [] } })),
  );
});

afterAll(async () => {
  await etcd?.stop();
  await directory?.remove();
});

function etcdGuard(...args: readonly string[]) {
  return execa(process.execPath, [inject('program'), ...args], { reject: false });
}

it('moves the leader of an etcd with TLS as its refusal says', async () => {
  const leader = await etcd.leader();
  const { stdout } = await etcdGuard('check', leader.name, '--guards', guards);
  const [, command = ''] =
    /Next: move leadership, then retry:\n {2}etcd-guard (.+)/.exec(stdout) ?? [];
  const args = command.split(' ').map((word) => (word === 'FILE' ? guards : word));
  // Nobody is there to be asked.
  expect(await etcdGuard(...args, '--yes')).toMatchObject({ exitCode: 0 });
  expect((await etcd.leader()).name).not.toBe(leader.name);
});
