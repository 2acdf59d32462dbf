import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createConnection } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { startResettingListener } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { checkMetrics } from '../harness/programs/promtool.ts';
import { stallDisk, WITH_FSYNC } from '../harness/processes/stalled-disk.ts';
import { until } from '../harness/processes/until.ts';

function isRunning(pid: number): boolean {
  try {
    // A zombie still has an entry, and its state is Z.
    return !execFileSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' }).startsWith('Z');
  } catch {
    return false;
  }
}

describe('ManagedProcess', () => {
  test('puts the output into the error when the process ends before it is ready', async () => {
    const start = ManagedProcess.start('sh', ['-c', 'echo broken configuration; exit 3'], {
      ready: () => false,
    });
    await expect(start).rejects.toThrow(/with code 3\nbroken configuration/);
  });

  test('kills a process that does not become ready in time', async () => {
    const start = ManagedProcess.start('sh', ['-c', 'echo pid=$$; exec sleep 600'], {
      ready: () => new Promise(() => {}),
      readyTimeoutMs: 300,
    });
    const error: unknown = await start.catch((reason: unknown) => reason);
    const pid = Number(/pid=(\d+)/.exec(String(error))?.[1]);
    expect(String(error)).toContain('not ready: not within 300 ms');
    expect(isRunning(pid)).toBe(false);
  });

  test('names a program that could not be started', async () => {
    await expect(ManagedProcess.start('/nowhere/etcd', [])).rejects.toThrow('etcd did not start');
  });

  test('sends SIGKILL after the grace period, also to a paused process', async () => {
    const stubborn = await ManagedProcess.start('sh', [
      '-c',
      'trap "" TERM; echo up; while :; do read -r x || sleep 1; done',
    ]);
    await stubborn.waitForOutput(/up/);
    stubborn.pause();
    await expect(stubborn.stop(200)).resolves.toStrictEqual({ code: null, signal: 'SIGKILL' });
  });

  test('leaves no process and no directory behind when its own process is killed', async () => {
    const script = `
      import { ManagedProcess } from ${JSON.stringify(new URL('../harness/processes/managed-process.ts', import.meta.url).href)};
      import { createTemporaryDirectory } from ${JSON.stringify(new URL('../harness/processes/reaper.ts', import.meta.url).href)};
      const gone = await ManagedProcess.start('sleep', ['0']);
      await gone.exit;
      const kept = await ManagedProcess.start('sleep', ['600']);
      const directory = await createTemporaryDirectory('harness test');
      console.log(JSON.stringify({ pid: kept.pid, path: directory.path }));
      setInterval(() => {}, 1000);
    `;
    const parent = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [line]: unknown[] = await once(parent.stdout, 'data');
    const { pid, path }: { pid: number; path: string } = JSON.parse(String(line));
    expect([isRunning(pid), existsSync(path)]).toStrictEqual([true, true]);
    parent.kill('SIGKILL');
    await until('everything is cleared away', () => !isRunning(pid) && !existsSync(path));
  });
});

describe('listeners', () => {
  test('resetting: resets the connection', async () => {
    const listener = await startResettingListener();
    const socket = createConnection(listener.port, listener.host);
    const [error]: unknown[] = await once(socket, 'error');
    expect(error).toMatchObject({ code: 'ECONNRESET' });
    await listener.close();
  });
});

describe('EtcdCluster', () => {
  let cluster: EtcdCluster | undefined;

  afterEach(async () => {
    await cluster?.stop();
    cluster = undefined;
  });

  test('elects, moves, loses and regains a leader', async () => {
    cluster = await startEtcdCluster();
    const first = await cluster.waitForLeader();
    const [follower] = await cluster.listFollowers();
    const moved = await cluster.moveLeader(follower?.name ?? '');
    expect(moved.name).toBe(follower?.name);

    await cluster.killMember(moved.name);
    const next = await cluster.waitForLeader();
    expect(next.id).not.toBe(moved.id);

    await cluster.put('key', 'value\nof two lines');
    const restarted = await cluster.restartMember(moved.name);
    await cluster.waitHealthy();
    expect(restarted).toMatchObject({ id: moved.id, address: moved.address });
    await expect(cluster.get('key')).resolves.toBe('value\nof two lines');
    await expect(cluster.get('other')).resolves.toBeUndefined();
    expect(cluster.members.map(({ id }) => id)).toContain(first.id);
  });

  test('pauses and resumes a member', async () => {
    cluster = await startEtcdCluster();
    const leader = await cluster.waitForLeader();
    cluster.pauseMember(leader.name);
    const next = await cluster.waitForLeader();
    expect(next.id).not.toBe(leader.id);
    await expect(cluster.readStatus(leader.name)).resolves.toBeUndefined();
    cluster.resumeMember(leader.name);
    await cluster.waitHealthy();
  });

  test('stalls the disk of a member, until the stall is ended or the member is killed', async () => {
    cluster = await startEtcdCluster({ args: [WITH_FSYNC] });
    const { name, process } = cluster.member((await cluster.listFollowers())[0]?.name ?? '');
    const others = cluster.members.map((member) => member.name).filter((other) => other !== name);
    const stall = await stallDisk(process.pid);
    await cluster.etcdctlAt(others, 'put', 'key', 'value');
    await expect(cluster.etcdctlAt([name], 'get', 'key')).resolves.toMatchObject({ exitCode: 1 });
    await expect(cluster.readStatus(name)).resolves.toBeDefined();
    await stall.end();
    await cluster.waitHealthy();

    await stallDisk(process.pid);
    await cluster.etcdctlAt(others, 'put', 'key', 'another');
    await cluster.killMember(name);
    expect(isRunning(process.pid)).toBe(false);
  });

  test('starts no new term when a follower misses heartbeats', async () => {
    cluster = await startEtcdCluster();
    const leader = await cluster.waitForLeader();
    const [alone, other] = await cluster.listFollowers();
    if (alone === undefined || other === undefined) throw new Error('three members are needed');
    cluster.pauseMember(other.name);
    cluster.pauseMember(leader.name);
    const [, role] = await alone.process.waitForOutput(/elected leader.*?became ((?:pre-)?candidate)/s);
    expect(role).toBe('pre-candidate');
  });

  test('starts members without fsync, and refuses to stall their disks', async () => {
    cluster = await startEtcdCluster({ members: 1 });
    await expect(stallDisk(cluster.member('etcd-0').process.pid)).rejects.toThrow(WITH_FSYNC);
  });

  test('requires client certificates and passwords', async () => {
    cluster = await startEtcdCluster({
      clientCertAuth: true,
      auth: { username: 'guard', password: 'secret' },
    });
    const [member] = cluster.members;
    await expect(cluster.put('key', 'value')).resolves.toBeUndefined();
    await expect(cluster.etcdctl('--user=guard:secret', 'get', 'key')).resolves.toMatchObject({
      stderr: expect.stringContaining('permission denied'),
    });
    await expect(cluster.etcdctl('--user=guard:wrong', 'get', 'key')).resolves.toMatchObject({
      stderr: expect.stringContaining('authentication failed'),
    });
    await expect(cluster.etcdctl('--cert=', '--key=', 'endpoint', 'health')).resolves.not.toMatchObject({
      exitCode: 0,
    });
    expect(member?.clientUrl).toMatch(/^https:/);
  });
});

describe('Prometheus', () => {
  test('checks metrics with promtool', async () => {
    await expect(checkMetrics('# HELP a_total A.\n# TYPE a_total counter\na_total 1\n')).resolves.toStrictEqual({
      ok: true,
      output: '',
    });
    await expect(checkMetrics('a_total{ 1\n')).resolves.toMatchObject({ ok: false });
  });
});
