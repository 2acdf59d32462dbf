// The steps that scripts/restore.sh runs in a pod, here under this machine's busybox and on the data of a real etcd.
import { execa } from 'execa';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { realpathSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { raiseAlarm } from '../harness/etcd-alarms.ts';
import { startEtcdCluster, type EtcdMember } from '../harness/etcd-cluster.ts';
import { findFreePort } from '../harness/loopback.ts';
import { findNewerEtcd } from '../harness/newer-etcd.ts';
import { createTemporaryDirectory } from '../harness/reaper.ts';
import { requireBinary } from '../harness/require-binary.ts';

/** Returns a container whose folder `path` is both the PVC at /data and a ConfigMap at /config. */
async function createContainer(variables: Readonly<Record<string, string>>, etcd = requireBinary('etcd')) {
  const directory = await createTemporaryDirectory('restore-in-pod');
  onTestFinished(() => directory.remove());
  const { path } = directory;
  await mkdir(join(path, 'bin'));
  await execa(requireBinary('busybox'), ['--install', '-s', join(path, 'bin')]);
  const env = {
    PATH: `${path}/bin:${dirname(realpathSync(etcd))}`,
    HOSTNAME: 'kv-0',
    ETCD_DATA_DIR: '/data/etcd',
    ETCD_LISTEN_CLIENT_URLS: 'unix://nobody:0',
    ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://kv-0:2380',
    RESTORE_WORK: path,
    RESTORE_COMMAND: 'etcd',
    RESTORE_FLAGS: '',
    RESTORE_MOUNTS: `/data|${path}|pvc\n/config|${path}|other`,
    RESTORE_METRICS_URL: `http://127.0.0.1:${await findFreePort()}`,
    RESTORE_PEER_URL: `http://127.0.0.1:${await findFreePort()}`,
    ...variables,
  };
  const options = { env, extendEnv: false, input: '\n' };
  const step = async (...args: readonly string[]) =>
    (await execa('sh', [join(ROOT, 'scripts/lib/restore-in-pod.sh'), ...args], options)).stdout.split('\n');
  return { path, step };
}

const PEERS = 'initial-advertise-peer-urls';

test.each([
  ['a flag', { RESTORE_COMMAND: `etcd --${PEERS} http://kv-0:1` }],
  ['a shell command', { RESTORE_COMMAND: `sh -c # --${PEERS}=old\netcd \\\n --${PEERS}="http://\${HOSTNAME}:1"` }],
  ['a mounted script', { RESTORE_COMMAND: 'sh /config/start.sh' }],
  ['a config file', { ETCD_CONFIG_FILE: '/config/etcd.yaml' }],
  ['the user', { RESTORE_COMMAND: `etcd --${PEERS}=$(url)`, RESTORE_FLAGS: `--${PEERS}=http://$HOSTNAME:1` }],
])('takes a setting from %s', async (_, variables) => {
  const { path, step } = await createContainer(variables);
  await writeFile(join(path, 'start.sh'), `exec etcd --${PEERS}=http://$(hostname):1\n`);
  const config = ['data-dir: /data', `${PEERS}: 'http://kv-0:1'`, 'listen-client-urls: http://0.0.0.0:2'];
  await writeFile(join(path, 'etcd.yaml'), config.join('\r\n'));
  expect(await step('configure')).toEqual(['peers=http://kv-0:1']);
});

test.each([
  [`etcd --${PEERS}=http://$COMPUTED:1`, `does not show etcd's --${PEERS}`],
  ['etcd --data-dir=/data/a || etcd --data-dir=/data/b', "does not show etcd's --data-dir"],
  ['etcd --data-dir=/database', 'on no PVC'],
  ['etcd --data-dir=/config/etcd', 'on no PVC'],
  [`etcd --${PEERS}=http://localhost:1`, 'loopback'],
  ['etcd --wal-dir=/data/wal', 'separate --wal-dir'],
])('refuses %s', async (command, text) => {
  const { step } = await createContainer({ RESTORE_COMMAND: command });
  await expect(step('configure')).rejects.toThrow(text);
});

test('finishes a swap that ended between its renames, and repeats neither swap nor undo', async () => {
  const { path, step } = await createContainer({});
  await step('configure');
  for (const folder of ['etcd.before-1', 'etcd.restored']) {
    await mkdir(join(path, folder));
    await writeFile(join(path, folder, 'was'), folder);
  }
  for (const name of ['swap', 'swap', 'undo', 'undo']) await step(name, '1');
  expect(await readFile(join(path, 'etcd/was'), 'utf8')).toBe('etcd.before-1');
  expect(await readFile(join(path, 'etcd.undone-1/was'), 'utf8')).toBe('etcd.restored');
});

test('refuses an image that restores itself', async () => {
  const { step } = await createContainer({ ETCD_DISASTER_RECOVERY: 'yes' });
  await step('configure');
  await expect(step('check_restart', '')).rejects.toThrow('ETCD_DISASTER_RECOVERY');
});

test('refuses a preStop hook that removes the member while etcd has a quorum', async () => {
  const cluster = await startEtcdCluster({ members: 1 });
  onTestFinished(() => cluster.stop());
  const { step } = await openMember(await cluster.waitForLeader(), dirname(requireBinary('etcd')));
  await step('check_restart', 'sleep 5');
  await expect(step('check_restart', 'etcdctl member remove 1')).rejects.toThrow('preStop');
});

async function openMember({ dataDir, clientUrl }: EtcdMember, binaries: string) {
  const container = await createContainer(
    { ETCD_DATA_DIR: '/data', ETCD_LISTEN_CLIENT_URLS: clientUrl, RESTORE_MOUNTS: `/data|${dataDir}|pvc` },
    join(binaries, 'etcd'),
  );
  await container.step('configure');
  return container;
}

describe.each([
  ['the installed etcd', () => Promise.resolve(dirname(requireBinary('etcd')))],
  ['the next version', findNewerEtcd],
])('with %s', (_, findBinaries) => {
  test('a killed member gives all acknowledged writes, and its copy does not meet the others', async () => {
    const binaries = await findBinaries();
    // With this interval the writes are only in the WAL.
    const cluster = await startEtcdCluster({ binaries, args: ['--backend-batch-interval=1h'] });
    onTestFinished(() => cluster.stop());
    // This reaches the same listeners, but Go does not take it for loopback, which bypasses proxies.
    for (const { id, peerUrl } of cluster.members) {
      const update = await cluster.etcdctl(
        'member',
        'update',
        id,
        `--peer-urls=http://0.0.0.0:${new URL(peerUrl).port}`,
      );
      expect(update.exitCode).toBe(0);
    }
    const killed = await cluster.waitForLeader();
    for (const key of ['a', 'b', 'c']) await cluster.put(key, 'acknowledged');
    await cluster.killMember(killed.name);
    expect(await readFile(join(killed.dataDir, 'member/snap/db'), 'latin1')).not.toContain('acknowledged');
    await cluster.waitForLeader();
    await cluster.put('later', 'missed');

    const { path, step } = await openMember(killed, binaries);
    expect(await step('inspect')).toEqual(expect.arrayContaining(['revision=4', 'keys=3']));

    await rename(join(path, 'own.db'), join(path, 'source.db'));
    await step('stage', '1', 'alone', killed.peerUrl, `alone=${killed.peerUrl}`, '1000');
    await step('swap', '1');
    expect(await step('inspect')).toContain('keys=3');
  });

  test('a member that runs shows whom a CORRUPT alarm names', async () => {
    const binaries = await findBinaries();
    const cluster = await startEtcdCluster({ binaries, members: 1 });
    onTestFinished(() => cluster.stop());
    const member = await cluster.waitForLeader();
    await raiseAlarm(cluster, 'CORRUPT', member.id);
    const { step } = await openMember(member, binaries);
    const id = BigInt(`0x${member.id}`);
    expect(await step('inspect')).toEqual(expect.arrayContaining([`member=${id}`, `corrupt=${id}`]));
  });
});
