import { isAskedByMetrics, type DataChaosCluster } from '../data/data-chaos-cluster.ts';
import { METRICS_FAULTS, type MetricsFault } from '../data/history.ts';
import { PODS } from '../data/pod-names.ts';
import type { Setting } from '../data/setting.ts';
import { recordHealing, recordReadBack } from '../outage/healing.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { disturb } from './episodes.ts';

export const METRICS_SETTING: Setting<MetricsFault> = {
  faults: METRICS_FAULTS,
  tokens: ['simple', 'jwt'],
  fsync: true,
  losesNodes: false,
  byMetrics: true,
  firstWrites: PODS.length,
  runEpisode,
};

/** Returns false if etcd has not healed. */
async function runEpisode(chaosCluster: DataChaosCluster, fault: MetricsFault, random: SeededRandom): Promise<boolean> {
  const { admin, history, writer, audit } = chaosCluster;
  writer.start();
  history.add({ kind: 'fault', fault, detail: await disturb(chaosCluster, fault, random) });
  const hasHealed = await recordHealing(chaosCluster);
  if (hasHealed) await recordReadBack(chaosCluster);
  history.add({ kind: 'access', byMetrics: await isAskedByMetrics(admin) });
  await audit.copyTo(history);
  return hasHealed;
}
