import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../seeded-random.ts';
import { EPISODES, type Outcome } from './episodes.ts';
import { DATA_FAULTS, type DataFault } from './history.ts';
import { breaksRun, findLosses } from './judge.ts';
import { repair, restore } from './repair.ts';
import type { Setting } from './setting.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

/** How long to write before each fault, so that some writes are newer than anything etcd-guard has seen. */
const WRITING_MS = 2_000;
const AUDIT_DELAY_MS = 3_000;

export const DATA_SETTING: Setting<DataFault> = {
  faults: DATA_FAULTS,
  tokens: ['simple', 'jwt'],
  fsync: false,
  losesNodes: false,
  byMetrics: false,
  // Puts the raft index far ahead of an empty etcd's, as in production.
  firstWrites: 300,
  runEpisode,
};

/** Returns false if the run can't go on: data is lost, or etcd was not repaired. */
async function runEpisode(chaosCluster: DataChaosCluster, fault: DataFault, random: SeededRandom): Promise<boolean> {
  const { history, writer, volumes, proxy, members } = chaosCluster;
  writer.start();
  await sleep(WRITING_MS);
  let outcome: Outcome | undefined;
  try {
    outcome = await EPISODES[fault](chaosCluster, random);
    history.add({ kind: 'fault', fault, detail: outcome.detail });
  } catch (error) {
    history.addNote(`${fault} did not take effect: ${String(error)}`);
  }
  proxy.heal();
  if (await hasLostData(chaosCluster)) return false;

  const startedAt = Date.now();
  if (outcome?.needsRestore === true) await restore(chaosCluster);
  for (const member of members) member.hold = null;
  const problem = await (outcome?.repair ?? repair)(chaosCluster);
  history.add({ kind: 'repair', tookMs: Date.now() - startedAt, problem });
  if (await hasLostData(chaosCluster)) return false;
  volumes.prune();
  return problem === null;
}

async function hasLostData({ volumes, audit, history }: DataChaosCluster): Promise<boolean> {
  volumes.takeCensus();
  await audit.copyTo(history);
  if (!findLosses(history.events).some(breaksRun)) return false;
  // The API server logs a request after it has answered, so the entry that explains the loss may be missing yet.
  await sleep(AUDIT_DELAY_MS);
  await audit.copyTo(history);
  return findLosses(history.events).some(breaksRun);
}
