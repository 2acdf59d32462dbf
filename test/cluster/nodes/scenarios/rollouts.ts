import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { getNode } from '../../driver/pods.ts';
import { requestDeletion } from '../protection.ts';
import type { Scenario, Stage } from '../scenario.ts';

const COUNT = 10;
const REVIEW_INTERVAL_MS = 500;

/** Returns the nodes of the replicas after each rollout. */
async function rollOutRepeatedly({ guard }: Stage): Promise<string[][]> {
  const placements = [];
  for (let done = 0; done < COUNT; done++) {
    await guard.rollOut();
    placements.push(guard.replicas.map(getNode));
  }
  return placements;
}

/** Sends reviews until the signal aborts, and returns how many no replica answered. */
async function countUnanswered(stage: Stage, signal: AbortSignal): Promise<number> {
  let count = 0;
  while (!signal.aborted) {
    if ((await requestDeletion(stage, 'etcd-0', { dryRun: true })) === 'unanswered') count++;
    await delay(REVIEW_INTERVAL_MS);
  }
  return count;
}

export const ROLLOUTS: Scenario = {
  name: 'rollouts',
  async run(stage) {
    const ended = new AbortController();
    const [placements, unanswered] = await Promise.all([
      rollOutRepeatedly(stage).finally(() => ended.abort()),
      countUnanswered(stage, ended.signal),
    ]);
    const together = placements.filter(([first, second]) => first === second).length;
    assert.ok(
      together === 0,
      `${together} of ${COUNT} rollouts put both replicas on one node: ${placements.join(' ')}`,
    );
    assert.ok(unanswered === 0, `${unanswered} reviews got no answer during the rollouts`);
  },
};
