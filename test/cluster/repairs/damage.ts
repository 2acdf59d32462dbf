// Breaks members from their sidecar (see `Variant.sidecar`).
import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { waitUntil } from '../driver/wait.ts';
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

/** Takes the volume and its files away from etcd-2, whose new pod then can't start. */
export async function loseVolume(etcd: RepairedEtcd): Promise<void> {
  const claimPath = `${etcd.path}/persistentvolumeclaims/data-etcd-2`;
  const volume = (await etcd.cluster.request<V1PersistentVolumeClaim>('GET', claimPath)).spec?.volumeName;
  assert.ok(volume, 'data-etcd-2 is not bound');
  await etcd.cluster.request('DELETE', `/api/v1/persistentvolumes/${volume}`);
  await etcd.cluster.patch(`/api/v1/persistentvolumes/${volume}`, { metadata: { finalizers: null } });
  await etcd.breakGlass('pod', 'etcd-2');
  // minikube gives a new PVC the directory of the old one.
  await runInData(etcd, 'etcd-2', 'kill -STOP $(pidof etcd); rm -r member');
  await etcd.kubectl('delete', 'pod', 'etcd-2', '--wait=false');
  await waitUntil('etcd-2 is Pending', () => etcd.pods.get('etcd-2')?.status?.phase === 'Pending');
}
