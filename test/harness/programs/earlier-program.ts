import { execa } from 'execa';
import { mkdir, rename } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createTemporaryDirectory } from '../processes/reaper.ts';
import { includesTier } from '../runner/tier.ts';
import { LATEST_RELEASE } from './releases.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const WITH_CURRENT_NODE = { PATH: dirname(process.execPath) + delimiter + process.env['PATH'] };

/** Returns the path of an earlier revision's main.js. */
export async function buildEarlierProgram(revision: string): Promise<string> {
  return join(await buildEarlierCheckout(revision), 'dist/main.js');
}

/**
 * Returns a directory with an earlier revision, built with the packages of its own lock file and today's Node. It is
 * cached and shared, so don't write to it. It keeps all packages, because a release's scripts would install them again.
 */
export async function buildEarlierCheckout(revision: string): Promise<string> {
  if (revision !== LATEST_RELEASE && !includesTier('nightly')) {
    throw new Error(`${revision} is not the latest release, so only the nightly tier may build it: see testNightly`);
  }
  const commit = await resolveCommit(revision);
  const cached = join(getCache(), `release-${commit}`);
  if (!existsSync(cached)) await build(commit, cached);
  return cached;
}

/** A file of an earlier revision. */
export async function readEarlierFile(path: string, revision: string): Promise<string> {
  const commit = await resolveCommit(revision);
  const { stdout } = await execa('git', ['show', `${commit}:${path}`], { cwd: ROOT });
  return stdout;
}

/** Extracts the folder `path` of a revision into the directory `into`. */
export async function unpackEarlierTree(revision: string, path: string, into: string): Promise<void> {
  const commit = await resolveCommit(revision);
  const archive = `${into}.tar`;
  await execa('git', ['archive', `--output=${archive}`, commit, path], { cwd: ROOT });
  await execa('tar', ['-xf', archive, '-C', into]);
}

/** Throws if the latest release is missing, as in a shallow clone. */
export async function requireHistory(): Promise<void> {
  await resolveCommit(LATEST_RELEASE);
}

function getCache(): string {
  return join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'etcd-guard');
}

async function resolveCommit(revision: string): Promise<string> {
  const { exitCode, stdout, stderr } = await execa(
    'git',
    ['rev-parse', '--verify', '--quiet', '--end-of-options', `${revision}^{commit}`],
    { cwd: ROOT, reject: false },
  );
  if (exitCode === 0) return stdout;
  throw new Error(
    `no earlier program to test against: the history of ${ROOT} has no ${revision}` +
      `${stderr === '' ? '' : ` (${stderr})`}. To get it: git fetch --unshallow --tags`,
  );
}

/** The directory appears atomically, so an interrupted or concurrent build does no harm. */
async function build(commit: string, cached: string): Promise<void> {
  await mkdir(getCache(), { recursive: true });
  const work = await createTemporaryDirectory('building', getCache());
  const checkout = join(work.path, 'checkout');
  const options = { cwd: checkout, env: WITH_CURRENT_NODE };
  try {
    await mkdir(checkout);
    await unpackEarlierTree(commit, '.', checkout);
    await execa('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], options);
    await execa(process.execPath, ['--run', 'build'], options);
    await rename(checkout, cached);
  } catch (error) {
    if (!existsSync(cached)) throw error;
  } finally {
    await work.remove();
  }
}
