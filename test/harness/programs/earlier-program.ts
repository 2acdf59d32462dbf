import { execa } from 'execa';
import { createHash } from 'node:crypto';
import { cp, mkdir, mkdtemp, readFile, rename, rm, symlink } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createTemporaryDirectory } from '../processes/reaper.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** The release whose manifests, flags and stored objects must keep working. */
export const RELEASED = '1178013353b295644fc843c8f12b081ab003c719';

/** The release before auto-protect. Its chart has no conditions by default. */
export const FIRST_CHART = 'fcda85231b93057e17305d283983fe96a26fcb24';

/** The last release of version 0.1.0. */
export const LAST_OF_0_1 = '407ae75a03374a6ff255115e36093657770bc96b';

/** The release before `autoProtect.failurePolicy=FailForEtcd`. */
export const BEFORE_FAIL_FOR_ETCD = '455f744485257c0f6207642bd8047fe2f4249475';

/** The release 0.3.0, the first with deletion protection. */
export const FIRST_DELETION_PROTECTION = '0ca4c8f9849a2017a090177d078567cc699e9c47';

/** The release 0.3.1, the last of version 0.3. */
export const LAST_OF_0_3 = '588dd2cc2d0e341326ea708e51a1c604d6e62796';

/** The release 0.4.0. */
export const FIRST_OF_0_4 = '8cc8f944e27c352fb1edc1222daf52a5c7358d82';

/** The release 0.4.1, the last without audit mode. */
export const LAST_OF_0_4 = 'a20b71ef04bbce9d6bcfb0713c64ced8e3530b3d';

/** The release 0.5.0, whose audit mode keeps no record of a trial. */
export const LAST_OF_0_5 = 'a1b2a0647b2e69ab6d9cb86b3a4fb32b8b623449';

/** The release 0.6.0, whose record of a trial has only totals and last callers. */
export const LAST_OF_0_6 = '23becc195e51d16bc75a925b4957b9fd71b834fd';

/** The latest release, 0.6.0. scripts/e2e-release.sh reads this line, and upgrades from it. */
export const LATEST_RELEASE = '23becc195e51d16bc75a925b4957b9fd71b834fd';

/** Builds an earlier revision with its own build setup and the current packages. Returns the path of main.js. */
export async function buildEarlierProgram(revision: string): Promise<string> {
  const commit = await resolveCommit(revision);
  const kept = join(getCache(), `program-${commit}-${await readCurrentPackages()}`);
  if (!existsSync(join(kept, 'main.js'))) await build(commit, kept);
  return join(kept, 'main.js');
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

/** Throws if the released commit is missing, as in a shallow clone. */
export async function requireHistory(): Promise<void> {
  await resolveCommit(RELEASED);
}

function getCache(): string {
  return join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'etcd-guard');
}

async function readCurrentPackages(): Promise<string> {
  const lock = await readFile(join(ROOT, 'package-lock.json'));
  return createHash('sha256').update(lock).digest('hex').slice(0, 12);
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

async function build(commit: string, kept: string): Promise<void> {
  const work = await createTemporaryDirectory('earlier-program');
  try {
    const archive = join(work.path, 'source.tar');
    const source = join(work.path, 'source');
    await mkdir(source);
    await execa('git', ['archive', `--output=${archive}`, commit], { cwd: ROOT });
    await execa('tar', ['-xf', archive, '-C', source]);
    await symlink(join(ROOT, 'node_modules'), join(source, 'node_modules'));
    await execa(process.execPath, ['--run', 'build'], { cwd: source });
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
