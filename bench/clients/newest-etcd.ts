import { execa } from 'execa';
import { join } from 'node:path';
import { requireBinary } from '../../test/harness/programs/require-binary.ts';

const SCRIPTS = join(import.meta.dirname, '../../scripts');

export interface EtcdProgram {
  readonly path: string;
  readonly version: string;
}

/** Returns the newest of the installed etcd and those that the scripts provide. A script that fails says why. */
export async function findNewestEtcd(): Promise<EtcdProgram> {
  // What newer-etcd.sh would download is older than what login-etcd.sh does, but NEWER_ETCD can name any version.
  const provided = [await runScript('login-etcd.sh'), await runScript('newer-etcd.sh', '--quick')].flat();
  const paths = [requireBinary('etcd'), ...provided];
  return chooseNewest(await Promise.all(paths.map(async (path) => ({ path, version: await readEtcdVersion(path) }))));
}

export function chooseNewest(programs: readonly EtcdProgram[]): EtcdProgram {
  return programs.reduce((newest, program) =>
    program.version.localeCompare(newest.version, 'en', { numeric: true }) > 0 ? program : newest,
  );
}

export async function readEtcdVersion(path: string): Promise<string> {
  const { stdout } = await execa(path, ['--version']);
  const version = /\d+\.\d+\.\d+/.exec(stdout)?.[0];
  if (version === undefined) throw new Error(`${path} printed no version`);
  return version;
}

async function runScript(name: string, ...args: readonly string[]): Promise<string[]> {
  const { stdout, failed } = await execa(join(SCRIPTS, name), args, { reject: false, stderr: 'inherit' });
  return failed ? [] : [join(stdout, 'etcd')];
}
