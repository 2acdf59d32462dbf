import assert from 'node:assert/strict';
import { MEMBERS } from '../driver/etcd.ts';
import { attempt, kubectl } from '../driver/programs.ts';
import { log } from '../driver/scope.ts';
import { waitUntil } from '../driver/wait.ts';
import type { Stage } from './scenario.ts';

/** `unanswered` is the API server's refusal when no replica answers it. */
export type Verdict = 'allowed' | 'denied' | 'unanswered';

/** Asks the API server to delete a member's pod, and returns what became of that. */
export async function requestDeletion(
  { cluster, etcd }: Stage,
  member: string,
  { dryRun = false } = {},
): Promise<Verdict> {
  try {
    await cluster.request('DELETE', `${etcd.path}/pods/${member}${dryRun ? '?dryRun=All' : ''}`);
    return 'allowed';
  } catch (error) {
    if (String(error).includes('denied the request')) return 'denied';
    if (!String(error).includes('failed calling webhook')) throw error;
    log(String(error));
    return 'unanswered';
  }
}

/** Tries to delete each of these members until a replica answers. Throws if one is deleted. */
export async function expectDenied(stage: Stage, members: readonly string[]): Promise<void> {
  for (const member of members) {
    const verdict = await waitUntil(`etcd-guard answers about ${member}`, async () => {
      const answer = await requestDeletion(stage, member);
      return answer !== 'unanswered' && answer;
    });
    assert.equal(verdict, 'denied', `${member} was deleted, although etcd can't spare it`);
  }
}

export async function awaitHealthyVoters({ etcd }: Stage, count: number): Promise<void> {
  await waitUntil(`the EtcdGuard shows ${count} healthy voters`, async () => {
    return (await etcd.readGuard())?.status?.healthyVoters === count;
  });
}

/** Waits until all members serve, and etcd-guard keeps the leader and would let a follower go. */
export async function awaitProtection(stage: Stage): Promise<void> {
  const { etcd } = stage;
  await etcd.awaitMembers();
  await awaitHealthyVoters(stage, MEMBERS.length);
  await waitUntil('only followers may be deleted', async () => {
    const leader = await etcd.findLeader();
    const verdicts = await Promise.all(MEMBERS.map((member) => requestDeletion(stage, member, { dryRun: true })));
    return MEMBERS.every((member, index) => verdicts[index] === (member === leader ? 'denied' : 'allowed'));
  });
}

/** Waits until the dry run of a deletion is denied with this text, and returns the denial. `object` is `KIND/NAME`. */
export function awaitDenial({ etcd }: Stage, object: string, text: string): Promise<string> {
  return waitUntil(`the denial for ${object} says "${text}"`, async () => {
    const { output } = await attempt('kubectl', ['delete', object, '-n', etcd.namespace, '--dry-run=server']);
    return output.includes(text) && output;
  });
}

/** Waits until `kubectl get etcdguards` shows this REASON, or until it no longer does. */
export async function awaitReason({ etcd }: Stage, reason: string, isShown = true): Promise<void> {
  await waitUntil(`REASON is ${isShown ? '' : 'not '}${reason}`, async () => {
    return (await kubectl('get', 'etcdguards', '-n', etcd.namespace)).includes(reason) === isShown;
  });
}
