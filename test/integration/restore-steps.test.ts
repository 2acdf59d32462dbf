// What the restore runs in a pod, here under this machine's busybox and on the data of a real etcd.
import { execa } from 'execa';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { realpathSync } from 'node:fs';
import { copyFile, mkdir, open, readdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { getNumber } from '../../src/restore/io/fields.ts';
import { CHECKSUM_BYTES, openSnapshot } from '../../src/restore/io/files.ts';
import { runProcess } from '../../src/repair/io/process.ts';
import { Shell } from '../../src/restore/io/shell.ts';
import { createSandbox } from '../../src/restore/io/sandbox.ts';
import { createVolume, searchVolumes } from '../../src/restore/io/volume.ts';
import { readWalTail } from '../../src/restore/io/wal-tail.ts';
import { buildLayout, locateFiles, planSwap, getSourcePaths } from '../../src/restore/plan/folders.ts';
import { readSegment } from '../../src/restore/plan/wal.ts';
import { raiseAlarm } from '../harness/etcd/etcd-alarms.ts';
import { startEtcdCluster, type EtcdClusterOptions, type EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { findNewerEtcd } from '../harness/programs/newer-etcd.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { casesNightly } from '../harness/runner/once.ts';
import { until } from '../harness/processes/until.ts';
import { buildMember, SETTINGS } from '../restore/objects.ts';
import { listFixtures } from '../stored/fixtures.ts';

const WORKS = 'exec "$@"';

/** Each of `faults` is a shell command around one of the next execs, which it has as "$@". */
async function openShell(binaries: string, login = '') {
  const directory = await createTemporaryDirectory('restore-steps');
  onTestFinished(() => directory.remove());
  const work = join(directory.path, 'busybox-work');
  await copyFile(requireBinary('busybox'), `${work}.bin`);
  const faults: string[] = [];
  const received = { bytes: 0 };
  async function* count(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      received.bytes += chunk.length;
      yield chunk;
    }
  }
  const path = `PATH=${dirname(realpathSync(join(binaries, 'etcd')))}`;
  const shell = new Shell({
    pod: 'kv-0',
    work,
    login,
    exec: (command, { read, ...options }) =>
      runProcess(['sh', '-c', faults.shift() ?? WORKS, 'sh', 'env', '-i', path, ...command], {
        ...options,
        read: (output) => read(Readable.from(count(output))),
      }),
    checkAlive: () => Promise.resolve(),
    temporaryFolder: directory.path,
    timeoutMs: 120_000,
    say: () => undefined,
  });
  await shell.install();
  onTestFinished(() => shell.close());
  return { shell, work, faults, received, sandbox: createSandbox(shell, await findFreePort()) };
}

async function openMember({ name, dataDir, clientUrl, peerUrl }: EtcdMember, binaries: string, login = '') {
  const opened = await openShell(binaries, login);
  const layout = buildLayout(dataDir, null, true);
  const settings = { ...SETTINGS, layout, peerUrls: peerUrl, clientFlags: [`--endpoints=${clientUrl}`] };
  const member = { ...buildMember(), name };
  return {
    ...opened,
    layout,
    volume: createVolume(opened.shell, { member, settings, version: undefined, awaitStop: () => Promise.resolve() }),
  };
}

async function start(options: EtcdClusterOptions) {
  const cluster = await startEtcdCluster({ members: 1, ...options });
  onTestFinished(() => cluster.stop());
  return { cluster, member: await cluster.waitForLeader() };
}

async function overwrite(path: string, offset: number, bytes: Buffer): Promise<void> {
  const file = await open(path, 'r+');
  await file.write(bytes, 0, bytes.length, offset);
  await file.close();
}

async function hashDirectory(path: string): Promise<string> {
  return (await execa('sh', ['-c', 'find . -type f | sort | xargs cksum'], { cwd: path })).stdout;
}

const findInstalled = () => Promise.resolve(dirname(requireBinary('etcd')));

describe.each([
  ['the next version', findNewerEtcd] as const,
  ...casesNightly([['the installed etcd', findInstalled] as const]),
])('with %s', (_, findBinaries) => {
  test('a killed member gives all acknowledged writes, and its copy does not meet the others', async () => {
    const binaries = await findBinaries();
    // With this interval the writes are only in the WAL.
    const { cluster, member } = await start({ binaries, members: 3, args: ['--backend-batch-interval=1h'] });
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
    for (const key of ['a', 'b', 'c']) await cluster.put(key, 'acknowledged');
    await cluster.killMember(member.name);
    expect(await readFile(join(member.dataDir, 'member/snap/db'), 'latin1')).not.toContain('acknowledged');
    await cluster.waitForLeader();
    await cluster.put('later', 'missed');

    const { volume, layout, sandbox } = await openMember(member, binaries);
    expect(await volume.ask(1)).toEqual({ answer: null, loginProblem: null });
    const archive = await openSnapshot((await volume.saveArchive(layout)).path);
    expect(archive.format).toBe('archive');
    expect(await sandbox.replay(archive)).toMatchObject({
      committed: 3,
      tail: { memberId: member.id },
    });
    expect(await sandbox.examine()).toMatchObject({ revision: 4, keys: 3 });
    const { bytes = 0 } = await sandbox.examine();
    const saved = await openSnapshot((await sandbox.save()).path);
    expect(saved).toMatchObject({ format: 'snapshot', bytes: bytes + CHECKSUM_BYTES });
    expect(await sandbox.examine()).toMatchObject({ revision: 4, keys: 3 });

    const original = await hashDirectory(member.dataDir);
    const replayed = await sandbox.replayInPlace(layout);
    const others = cluster.members.flatMap(({ id }) => (id === member.id ? [] : id));
    expect(new Set(replayed?.peers.map(({ id }) => id))).toEqual(new Set(others));
    expect(await sandbox.examine()).toMatchObject({ revision: 4, keys: 3 });
    expect(await hashDirectory(member.dataDir)).toBe(original);
  });

  test('a restored member matches the trial after further writes, until it is compacted', async () => {
    const binaries = await findBinaries();
    const { cluster, member } = await start({ binaries });
    for (const key of ['a', 'a', 'with "quotes" and\na line', 'ü\\', 'z']) await cluster.put(key, 'value');
    const { volume, layout, sandbox } = await openMember(member, binaries);
    const file = await volume.saveSnapshot('no-copy');
    await sandbox.load(file);
    const expected = await sandbox.testRestore(1_000);
    expect(expected).toMatchObject({ keys: 4, revision: expected.bump === 0 ? 6 : 1_000 });

    await cluster.killMember(member.name);
    const record = { phase: 'swap', id: '1', source: '' } as const;
    const { uploaded } = getSourcePaths(layout, record);
    await volume.upload(file, uploaded);
    const members = `${member.name}=${member.peerUrl}`;
    await volume.unpack(
      uploaded,
      locateFiles(layout, () => '.restored'),
      { token: 'new', members, bump: expected.bump },
    );
    await volume.move(planSwap(await volume.list(), record, '1'));
    const clusterId = (await volume.readWal(layout.wal))?.clusterId;
    await cluster.restartMember(member.name);
    await until('it takes a write', () => volume.testWrite('1').then(() => true));
    await cluster.put('z', 'other');

    const read = async (revision: number, pageSize: number) =>
      (await volume.readFingerprint({ ...expected, revision, pageSize })).data;
    expect(await volume.readFingerprint(expected)).toEqual({ clusterId, data: { keys: 4, hash: expected.hash } });
    const paged = await read(expected.revision, 1);
    expect(await read(expected.revision, 100)).toEqual(paged);
    expect(await read(expected.revision + 3, 1)).not.toEqual(paged);
    expect(await read(expected.revision + 4, 1)).toBe('future');
    await cluster.etcdctl('compact', String(expected.revision + 1));
    expect(await read(expected.revision, expected.pageSize)).toBe('compacted');
  });

  test('only the end of a long WAL is transferred', async () => {
    const binaries = await findBinaries();
    const { cluster, member } = await start({ binaries });
    for (let key = 0; key < 40; key++) await cluster.put('large', randomBytes(45_000).toString('hex'));
    const { volume, layout, received } = await openMember(member, binaries);
    const { answer } = await volume.ask(20);
    await cluster.stopMember(member.name);
    const segment = (await readdir(layout.wal)).find((name) => name.endsWith('.wal')) ?? '';
    const whole = readSegment(await readFile(join(layout.wal, segment)));
    expect(whole).toMatchObject({ clusterId: answer?.clusterId, lastEntry: { index: answer?.appliedIndex } });
    expect(await volume.readWal(layout.wal)).toMatchObject({ ...whole });
    expect(received.bytes).toBeLessThan((whole?.offset ?? 0) / 10);
  });

  test('a member without a quorum names its peers, and only those that run respond', async () => {
    const binaries = await findBinaries();
    const { cluster, member } = await start({ binaries, members: 3 });
    const others = cluster.members.filter(({ id }) => id !== member.id);
    const { volume } = await openMember(member, binaries);
    const clusterId = (await volume.ask(20)).answer?.clusterId;
    expect(await volume.hasQuorum()).toBe(true);
    const probe = (scheme: string) => volume.probePeer(others[0]?.peerUrl.replace('http', scheme) ?? '');
    expect([await probe('http'), await probe('https')]).toEqual([{ clusterId }, { clusterId: undefined }]);
    for (const { name } of others) await cluster.killMember(name);
    expect([await probe('http'), await probe('https'), await volume.hasQuorum()]).toEqual([null, null, false]);
    expect(new Set(await volume.listPeers())).toEqual(
      new Set(cluster.members.map(({ id, peerUrl }) => ({ id, urls: [peerUrl] }))),
    );
  });

  test('a snapshot that stays in the pod is not uploaded to it again', async () => {
    const binaries = await findBinaries();
    const { member } = await start({ binaries });
    const { volume, work } = await openMember(member, binaries);
    const file = await volume.saveSnapshot('keep-copy');
    await volume.upload({ ...file, path: '/no/such/file' }, join(work, 'source'));
    expect(await readFile(join(work, 'source'))).toEqual(await readFile(file.path));
  });

  test('a root without a password is told from a missing or wrong password, and its trial has no hash', async () => {
    const binaries = await findBinaries();
    const { cluster, member } = await start({ binaries });
    await cluster.put('key', 'value');
    for (const command of ['user add root --no-password', 'user grant-role root root', 'auth enable'])
      await cluster.etcdctl(...command.split(' '));
    const { volume, layout, sandbox } = await openMember(member, binaries);
    expect(await volume.ask(20)).toMatchObject({ loginProblem: { kind: 'certificate-only' } });
    expect(await volume.hasQuorum()).toBe(true);
    await cluster.stopMember(member.name);
    await sandbox.replayInPlace(layout);
    expect(await sandbox.testRestore(1_000)).toMatchObject({ keys: null, hash: null });
  });

  test('a member and its snapshot show whom a CORRUPT alarm names', async () => {
    const binaries = await findBinaries();
    const { cluster, member } = await start({ binaries });
    await raiseAlarm(cluster, 'CORRUPT', member.id);
    const { volume, sandbox } = await openMember(member, binaries);
    expect(await until('it answers', async () => (await volume.ask(5)).answer ?? undefined)).toMatchObject({
      memberId: member.id,
      corruptIds: [member.id],
      hasLeader: true,
    });
    await sandbox.load(await volume.saveSnapshot('no-copy'));
    expect(await sandbox.examine()).toMatchObject({ corruptIds: [member.id] });
  });
});

test('a login is no write, and a trial without it says that it is needed', async () => {
  const binaries = await findInstalled();
  const { member } = await start({ auth: { username: 'root', password: 'p$a:"s' } });
  const { volume, layout } = await openMember(member, binaries, 'root:p$a:"s');
  const before = await volume.readWal(layout.wal);
  const file = await volume.saveSnapshot('no-copy');
  const after = await volume.readWal(layout.wal);
  expect(after?.lastEntry.index).toBeGreaterThan(before?.lastEntry.index ?? Infinity);
  expect(after?.lastWrite).toEqual(before?.lastWrite);
  const ask = async (login: string) => (await (await openMember(member, binaries, login)).volume.ask(20)).loginProblem;
  expect([await ask(''), await ask('root:wrong')]).toMatchObject([{ kind: 'missing' }, { kind: 'rejected' }]);
  const { sandbox } = await openShell(binaries);
  await sandbox.load(file);
  await expect(sandbox.testRestore(1)).rejects.toMatchObject({ code: 'login' });
});

test('damage is blamed on the data, and a failure of a tool is not', async () => {
  const { cluster, member } = await start({});
  await cluster.put('key', 'value');
  await cluster.stopMember(member.name);
  const { volume, layout, sandbox, work } = await openMember(member, await findInstalled());
  const segment = (await readdir(layout.wal)).find((name) => name.endsWith('.wal')) ?? '';
  await overwrite(join(layout.wal, segment), 40, Buffer.from('damage'));
  expect(await sandbox.replay(await volume.saveArchive(layout))).toBeNull();
  expect(await sandbox.examine()).toMatchObject({ keys: 1 });

  await overwrite(join(work, 'db'), 0, Buffer.alloc(16_384, 1));
  await expect(sandbox.examine()).rejects.toMatchObject({ code: 'damaged' });
  await writeFile(join(work, 'bin/etcd'), '#!/bin/sh\nexit 1', { mode: 0o755 });
  await expect(sandbox.examine()).rejects.toThrow('even without data');
  await writeFile(join(work, 'bin/etcdutl'), '#!/bin/sh\nkill -9 $$', { mode: 0o755 });
  await expect(sandbox.examine()).rejects.toMatchObject({
    code: 'no-memory',
    message: 'kv-0: a step was killed, most likely for memory',
  });
});

test('a replay ignores the revision of a scrape during which etcd was still applying entries', async () => {
  const { shell, work } = await openShell(await findInstalled());
  // etcd reads its metrics one by one, so a scrape can pair the last index with an earlier revision.
  const earlierScrapes = [
    { applied: 0, revision: 1 },
    { applied: 9, revision: 2 },
  ];
  const metrics = createServer((_, response) => {
    const { applied, revision } = earlierScrapes.shift() ?? { applied: 9, revision: 3 };
    response.end(`etcd_debugging_mvcc_current_revision ${revision}\netcd_server_proposals_applied_total ${applied}\n`);
  });
  const port = await findFreePort();
  await once(metrics.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void metrics.close());
  await writeFile(join(work, 'bin/etcd'), '#!/bin/sh\nexec sleep 120', { mode: 0o755 });
  expect(getNumber(await shell.run('replay', port, 9), 'Revision')).toBe(3);
});

async function openStoppedMember() {
  const { cluster, member } = await start({});
  await cluster.put('key', 'value');
  await cluster.stopMember(member.name);
  return openMember(member, await findInstalled());
}

test('the files of a member that restarts during their transfer cross the connection once', async () => {
  const { volume, layout, sandbox, work, faults, received } = await openStoppedMember();
  const restart = `date +%N | dd of=${layout.snap}/db bs=1 seek=2048 conv=notrunc 2>/dev/null`;
  // The output fills the pipe, so the step is still sending when the database changes.
  const restartWhileSending = `case "$*" in *' tar '*|*' archive '*) "$@" | { dd bs=1 count=1 2>/dev/null; ${restart}; cat; } ;; *) exec "$@" ;; esac`;
  await writeFile(join(layout.snap, 'large'), randomBytes(2 ** 21));
  faults.push(...Array<string>(20).fill(restartWhileSending));
  const before = await hashDirectory(layout.snap);
  const archive = await volume.saveArchive(layout);
  faults.splice(0);
  expect(await hashDirectory(layout.snap)).not.toBe(before);
  expect(received.bytes).toBeLessThan(1.5 * archive.bytes);
  expect(await readdir(work)).not.toContain('outgoing');
  expect(await sandbox.replay(archive)).not.toBeNull();
  expect(await sandbox.examine()).toMatchObject({ keys: 1 });
});

test.each(['No space left on device', 'Disk quota exceeded', 'Quota exceeded'])(
  'a volume that says "%s" is full, and its files are saved without a copy on it',
  async (message) => {
    const { volume, layout, sandbox, work } = await openStoppedMember();
    const fail = `echo 'write error: ${message}' >&2; exit 1`;
    // Some builds of busybox prefer their own programs to those in the PATH, but not to a function.
    const steps = await readFile(join(work, 'steps'), 'utf8');
    await writeFile(join(work, 'steps'), `cp() (${fail})\n${steps}`);
    await expect(sandbox.replayInPlace(layout)).rejects.toMatchObject({ code: 'no-room' });
    expect(await sandbox.replay(await volume.saveArchive(layout))).not.toBeNull();
    expect(await sandbox.examine()).toMatchObject({ keys: 1 });
  },
);

test('a stream that is cut short is sent again, and an answer that is cut short is no answer', async () => {
  const { shell, work, faults } = await openShell(await findInstalled());
  const [cutOutput, cutInput] = ['head -n 2 | "$@" | head -c 3', 'head -c 3 | "$@"'];
  await mkdir(join(work, 'wal'));
  await writeFile(join(work, 'wal/0.wal'), 'the whole content');
  faults.push(cutOutput);
  const file = await shell.download(['seal', 'cat', 'wal/0.wal'], 'strip');
  faults.push(WORKS, cutInput);
  await shell.upload(file, './copy');
  expect(await readFile(join(work, 'copy'), 'utf8')).toBe('the whole content');
  faults.push(WORKS, cutInput, cutInput, cutInput, cutOutput, WORKS, cutOutput, cutOutput, cutOutput);
  await expect(shell.upload(file, './copy')).rejects.toThrow('did not arrive whole');
  await expect(shell.run('list', 'copy')).rejects.toThrow('cut short');
  await expect(readWalTail(shell, 'wal')).rejects.toThrow('cut short');
});

test('a step does not end before its output has arrived', async () => {
  const { shell, work, faults } = await openShell(await findInstalled());
  // Like kubectl exec on a slow link, this loses what is still on its way when the step ends.
  const slowLink = `{ "$@"; touch ${work}/ended; } | { sleep 3; [ -e ${work}/ended ] || cat; }`;
  faults.push(slowLink, 'exit 99');
  expect(String(await shell.read('echo', 'data'))).toBe('data\n');
  faults.pop();
});

test('a step that fails after its output does not end before that has arrived, so its cause is known', async () => {
  const { shell, work, faults } = await openShell(await findInstalled());
  // Like kubectl exec, this succeeds if the step ends while its output is still on its way.
  const slowLink = `{ "$@"; echo $? >${work}/code; } | { sleep 3; [ ! -e ${work}/code ] && cat; }`;
  faults.push(`if ${slowLink}; then exit "$(cat ${work}/code)"; fi`);
  await expect(shell.run('fail', 13, 'changed')).rejects.toMatchObject({ code: 'changed' });
});

test('a transfer whose connection breaks is repeated, but not one whose step fails', async () => {
  const { shell, faults } = await openShell(await findInstalled());
  const reset = 'echo connection reset >&2; exit 1';
  faults.push(reset);
  const file = await shell.download(['seal', 'echo', 'data'], 'strip');
  faults.push(WORKS, reset);
  await shell.upload(file, './copy');
  expect(await shell.run('show', 'copy')).toBe('data\n');
  faults.push(WORKS, reset);
  await expect(shell.download(['seal', 'fail', 11, 'unreadable'], 'strip')).rejects.toMatchObject({ code: 'damaged' });
  expect(faults.splice(0)).toEqual([reset]);
});

test('steps go on after one has failed, and their arguments stay text', async () => {
  const { shell } = await openShell(await findInstalled());
  const odd = 'it\'s $(id) `id` %s \\n "ü"\n}';
  expect(await shell.run('printf', '%s|', odd, '')).toBe(`${odd}||`);
  await expect(shell.run('fail', 11, 'unreadable')).rejects.toMatchObject({ code: 'damaged', message: 'unreadable' });
  expect(await shell.run('echo', 'next')).toBe('next\n');
});

test('a long step does not hold up another, such as the heartbeat', async () => {
  const { shell } = await openShell(await findInstalled());
  const long = shell.run('sh', '-c', 'until [ -e beat ]; do sleep 0.1; done; echo done');
  await shell.run('touch', 'beat');
  expect(await long).toBe('done\n');
});

test('a move overwrites nothing', async () => {
  const { shell } = await openShell(await findInstalled());
  await expect(shell.run('move', '', 'a', '', 'b', 'a', 'b')).rejects.toThrow('b exists');
});

test("the search finds etcd's files and the markers, and only empty directories are removed", async () => {
  const { member } = await start({});
  const { shell, volume, layout } = await openMember(member, await findInstalled());
  const [marker, empty] = [join(member.dataDir, 'a b/tmp.before-1'), join(member.dataDir, 'empty.before-1')];
  for (const path of [marker, empty, join(member.dataDir, 'busybox-look-1/staged/member/snap/db')])
    await mkdir(path, { recursive: true });
  await volume.removeIfEmpty([layout.snap, empty]);
  const found = await searchVolumes(shell, [join(member.dataDir, 'missing'), member.dataDir]);
  expect(found.toSorted()).toEqual([
    marker,
    `${layout.snap}/db`,
    `${layout.wal}/0000000000000000-0000000000000000.wal`,
  ]);
});

test.each(listFixtures('member.tar.gz'))(
  'an archive that %s has saved gives all its writes',
  async (_release, path) => {
    const { work, sandbox } = await openShell(await findInstalled());
    await writeFile(`${work}.tar`, gunzipSync(await readFile(path)));
    const archive = await openSnapshot(`${work}.tar`);
    expect(archive.format).toBe('archive');
    expect(await sandbox.replay(archive)).not.toBeNull();
    expect(await sandbox.examine()).toMatchObject({ revision: 4, keys: 3 });
  },
);
