import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../harness/processes/until.ts';
import { isFulfilled } from '../data/actor.ts';
import { OUTAGE_FAULTS, toRanges, type OutageFault } from '../data/history.ts';
import { FIRST_POD, PODS } from '../data/pod-names.ts';
import type { Setting } from '../data/setting.ts';
import type { DataChaosCluster } from '../data/data-chaos-cluster.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { isReady, WAIT } from './cluster.ts';
import { EPISODES } from './episodes.ts';
import { Scene } from './scene.ts';

/** Longer than the two minutes for which an unused reservation may hold a drain. */
const HEALING_MS = 150_000;
const STEP_MS = 500;

export const OUTAGE_SETTING: Setting<OutageFault> = {
  faults: OUTAGE_FAULTS,
  tokens: ['no', 'simple', 'jwt'],
  fsync: true,
  losesNodes: true,
  firstWrites: PODS.length,
  runEpisode,
};

/** Returns false if etcd has not healed. */
async function runEpisode(chaosCluster: DataChaosCluster, fault: OutageFault, random: SeededRandom): Promise<boolean> {
  const { history, writer, audit } = chaosCluster;
  const scene = new Scene(chaosCluster);
  writer.start();
  try {
    await EPISODES[fault](scene, random);
    history.add({ kind: 'fault', fault, detail: scene.details.join('; ') });
  } catch (error) {
    history.addNote(`${fault} did not take effect: ${String(error)}`);
    await scene.end();
  }
  const startedAt = Date.now();
  const problem = await waitForHealing(scene);
  history.add({ kind: 'healing', tookMs: Date.now() - startedAt, problem });
  await scene.end();
  if (problem === null) {
    const acknowledged = writer.acknowledged.size;
    const missing = await until('the writes are read', () => writer.listMissing(FIRST_POD), WAIT);
    history.add({ kind: 'readBack', acknowledged, missing: toRanges(missing) });
  }
  await audit.copyTo(history);
  return problem === null;
}

/** Does nothing but watch. Returns null once all is well, or else what was wrong when time ran out. */
async function waitForHealing(scene: Scene): Promise<string | null> {
  const deadline = Date.now() + HEALING_MS;
  for (;;) {
    const problem = await findProblem(scene);
    if (problem === null || Date.now() > deadline) return problem;
    await sleep(STEP_MS);
  }
}

async function findProblem({ chaosCluster, drains }: Scene): Promise<string | null> {
  for (const [node, told] of drains) return `the drain of ${node} has not ended: ${told}`;
  const notReady = PODS.filter((pod) => !isReady(chaosCluster, pod));
  if (notReady.length > 0) return `not Ready: ${notReady.join(', ')}`;
  const writes = Promise.all(PODS.map((pod) => chaosCluster.writer.write(pod)));
  return (await isFulfilled(writes)) ? null : 'a member takes no writes';
}
