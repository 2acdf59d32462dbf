import { until } from '../../harness/processes/until.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { Requests } from './actor.ts';
import { restartControllers, switchOff } from './control-plane.ts';
import type { Outcome } from './episodes.ts';
import { buildStatefulSet } from './manifests.ts';
import type { Member } from './member.ts';
import { CLUSTERS_PATH, STATEFULSET_PATH, STATEFULSETS_PATH } from './objects.ts';
import { NAME } from './pod-names.ts';
import { createOperatorObject, giveEtcdTo } from './mistakes.ts';
import { describeTimeout, releaseClaimsAsPrinted, undoMistakes, WAIT, waitForProtection } from './undo.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

const COLLECTING_MS = 5_000;

/**
 * An operator's object is deleted and applied again. etcd runs, but its claims keep their deleted owner. The garbage
 * collector tries again while a member is evicted, and after the off switch.
 */
export async function applyOperatorObjectAgain(chaosCluster: DataChaosCluster, random: SeededRandom): Promise<Outcome> {
  const { admin, installation, members } = chaosCluster;
  await waitForProtection(chaosCluster);
  await admin.patch(STATEFULSET_PATH, { spec: { persistentVolumeClaimRetentionPolicy: null } });
  await giveEtcdTo(admin, await createOperatorObject(admin, { name: NAME }));
  const isUnseen = random.chance(0.5);
  const startSuccessors = await installation.kill(isUnseen ? installation.processes.length : 0);
  try {
    await replaceObject(chaosCluster);
  } finally {
    await startSuccessors();
  }
  const isWhole = async (): Promise<boolean> =>
    (await admin.get(STATEFULSET_PATH)).status?.['readyReplicas'] === members.length;
  await until('etcd runs again', isWhole, WAIT);
  await waitForProtection(chaosCluster);

  const candidates = random.shuffle(members);
  const evicted = await until('a member is evicted', () => evictOne(chaosCluster, candidates), WAIT);
  await restartControllers(chaosCluster, random, COLLECTING_MS);
  evicted.hold = null;
  const switched = await switchOff(chaosCluster, random, COLLECTING_MS);
  return {
    detail: `applied again${isUnseen ? ' while the guard was down' : ''}; ${evicted.name} evicted; ${switched}`,
    repair: () => releaseClaimsAsPrinted(chaosCluster).then(() => undoMistakes(chaosCluster), describeTimeout),
  };
}

async function replaceObject({ admin, layout }: DataChaosCluster): Promise<void> {
  await admin.delete(`${CLUSTERS_PATH}/${NAME}`);
  const ownerReferences = [await createOperatorObject(admin, { name: NAME })];
  const set = { ...buildStatefulSet(layout), metadata: { name: NAME, ownerReferences } };
  await until('the StatefulSet is made anew', () => admin.create(STATEFULSETS_PATH, set), WAIT);
}

/** Returns the first member whose eviction is accepted. Its next pod stays Pending. */
async function evictOne({ admin }: DataChaosCluster, candidates: readonly Member[]): Promise<Member | undefined> {
  for (const member of candidates) {
    member.hold = 'pending';
    if (await new Requests(admin).evict(member.name)) return member;
    member.hold = null;
  }
  return undefined;
}
