import type { Installation } from '../apiserver/installation.ts';
import { isTimeout } from '../overload/answers.ts';
import { measureBurst } from '../overload/burst.ts';
import { countOutcomes, countUnreviewed, prepareDeletions, sendDeletions } from '../overload/deletions.ts';
import type { Fleet } from '../overload/fleet.ts';
import { forEachNumber } from '../tenants.ts';

// In both bursts, a timeout counts whether the API server then denied the request or let it pass.

export type Evictions = Awaited<ReturnType<typeof evictFollowers>>;
export type Deletions = Awaited<ReturnType<typeof deleteAllPods>>;

/** Evicts a follower of each cluster at once. */
export async function evictFollowers(installation: Installation, fleet: Fleet, millicores: number) {
  const unreviewedBefore = await countUnreviewed(installation);
  const burst = await measureBurst(installation, fleet, millicores);
  const unreviewed = (await countUnreviewed(installation)) - unreviewedBefore;
  return { ...burst, requests: fleet.followers.length, timeouts: burst.timeouts + unreviewed };
}

/** Deletes all pods of each cluster at once, and then replaces those that were deleted. */
export async function deleteAllPods(installation: Installation, fleet: Fleet, millicores: number) {
  const { pods, deletions } = await prepareDeletions(installation, fleet.followers.length);
  const { byCluster, seconds, unreviewed } = await sendDeletions(installation, deletions.pods, millicores);
  await forEachNumber(0, pods.length, async (index) => pods[index]?.replaceIfDisrupted());
  const timeouts = byCluster.flat(2).filter(isTimeout).length + unreviewed;
  return { ...countOutcomes(byCluster, 1), requests: pods.length, seconds, timeouts };
}
