import type { V1Pod } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { getScope, log } from '../driver/scope.ts';
import { pause, waitUntil } from '../driver/wait.ts';
import { readRoles } from './checks.ts';
import type { Stage } from './scenario.ts';

const INTERVAL_MS = 25;
const ALLOWED = 'allowed: Pod';

/**
 * Does the work while two clients send dry-run deletions. Throws unless each one of the leader is denied, and each one
 * of a follower is allowed. Returns a summary.
 */
export async function underReviews(stage: Stage, work: () => Promise<void>): Promise<string> {
  const { leader, followers } = await readRoles(stage);
  const failures: string[] = [];
  let count = 0;
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, getScope().signal]);

  const keepReviewing = async (member: string, expected: string): Promise<void> => {
    while (!signal.aborted) {
      const request = stage.cluster.request<V1Pod>('DELETE', `${stage.etcd.path}/pods/${member}?dryRun=All`);
      const answer = await request.then(({ kind }) => `allowed: ${kind}`, String);
      count++;
      if (!answer.includes(expected)) {
        log(`a review of ${member} has failed: ${answer}`);
        failures.push(`${member}: ${answer}`);
      }
      await pause(INTERVAL_MS);
    }
  };
  const awaitReviews = (more: number, target = count + more): Promise<boolean> =>
    waitUntil(`${more} more reviews are answered`, () => count >= target);
  const workBetweenReviews = async (): Promise<void> => {
    await awaitReviews(10);
    await work();
    // Connections that are still open to a deleted replica would fail only now.
    await awaitReviews(100);
  };

  await Promise.all([
    keepReviewing(leader, `denied the request: ${leader} leads`),
    keepReviewing(followers[0], ALLOWED),
    workBetweenReviews().finally(() => done.abort()),
  ]);
  assert.ok(
    failures.length === 0,
    `${failures.length} of ${count} reviews failed:\n${failures.slice(0, 5).join('\n')}`,
  );
  return `none of ${count} reviews failed`;
}
