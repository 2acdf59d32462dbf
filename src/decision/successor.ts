import { compareNames } from '../text/compare-names.ts';
import type { MemberView } from './cluster-view.ts';
import type { PodForRules } from './situation.ts';
import type { LeaderRef } from './verdict.ts';

interface Candidate extends LeaderRef {
  readonly unready: boolean;
  readonly cordoned: boolean;
  /** True if the pod's StatefulSet has a newer template, so that a rolling update will replace the pod. */
  readonly outdated: boolean;
  readonly createdAtMs: number;
  readonly lag: bigint;
}

/**
 * Chooses the next leader among voters that have just served a read: the one whose pod is Ready and will probably stay
 * longest, because every change of leader can stall writes. Returns null if none of them has a pod.
 */
export function chooseSuccessor(voters: readonly MemberView[], pods: readonly PodForRules[]): LeaderRef | null {
  const candidates = voters.flatMap(({ id, lag, pods: [pod] }): readonly Candidate[] => {
    if (pod === undefined) return [];
    const facts: Partial<PodForRules> = pods.find(({ name }) => name === pod) ?? {};
    const { unready = false, cordoned = false, outdated = false, createdAtMs = 0 } = facts;
    return [{ id, pod, unready, cordoned, outdated, createdAtMs, lag: lag ?? 0n }];
  });
  const [best] = candidates.toSorted(compareCandidates);
  return best === undefined ? null : { pod: best.pod, id: best.id };
}

function compareCandidates(a: Candidate, b: Candidate): number {
  if (a.unready !== b.unready) return a.unready ? 1 : -1;
  if (a.cordoned !== b.cordoned) return a.cordoned ? 1 : -1;
  if (a.outdated !== b.outdated) return a.outdated ? 1 : -1;
  // If both pods are outdated, prefer the lower ordinal, which a rolling update replaces last.
  if (a.outdated) return compareNames(a.pod, b.pod);
  // Prefer the newest pod: when nodes are drained one by one, it has probably been moved already.
  return b.createdAtMs - a.createdAtMs || Number(a.lag - b.lag) || compareNames(a.pod, b.pod);
}
