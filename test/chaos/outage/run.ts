import { OUTAGE_FAULTS, type OutageFault } from '../data/history.ts';
import { PODS } from '../data/pod-names.ts';
import type { Setting } from '../data/setting.ts';
import type { DataChaosCluster } from '../data/data-chaos-cluster.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { EPISODES } from './episodes.ts';
import { recordHealing, recordReadBack } from './healing.ts';
import { Scene } from './scene.ts';

export const OUTAGE_SETTING: Setting<OutageFault> = {
  faults: OUTAGE_FAULTS,
  tokens: ['no', 'simple', 'jwt'],
  fsync: true,
  losesNodes: true,
  byMetrics: false,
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
  const hasHealed = await recordHealing(chaosCluster, scene.drains);
  await scene.end();
  if (hasHealed) await recordReadBack(chaosCluster);
  await audit.copyTo(history);
  return hasHealed;
}
