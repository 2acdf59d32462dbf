import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test, onTestFinished } from 'vitest';
import { getEtcdOptions } from '../../src/pods/etcd-options.ts';
import { getEtcdctlOptions } from '../../src/pods/etcdctl-options.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd-cluster.ts';
import { guardFile, guardFor } from '../harness/guard-process.ts';
import { findNewerEtcd } from '../harness/newer-etcd.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/reaper.ts';
import { requireBinary } from '../harness/require-binary.ts';

let etcd: EtcdCluster;
let directory: TemporaryDirectory;
let guards: string;

beforeAll(async () => {
  [etcd, directory] = await Promise.all([
    startEtcdCluster({ clientCertAuth: true }),
    createTemporaryDirectory('advice'),
  ]);
  guards = join(directory.path, 'guards.yaml');
  await writeFile(guards, guardFile(guardFor(etcd, { tls: { ...etcd.certificates }, policy: { handOff: [] } })));
});

afterAll(async () => {
  await etcd?.stop();
  await directory?.remove();
});

function runEtcdGuard(...args: readonly string[]) {
  return execa(process.execPath, [inject('program'), ...args], { reject: false });
}

test('moves the leader of an etcd with TLS using the command from the refusal', async () => {
  const leader = await etcd.waitForLeader();
  const { stdout } = await runEtcdGuard('check', leader.name, '--guards', guards);
  const [, command = ''] = /Next: move leadership, then retry:\n {2}etcd-guard (.+)/.exec(stdout) ?? [];
  const args = command.split(' ').map((word) => (word === 'FILE' ? guards : word));
  // Nobody is there to be asked.
  expect(await runEtcdGuard(...args, '--yes')).toMatchObject({ exitCode: 0 });
  expect((await etcd.waitForLeader()).name).not.toBe(leader.name);
});

function etcdctl(args: readonly string[], ...binaries: readonly string[]) {
  const env = { ETCDCTL_API: '3' };
  return execa(requireBinary('etcdctl', ...binaries), args, {
    reject: false,
    extendEnv: false,
    env,
  });
}

test('gives etcdctl the options that reach a member with --auto-tls', async () => {
  const selfSigned = await startEtcdCluster({ names: ['a'], selfSigned: true });
  onTestFinished(() => selfSigned.stop());
  const args = [`--listen-client-urls=${selfSigned.member('a').clientUrl}`, '--auto-tls'];
  for (const more of [[], ['--trusted-ca-file=/ignored.crt']]) {
    const container = { name: 'etcd', args: [...args, ...more] };
    const { flags } = getEtcdctlOptions(container, getEtcdOptions(container, {}));
    expect(await etcdctl([...(flags ?? []), 'member', 'list'])).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining(', started, a, '),
    });
  }
});

// From 3.5 on, the member list that `--cluster` asks for needs a quorum.
test('gets an answer without a quorum using the command from the NoLeader runbook', { timeout: 240_000 }, async () => {
  const binaries = await findNewerEtcd();
  const two = await startEtcdCluster({ names: ['a', 'b'], binaries });
  onTestFinished(() => two.stop());
  await two.member('b').process.stop(0);
  const runbook = new URL('../../docs/runbooks/EtcdGuardNoLeader.md', import.meta.url);
  const [, command = ''] = / -- etcdctl (.+)/.exec(await readFile(runbook, 'utf8')) ?? [];
  const args = [`--endpoints=${two.member('a').clientUrl}`, ...command.split(' ')];
  const ask = async () => (await etcdctl(args, binaries)).stdout;
  await expect.poll(ask, { timeout: 30_000, interval: 500 }).toContain('no leader');
});
