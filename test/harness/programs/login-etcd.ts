import { runProvider } from './provided.ts';

/** Returns the directory with an etcd that demands a login for Status, and its etcdctl. Throws if there is none. */
export async function findLoginEtcd(): Promise<string> {
  const { exitCode, stdout, stderr } = await runProvider('login-etcd.sh');
  if (exitCode === 0) return stdout;
  // The earlier lines say what the script tried.
  const reason = stderr.split('\n').at(-1) ?? '';
  throw new Error(`no etcd that demands a login for Status; to get it: scripts/login-etcd.sh (${reason})`);
}
