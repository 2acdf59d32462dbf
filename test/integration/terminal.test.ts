import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from 'vitest';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { guardFile, guardFor } from '../harness/guard/guard-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { Tmux } from '../harness/programs/tmux.ts';
import { until } from '../harness/processes/until.ts';

describe('in a real terminal', () => {
  let cluster: EtcdCluster;
  let directory: TemporaryDirectory;
  let tmux: Tmux | null;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('terminal-test');
    cluster = await startEtcdCluster({
      names: ['etcd-production-0', 'etcd-production-1', 'etcd-production-2'],
    });
    const guard = guardFor(cluster, { name: 'etcd-production', namespace: 'kube-system' });
    await writeFile(join(directory.path, 'guards.yaml'), guardFile(guard));
  });

  afterEach(async () => {
    await tmux?.stop();
    tmux = null;
  });

  afterAll(async () => {
    await cluster?.stop();
    await directory?.remove();
  });

  /** `eg` is the program, in the directory with the guard files. */
  async function startTerminal(columns: number, rows = 24, env = {}): Promise<Tmux> {
    const started = await Tmux.start({ columns, rows, env });
    tmux = started;
    await started.run(`cd ${directory.path}; eg() { ${process.execPath} ${inject('program')} "$@"; }; clear`);
    await started.waitForScreen(/^\$$/);
    return started;
  }

  describe('status', () => {
    test('is a table that fits 80 columns', async () => {
      const { name: leader } = await cluster.waitForLeader();
      const shell = await startTerminal(80);
      await shell.run('eg status -n kube-system --guards=guards.yaml; echo "done $?"');
      const screen = await shell.waitForScreen(/^done 0\n\$$/m);
      const [title, row, empty, header, ...pods] = screen.split('\n').slice(1, -2);
      expect(title).toMatch(/^GUARD +LEADER +HEALTHY +QUORUM +DISRUPTIONS$/);
      expect(row).toMatch(new RegExp(`^kube-system/etcd-production +${leader} +3/3 +2 +1$`));
      expect(empty).toBe('');
      expect(header).toMatch(/^POD +ROLE +HEALTH +LAG +DELETE NOW$/);
      expect(pods).toStrictEqual(
        cluster.members.map(({ name }) =>
          expect.stringMatching(
            name === leader
              ? new RegExp(`^${name} +Leader +Healthy +0 +deny \\(LeaderProtected\\)$`)
              : new RegExp(`^${name} +Follower +Healthy +\\d+ +allow \\(Spared\\)$`),
          ),
        ),
      );
    });
  });

  describe('status --watch', () => {
    test('shows a new leader, and restores the terminal on Ctrl-C', async () => {
      const { name: old } = await cluster.waitForLeader();
      const next = (await cluster.listFollowers())[0]?.name ?? '';
      const shell = await startTerminal(80);
      await shell.run("seq -f 'line %g' 40; echo on the screen before");
      const before = await shell.waitForScreen(/^on the screen before\n\$$/m);
      await shell.run('eg status --watch -n kube-system --guards=guards.yaml');
      const first = await shell.waitForScreen(/^Refreshed \d\d:\d\d:\d\dZ, Ctrl-C ends$/m);
      expect(first).toMatch(new RegExp(`^${old} +Leader +Healthy +\\d+ +deny`, 'm'));
      expect(first).not.toContain('on the screen before');
      expect(first).not.toContain('LEADER CHANGED');
      expect(await shell.readVariable('cursor_flag')).toBe('0');
      await cluster.moveLeader(next);
      const after = await shell.waitForScreen(
        new RegExp(`^LEADER CHANGED: kube-system/etcd-production from ${old} to ${next}`.replaceAll(' ', '\\s+'), 'm'),
      );
      expect(after).toMatch(new RegExp(`^${next} +Leader +Healthy +\\d+ +deny`, 'm'));
      expect(await shell.readColored()).toMatch(/\[[\d;]*43m\s*LEADER CHANGED/);
      // It stays for some seconds, and the time goes on.
      const [time] = /Refreshed \S+/.exec(after) ?? [];
      await until('another time', async () => !(await shell.readScreen()).includes(time ?? '?'));
      await shell.press('C-c');
      const restored = await shell.waitForScreen(/^on the screen before$/m);
      // But for the lines that have scrolled up since.
      expect(restored).toContain(before.split('\n').slice(5, -1).join('\n'));
      expect(await shell.readVariable('cursor_flag')).toBe('1');
      expect(await shell.readVariable('alternate_on')).toBe('0');
      await shell.run('echo "code $?"');
      await shell.waitForScreen(/^code 130$/m);
      // Nothing of it is left, and nothing from before it is lost.
      const all = await shell.readScrollback();
      expect(all).not.toContain('Refreshed');
      expect(all.match(/^line \d+$/gm)).toHaveLength(40);
    });

    test('is redrawn while a member hangs, and shows it as Unknown', async () => {
      const [follower] = await cluster.listFollowers();
      const { name = '' } = follower ?? {};
      const shell = await startTerminal(80);
      await shell.run('eg status --watch -n kube-system --guards=guards.yaml');
      await shell.waitForScreen(/^Refreshed/m);
      cluster.pauseMember(name);
      try {
        await shell.waitForScreen(new RegExp(`^${name} .* Unknown `, 'm'));
        const drawn = join(directory.path, 'drawn');
        await shell.record(drawn);
        await until('three pictures', async () => (await readFile(drawn, 'utf8')).split('Refreshed').length > 3);
        const screen = await shell.readScreen();
        expect(screen).toMatch(/^kube-system\/etcd-production +\S+ +2\/3 /m);
        expect(screen).toContain('REASON: NotAllVotersHealthy');
        expect(screen).not.toContain('NOT REFRESHED');
      } finally {
        cluster.resumeMember(name);
      }
      await shell.press('C-c');
      await cluster.waitHealthy();
    });

    test('restores the terminal on SIGTERM, and respects NO_COLOR', async () => {
      const shell = await startTerminal(80, 24, { NO_COLOR: '1' });
      const watching = `exec ${process.execPath} ${inject('program')} status -w -n kube-system --guards=guards.yaml`;
      await shell.run(`sh -c 'echo $$ > pid; ${watching}'; echo "code $?"`);
      await shell.waitForScreen(/^Refreshed/m);
      await cluster.moveLeader((await cluster.listFollowers())[0]?.name ?? '');
      await shell.waitForScreen(/^LEADER CHANGED/m);
      expect(await shell.readColored()).not.toContain('\u001B');
      process.kill(Number(await readFile(join(directory.path, 'pid'), 'utf8')), 'SIGTERM');
      await shell.waitForScreen(/^code 143$/m);
      expect(await shell.readVariable('alternate_on')).toBe('0');
      expect(await shell.readVariable('cursor_flag')).toBe('1');
    });

    test('follows the size of the terminal', async () => {
      const shell = await startTerminal(120);
      await shell.run('eg status --watch -n kube-system --guards=guards.yaml');
      await shell.waitForScreen(/DISRUPTIONS ALLOWED/);
      await shell.resize(40, 10);
      const narrow = await shell.waitForScreen(/\.\.\. \d+ more lines do not fit$/);
      expect(narrow.split('\n').length).toBeLessThanOrEqual(10);
      await shell.resize(80, 24);
      await shell.waitForScreen(/^GUARD +LEADER +HEALTHY +QUORUM +DISRUPTIONS$/m);
    });
  });

  describe('handoff', () => {
    test('asks for confirmation, and moves leadership only on yes', async () => {
      const { name: leader } = await cluster.waitForLeader();
      const shell = await startTerminal(120);
      const command = 'eg handoff -n kube-system --guards=guards.yaml; echo "code $?"';
      await shell.run(command);
      const asked = await shell.waitForScreen(/\? \[y\/N\]$/);
      const words = /Move leadership of kube-system\/etcd-production from (\S+) to (\S+)\?/;
      const [, from, to] = words.exec(asked) ?? [];
      expect(from).toBe(leader);
      await shell.run('no');
      await shell.waitForScreen(/^etcd-guard: nothing was moved\ncode 1$/m);
      expect((await cluster.waitForLeader()).name).toBe(leader);
      await shell.run(`clear; ${command}`);
      await shell.waitForScreen(/\? \[y\/N\]$/);
      await shell.press('C-c');
      await shell.waitForScreen(/^code 130$/m);
      expect((await cluster.waitForLeader()).name).toBe(leader);
      await shell.run(`clear; ${command}`);
      await shell.waitForScreen(/\? \[y\/N\]$/);
      await shell.run('y');
      await shell.waitForScreen(
        new RegExp(`^kube-system/etcd-production: leadership moved from ${leader} to ${to}\ncode 0$`, 'm'),
      );
      expect((await cluster.waitForLeader()).name).toBe(to);
    });
  });

  test('logs are pretty, unless JSON is asked for', async () => {
    const shell = await startTerminal(120);
    const serve = 'eg serve --guards=guards.yaml --listen=127.0.0.1:0 --metrics-listen=127.0.0.1:0 --shutdown-delay=0s';
    await shell.run(serve);
    await shell.waitForScreen(
      /^\d\d:\d\d:\d\d\.\d{3} INFO {2}listening https=127\.0\.0\.1:\d+ http=127\.0\.0\.1:\d+$/m,
    );
    await shell.press('C-c');
    await shell.waitForScreen(/INFO {2}stopped$/m);
    await shell.run(`clear; ${serve} --log-format=json`);
    const json = /^\{"level":"info",.*"msg":"listening"/m;
    expect(await shell.waitForScreen(json)).toMatch(json);
    await shell.press('C-c');
  });
});
