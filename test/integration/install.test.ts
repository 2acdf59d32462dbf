import { execa } from 'execa';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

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
  const path = join(directory.path, 'repository');
  await mkdir(path);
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
    const options = ['--allow-git=all', '--prefer-offline', '--no-audit', '--no-fund'];
    await execa('npm', ['install', ...options, url], { cwd: project });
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
