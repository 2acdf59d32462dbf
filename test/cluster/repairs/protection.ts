import assert from 'node:assert/strict';
import { ApiError } from '../driver/cluster.ts';
import { waitUntil } from '../driver/wait.ts';
import type { RepairedEtcd } from './etcd.ts';

const ALLOWED = 'allowed';

/** Deletes an object in a dry run. Returns ALLOWED, or the API server's error. */
async function tryDeletion({ cluster }: RepairedEtcd, path: string): Promise<string> {
  try {
    await cluster.request('DELETE', `${path}?dryRun=All`);
    return ALLOWED;
  } catch (error) {
    if (error instanceof ApiError) return error.message;
    throw error;
  }
}

/** Waits until the rollout has ended, and etcd is guarded. */
export async function settle(etcd: RepairedEtcd): Promise<void> {
  await etcd.kubectl('rollout', 'status', `statefulset/${etcd.name}`, '--timeout=10m');
  await awaitGuarded(etcd);
}

/** Waits until the leader is protected, and either follower could be deleted. */
export async function awaitGuarded(etcd: RepairedEtcd): Promise<void> {
  const isGuarded = async (): Promise<boolean> => {
    const answers: string[] = [];
    for (const pod of etcd.members) answers.push(await tryDeletion(etcd, `${etcd.path}/pods/${pod}`));
    const denials = answers.filter((answer) => answer !== ALLOWED);
    assert.ok(denials.length === 1 && denials[0]?.includes(' leads '), answers.join('\n'));
    return true;
  };
  await waitUntil('etcd is healthy and guarded', isGuarded, { intervalMs: 1_000 });
}

export async function awaitDeletionProtection(etcd: RepairedEtcd): Promise<void> {
  await waitUntil('deletion protection keeps the namespace', async () => {
    assert.match(await tryDeletion(etcd, etcd.path), /deletion protection/);
    return true;
  });
}
