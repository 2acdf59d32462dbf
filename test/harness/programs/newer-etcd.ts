import { runProvider } from './provided.ts';

/**
 * Returns the directory with etcd and etcdctl one minor version newer than those installed. Throws if there is none.
 */
export async function findNewerEtcd(): Promise<string> {
  const { exitCode, stdout, stderr } = await runProvider('newer-etcd.sh');
  if (exitCode === 0) return stdout;
  // The earlier lines say what the script tried.
  const why = stderr.split('\n').at(-1) ?? '';
  throw new Error(`no newer etcd; to get it: scripts/newer-etcd.sh (${why})`);
}
