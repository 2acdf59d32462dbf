import { setTimeout as delay } from 'node:timers/promises';
import { starveProcess } from '../../test/harness/processes/starved-process.ts';
import type { Installation } from '../apiserver/installation.ts';
import type { Pod } from '../apiserver/pod.ts';
import { sumMetric } from '../counters.ts';
import { readProcessorMs } from '../process-figures.ts';
import { isLeaderProtected, isTimeout, timeAnswer, type Answer } from './answers.ts';
import type { Fleet } from './fleet.ts';

/** How long `kubectl drain` waits after a 429. */
const RETRY_MS = 5_000;
/** Ends a burst that makes no progress, as when a timeout has let the leader's deletion through. */
const MAX_ATTEMPTS = 25;
const WEBHOOK_TIMEOUT_MS = 10_000;
/** By then, the evictions have reached the replica's listen queue. */
const FIRST_PROBE_MS = 1_000;

export interface Burst {
  readonly evicted: number;
  /** Evictions for which the API server gave up waiting for the webhook. */
  readonly timeouts: number;
  readonly retries: number;
  /** Evictions that were denied because of etcd, although all members are healthy. */
  readonly falseDenials: number;
  /** Other requests during the burst that did not get their usual answer in time. */
  readonly failedProbes: number;
  readonly seconds: number;
  readonly longestAnswerMs: number;
  /** Includes the background work that the replica did meanwhile. */
  readonly processorMs: number;
}

/** Evicts a follower of each cluster at once, over new connections, while the replica gets only this much CPU. */
export async function measureBurst(installation: Installation, fleet: Fleet, millicores: number): Promise<Burst> {
  const { replica } = installation;
  const { pid } = replica.process;
  await installation.routeTo(replica);
  const starvation = await starveProcess(pid, millicores);
  const [usedBeforeMs, startMs] = [await readProcessorMs(pid), performance.now()];
  const evictions = Promise.all(fleet.followers.map(evictWithRetries));
  const probes = countFailedProbes(fleet, evictions);
  const answers = (await evictions).flat();
  await starvation.end();
  return {
    seconds: (performance.now() - startMs) / 1_000,
    processorMs: (await readProcessorMs(pid)) - usedBeforeMs,
    evicted: answers.filter(({ error }) => error === null).length,
    timeouts: answers.filter(isTimeout).length,
    retries: answers.length - fleet.followers.length,
    longestAnswerMs: Math.max(...answers.map(({ ms }) => ms)),
    failedProbes: await probes,
    falseDenials: await sumMetric(replica, 'etcdguard_denials_total', 'operation="eviction"'),
  };
}

/** Like a drain, retries after a 429 and gives up after any other error. */
async function evictWithRetries(pod: Pod): Promise<readonly Answer[]> {
  const answers = [await timeAnswer(pod.evict())];
  while (answers.at(-1)?.error?.code === 429 && answers.length < MAX_ATTEMPTS) {
    await delay(RETRY_MS);
    answers.push(await timeAnswer(pod.evict()));
  }
  return answers;
}

/** Until the burst ends, a user keeps deleting a leader and evicting a pod that is not etcd. */
async function countFailedProbes({ leader, bystander }: Fleet, burst: Promise<unknown>): Promise<number> {
  const hasEnded = burst.then(() => true);
  let failed = 0;
  await delay(FIRST_PROBE_MS);
  do {
    const [deletion, eviction] = await Promise.all([timeAnswer(leader.delete()), timeAnswer(bystander.evict())]);
    if (!isLeaderProtected(deletion)) failed += 1;
    // The API server ignores a timeout for this pod, so only the time shows it.
    if (eviction.error !== null || eviction.ms >= WEBHOOK_TIMEOUT_MS) failed += 1;
  } while (!(await Promise.race([hasEnded, delay(RETRY_MS, false)])));
  return failed;
}
