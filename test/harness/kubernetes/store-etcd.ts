import { join } from 'node:path';
import { runProvider } from '../programs/provided.ts';
import { isExecutable } from '../programs/require-binary.ts';

/**
 * Returns the directory of the etcd for an API server's store, or undefined for the default one. It prefers an etcd
 * next to the API server's binary, then one that is newer than the installed etcd. A current API server serves lists
 * from its cache, as in production, only on etcd 3.4.31, 3.5.13 and newer.
 */
export async function storeEtcd(
  binaries: string,
  newerAtHand: () => Promise<string | undefined> = findInstalledNewerEtcd,
): Promise<string | undefined> {
  return isExecutable(join(binaries, 'etcd')) ? binaries : newerAtHand();
}

async function findInstalledNewerEtcd(): Promise<string | undefined> {
  const { exitCode, stdout } = await runProvider('newer-etcd.sh', ['--quick']);
  return exitCode === 0 ? stdout : undefined;
}
