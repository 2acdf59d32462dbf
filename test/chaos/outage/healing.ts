import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../harness/processes/until.ts';
import { isFulfilled } from '../data/actor.ts';
import type { DataChaosCluster } from '../data/data-chaos-cluster.ts';
import { toRanges } from '../data/history.ts';
import { FIRST_POD, PODS } from '../data/pod-names.ts';
import { isReady, WAIT } from './cluster.ts';

/** Longer than the two minutes for which an unused reservation may hold a drain. */
const HEALING_MS = 150_000;
const STEP_MS = 500;

/** The last output of each drain that has not ended, by node. */
type Drains = ReadonlyMap<string, string>;

/** Does nothing but watch, until all is well or time runs out. Returns true if all is well. */
export async function recordHealing(chaosCluster: DataChaosCluster, drains: Drains = new Map()): Promise<boolean> {
  const startedAt = Date.now();
  let problem = await findProblem(chaosCluster, drains);
  while (problem !== null && Date.now() <= startedAt + HEALING_MS) {
    await sleep(STEP_MS);
    problem = await findProblem(chaosCluster, drains);
  }
  chaosCluster.history.add({ kind: 'healing', tookMs: Date.now() - startedAt, problem });
  return problem === null;
}

async function findProblem(chaosCluster: DataChaosCluster, drains: Drains): Promise<string | null> {
  for (const [node, told] of drains) return `the drain of ${node} has not ended: ${told}`;
  const notReady = PODS.filter((pod) => !isReady(chaosCluster, pod));
  if (notReady.length > 0) return `not Ready: ${notReady.join(', ')}`;
  const writes = Promise.all(PODS.map((pod) => chaosCluster.writer.write(pod)));
  return (await isFulfilled(writes)) ? null : 'a member takes no writes';
}

/** Records which acknowledged writes etcd lacks. */
export async function recordReadBack({ history, writer }: DataChaosCluster): Promise<void> {
  const acknowledged = writer.acknowledged.size;
  const missing = await until('the writes are read', () => writer.listMissing(FIRST_POD), WAIT);
  history.add({ kind: 'readBack', acknowledged, missing: toRanges(missing) });
}
