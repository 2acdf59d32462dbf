// Breaks members from their sidecar (see `Variant.sidecar`).
import type { RepairedEtcd } from './etcd.ts';

/** Succeeds if the batch `unsaved` is only in the WAL. */
export const LACKS_UNSAVED = '! grep -q kept/unsaved member/snap/db';

function runBusybox(etcd: RepairedEtcd, pod: string, words: readonly string[]): Promise<string> {
  return etcd.kubectl('exec', pod, '-c', 'sidecar', '--', '/bin/busybox', ...words);
}

export async function runInSidecar(etcd: RepairedEtcd, pod: string, commands: string): Promise<void> {
  await runBusybox(etcd, pod, ['sh', '-ec', commands]);
}

/** Runs shell commands in the data directory of deploy/etcd. */
export async function runInData(etcd: RepairedEtcd, pod: string, commands: string): Promise<void> {
  await runInSidecar(etcd, pod, `cd /var/lib/etcd/data; ${commands}`);
}

/** Kills etcd, and then runs the commands. etcd does not start while its data directory has a directory `proxy`. */
export async function crash(etcd: RepairedEtcd, pod: string, commands = ''): Promise<void> {
  await runInData(etcd, pod, `mkdir proxy; kill -9 $(pidof etcd); ${commands}`);
}

/** Lets a crashed member start again. */
export async function fixCrash(etcd: RepairedEtcd, pod: string): Promise<void> {
  await runInData(etcd, pod, 'rmdir proxy');
}

/** Uses etcd's HTTP gateway, as etcdctl has no command for it. */
export async function raiseCorruptAlarm(etcd: RepairedEtcd, pod: string): Promise<void> {
  const alarm = { action: 'ACTIVATE', alarm: 'CORRUPT', memberID: await etcd.readStatus(pod, 'MemberID') };
  const url = 'http://127.0.0.1:2379/v3/maintenance/alarm';
  await runBusybox(etcd, pod, ['wget', '-q', '-O', '-', url, '--post-data', JSON.stringify(alarm)]);
}
