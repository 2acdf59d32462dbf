import { execa } from 'execa';
import { mkdir, mkdtemp, readdir, realpath, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { readBlock } from '../harness/docs/blocks.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Its packages are those of this checkout, which npm has kept. */
const MINUTES_MS = 600_000;

let directory: TemporaryDirectory;

beforeAll(async () => {
  directory = await createTemporaryDirectory('install-test');
});

afterAll(() => directory?.remove());

/** This checkout as it stands, committed or not. */
async function createRepository(): Promise<string> {
  const path = await mkdtemp(join(directory.path, 'repository-'));
  await execa('bash', [
    '-euo',
    'pipefail',
    '-c',
    `cd "$1"; git ls-files -z --cached --others --exclude-standard --deduplicate |
      tar --null --ignore-failed-read -cf - -T - | tar -xf - -C "$2"`,
    'copy',
    ROOT,
    path,
  ]);
  const git = execa({ cwd: path });
  await git`git init --quiet`;
  await git`git add --all`;
  await git`git -c user.name=test -c user.email=test@example.com commit --quiet --message=all`;
  return path;
}

async function readSetting(name: string): Promise<string> {
  return (await execa('npm', ['config', 'get', name])).stdout;
}

/** Returns the variables of a user with an empty home. Only npm's settings and its cache are those of this machine. */
async function createUser() {
  const home = await mkdtemp(join(directory.path, 'home-'));
  return {
    HOME: home,
    PATH: `${join(home, 'bin')}:${process.env['PATH']}`,
    npm_config_prefix: home,
    npm_config_userconfig: await readSetting('userconfig'),
    npm_config_cache: await readSetting('cache'),
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  };
}

async function expectInstalled(env: { readonly HOME: string }): Promise<void> {
  const run = execa({ env });
  const version = { stdout: `etcd-guard ${packageJson.version}` };
  expect(await run(join(env.HOME, 'bin/etcd-guard'), ['--version'])).toMatchObject(version);
  expect(await run(await findCurrentKubectl(), ['etcd-guard', '--version'])).toMatchObject(version);
}

test(
  "the manual's command installs both commands from a checkout",
  async () => {
    const [env, cwd] = await Promise.all([createUser(), createRepository()]);
    await runInShell(readBlock('docs/reference/command-line.md:install'), { cwd, env });
    await expectInstalled(env);
    expect(await realpath(join(env.HOME, 'bin/etcd-guard'))).toBe(await realpath(join(cwd, 'dist/main.js')));
  },
  MINUTES_MS,
);

test(
  "the manual's command installs both commands from git, and they need no checkout",
  async () => {
    const [env, repository] = await Promise.all([createUser(), createRepository()]);
    const commands = readBlock('docs/reference/command-line.md:install-from-git', { URL: `file://${repository}` });
    await runInShell(commands, { cwd: env.HOME, env });
    await rm(repository, { recursive: true });
    await expectInstalled(env);
    expect(await readdir(join(env.HOME, 'lib/node_modules/etcd-guard/node_modules'))).not.toContain('rolldown');
  },
  MINUTES_MS,
);

test.each([
  ['that is global fails, and says what to do instead', { npm_config_global: 'true' }, 1, /npm pack/],
  ['into a project succeeds', {}, 0, /^$/],
])('an installation from git %s', async (_what, config, code, says) => {
  const env = { _PACOTE_NO_PREPARE_: '', npm_config_global: '', ...config };
  const { exitCode, stderr } = await execa('node', ['scripts/prepare.js'], {
    cwd: ROOT,
    env,
    reject: false,
  });
  expect(exitCode).toBe(code);
  expect(stderr).toMatch(says);
});

test(
  'npm installs it from git as a command, with its dependencies and without the build tools',
  async () => {
    const project = join(directory.path, 'project');
    await mkdir(project);
    await writeFile(join(project, 'package.json'), '{"private": true}');
    const url = `git+file://${await createRepository()}`;
    await execa('npm', ['install', '--allow-git=all', url], { cwd: project, env: await createUser() });
    const installed = await readdir(join(project, 'node_modules'));
    expect(installed).toEqual(expect.arrayContaining(['etcd-guard', 'etcd3', 'express']));
    expect(installed.filter((name) => name in packageJson.devDependencies)).toEqual([]);
    for (const name of ['etcd-guard', 'kubectl-etcd_guard']) {
      const { stdout } = await execa(join(project, 'node_modules/.bin', name), ['--version']);
      expect(stdout).toBe(`etcd-guard ${packageJson.version}`);
    }
  },
  MINUTES_MS,
);
