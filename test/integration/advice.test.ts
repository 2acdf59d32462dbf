import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test, onTestFinished } from 'vitest';
import { guessEtcdOptions } from '../../src/pods/etcd-config/options.ts';
import { getEtcdctlOptions } from '../../src/pods/etcdctl-options.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { guardFile, guardFor } from '../harness/guard/guard-process.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { changeListedId } from '../harness/etcd/member-data.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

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
    const { flags } = getEtcdctlOptions(container, guessEtcdOptions(container, {}));
    expect(await etcdctl([...(flags ?? []), 'member', 'list'])).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining(', started, a, '),
    });
  }
});

// From 3.5 on, the member list that `--cluster` asks for needs a quorum. The installed etcd may be older.
test('gets an answer without a quorum using the command from the NoLeader runbook', { timeout: 240_000 }, async () => {
  const binaries = await findLoginEtcd();
  const two = await startEtcdCluster({ names: ['a', 'b'], binaries });
  onTestFinished(() => two.stop());
  await two.member('b').process.stop(0);
  const runbook = new URL('../../docs/runbooks/EtcdGuardNoLeader.md', import.meta.url);
  const [, command = ''] = / -- etcdctl (.+)/.exec(await readFile(runbook, 'utf8')) ?? [];
  const args = [`--endpoints=${two.member('a').clientUrl}`, ...command.split(' ')];
  const ask = async () => (await etcdctl(args, binaries)).stdout;
  await expect.poll(ask, { timeout: 30_000, interval: 500 }).toContain('no leader');
});

// After an upgrade to 3.6, a member that was once restored by 3.4 lists members that were removed long ago. That needs
// three versions of etcd, so here the member keeps a removed one because its data has another id for it.
test('names the removed member that only one member still lists, and advises replacing that one', async () => {
  const args = ['--snapshot-count=1', '--strict-reconfig-check=false'];
  const cluster = await startEtcdCluster({ names: ['a', 'b', 'c'], args });
  onTestFinished(() => cluster.stop());
  const peerUrl = `http://127.0.0.1:${await findFreePort()}`;
  const added = await cluster.etcdctl('member', 'add', 'old', '--learner', `--peer-urls=${peerUrl}`);
  const [, id = ''] = /^Member +(\w+) added/.exec(added.stdout) ?? [];
  await cluster.moveLeader('a');
  // These entries cause a snapshot, and the read waits until c has applied them.
  for (const key of ['one', 'two', 'three']) await cluster.put(key, 'value');
  await cluster.waitHealthy();
  await cluster.stopMember('c');
  const staleId = await changeListedId(cluster.member('c').dataDir, id);
  expect(await cluster.etcdctl('member', 'remove', id)).toMatchObject({ exitCode: 0 });
  await cluster.restartMember('c');
  await cluster.waitHealthy();

  const file = join(directory.path, 'stale-list.yaml');
  await writeFile(file, guardFile(guardFor(cluster)));
  const [follower] = await cluster.listFollowers();
  const { stdout } = await runEtcdGuard('check', follower?.name ?? '', '--guards', file);
  expect(stdout).toContain(`c is not healthy (gives another member list, which also has ${staleId})`);
  expect(stdout).toContain('waiting does not help. Replace c');
});
