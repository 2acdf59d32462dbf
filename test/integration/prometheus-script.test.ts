import { execa } from 'execa';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readdir, readFile, realpath, rm, symlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const SCRIPT = join(ROOT, 'scripts/prometheus.sh');
const [, VERSION = ''] = /^release=([\d.]+)/m.exec(await readFile(SCRIPT, 'utf8')) ?? [];
const RELEASE = `prometheus-${VERSION}.${process.platform}-${process.arch.replace('x64', 'amd64')}`;
const TOOLS = 'awk bash cat chmod curl cut dirname find gzip ln mkdir mktemp mv rm tar tr uname'.split(' ');

/** The files that the server has, by path. */
const published = new Map<string, Buffer | string>();
const server = createServer(({ url = '' }, response) => {
  response.writeHead(published.has(url) ? 200 : 404).end(published.get(url));
});
let directory: TemporaryDirectory;
let scratch: string;
let cache: string;
let port: number;

beforeEach(async () => {
  directory = await createTemporaryDirectory('prometheus-script');
  scratch = await realpath(directory.path);
  cache = join(scratch, 'cache/etcd-guard');
  // This PATH has neither the machine's Prometheus, nor sudo, nor a package manager.
  await mkdir(join(scratch, 'bin'));
  for (const tool of [...TOOLS, process.platform === 'darwin' ? 'shasum' : 'sha256sum']) {
    await symlink(requireBinary(tool), join(scratch, 'bin', tool));
  }
  published.clear();
  port = await findFreePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
});

afterEach(async () => {
  await once(server.close(), 'close');
  await directory.remove();
});

async function stubProgram(path: string, body: string): Promise<void> {
  await mkdir(dirname(join(scratch, path)), { recursive: true });
  await writeFile(join(scratch, path), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
}

/** Publishes an archive and its checksum, as the official releases have them. */
async function publishRelease(digest?: string): Promise<void> {
  await stubProgram(`${RELEASE}/prometheus`, 'echo official');
  await execa('tar', ['-czf', 'release.tar.gz', RELEASE], { cwd: scratch });
  const archive = await readFile(join(scratch, 'release.tar.gz'));
  const own = `${digest ?? createHash('sha256').update(archive).digest('hex')}  ${RELEASE}.tar.gz`;
  published.set(`/v${VERSION}/${RELEASE}.tar.gz`, archive);
  published.set(`/v${VERSION}/sha256sums.txt`, `${'1'.repeat(64)}  prometheus-${VERSION}.aix-ppc64.tar.gz\n${own}\n`);
}

/** Stubs an apt that has no package lists, and that may write them only to a directory that the caller names. */
async function stubFreshDebian(): Promise<void> {
  await stubProgram('package/usr/bin/prometheus', 'echo debian');
  await stubProgram('package/etc/init.d/prometheus', 'echo init script');
  await stubProgram('bin/dpkg-deb', 'cat "$2"');
  await stubProgram(
    'bin/apt-get',
    `for word; do case "$word" in Dir::State::Lists=*) lists="\${word#*=}" ;; esac; done
     [ -n "$lists" ] || exit 100
     case "$*" in
       *update) : >"$lists/Packages" ;;
       *) [ -e "$lists/Packages" ] && tar -cf prometheus.deb -C '${scratch}/package' . ;;
     esac`,
  );
}

function runScript() {
  const env = {
    PATH: join(scratch, 'bin'),
    XDG_CACHE_HOME: join(scratch, 'cache'),
    PROMETHEUS_DOWNLOAD: `http://127.0.0.1:${port}`,
  };
  return execa(SCRIPT, { env, extendEnv: false, reject: false });
}

/** Returns what the provided program prints. */
async function runProvided(): Promise<string> {
  const { stdout: path } = await runScript();
  return (await execa(path)).stdout;
}

test('the Prometheus in the PATH is used, and nothing is fetched', async () => {
  await stubProgram('bin/prometheus', '');
  expect(await runScript()).toMatchObject({ exitCode: 0, stdout: join(scratch, 'bin/prometheus'), stderr: '' });
});

test('the official release is downloaded once, also if the program in the PATH does not run', async () => {
  await stubProgram('bin/prometheus', 'exit 1');
  await publishRelease();
  expect(await runProvided()).toBe('official');
  published.clear();
  const stdout = join(cache, `prometheus-${VERSION}/prometheus`);
  expect(await runScript()).toMatchObject({ exitCode: 0, stdout, stderr: '' });
});

test("Debian's package is unpacked once if there is no release, even without package lists", async () => {
  await stubFreshDebian();
  expect(await runProvided()).toBe('debian');
  await rm(join(scratch, 'bin/apt-get'));
  expect(await runProvided()).toBe('debian');
});

test('conda-forge is the last resort', async () => {
  await stubProgram('forged', 'echo conda');
  await stubProgram('bin/micromamba', `mkdir -p "$4/bin" && mv '${scratch}/forged' "$4/bin/prometheus"`);
  expect(await runProvided()).toBe('conda');
});

test('a release that does not match its checksum is not kept, and the error names each cause', async () => {
  await publishRelease('0'.repeat(64));
  const stderr = expect.stringMatching(
    /no Prometheus: .* its published checksum, and .* no apt-get, and .* no micromamba/,
  );
  expect(await runScript()).toMatchObject({ exitCode: 3, stdout: '', stderr });
  expect(await readdir(cache)).toEqual([]);
});
