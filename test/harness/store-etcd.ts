import { join } from 'node:path';
import { runProvider } from './provided.ts';
import { isExecutable } from './require-binary.ts';

/**
 * Where the etcd for an API server's store is; undefined: where etcd always is. One that lies beside the
 * API server belongs to it. Else a newer one is better than the installed one: a current API server answers
 * lists from its cache, as users see it do, only on etcd 3.4.31, 3.5.13 and newer.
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
