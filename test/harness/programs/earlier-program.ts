import { execa } from 'execa';
import { cp, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createTemporaryDirectory } from '../processes/reaper.ts';
import { includesTier } from '../runner/tier.ts';
import { LATEST_RELEASE, RELEASES } from './releases.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const WITH_CURRENT_NODE = { PATH: dirname(process.execPath) + delimiter + process.env['PATH'] };

/** Returns the path of an earlier revision's main.js, which is built once and then kept in the cache. */
export async function buildEarlierProgram(revision: string): Promise<string> {
  const commit = await resolveCommit(revision);
  const kept = join(getCache(), `program-${commit}`);
  if (!existsSync(join(kept, 'main.js'))) await build(commit, kept);
  return join(kept, 'main.js');
}

/** Creates the directory with an earlier revision, and builds it with the packages of its own lock file and today's Node. */
export async function buildEarlierCheckout(revision: string, directory: string): Promise<void> {
  await installEarlierCheckout(revision, directory);
  await execa(process.execPath, ['--run', 'build'], { cwd: directory, env: WITH_CURRENT_NODE });
}

/** Creates the directory with an earlier revision and the packages of its own lock file. */
export async function installEarlierCheckout(
  revision: string,
  directory: string,
  npmFlags: readonly string[] = [],
): Promise<void> {
  await mkdir(directory);
  await unpackEarlierTree(revision, '.', directory);
  const args = ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', ...npmFlags];
  await execa('npm', args, { cwd: directory, env: WITH_CURRENT_NODE });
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

/** Throws if the oldest release that the tier uses is missing, as in a shallow clone. */
export async function requireHistory(): Promise<void> {
  await resolveCommit(includesTier('nightly') ? RELEASES['0.1.0+1'] : LATEST_RELEASE);
}

function getCache(): string {
  return join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'etcd-guard');
}

async function resolveCommit(revision: string): Promise<string> {
  if (revision !== LATEST_RELEASE && !includesTier('nightly')) {
    throw new Error(`${revision} is not the latest release, so only the nightly tier may use it: see testNightly`);
  }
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

async function build(commit: string, kept: string): Promise<void> {
  const work = await createTemporaryDirectory('earlier-program');
  try {
    const source = join(work.path, 'source');
    await buildEarlierCheckout(commit, source);
    await keep(join(source, 'dist'), kept);
  } finally {
    await work.remove();
  }
}

/** The folder appears atomically, so concurrent builds of the same revision don't disturb each other. */
async function keep(built: string, kept: string): Promise<void> {
  await mkdir(dirname(kept), { recursive: true });
  const part = await mkdtemp(`${kept}.part-`);
  try {
    const whole = join(part, 'dist');
    await cp(built, whole, { recursive: true });
    await rename(whole, kept);
  } catch (error) {
    if (!existsSync(join(kept, 'main.js'))) throw error;
  } finally {
    await rm(part, { recursive: true, force: true });
  }
}
