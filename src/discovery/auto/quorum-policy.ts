import { getLastKnownVoters, type EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import { MIN_FAULT_TOLERANT_SIZE } from '../../decision/cluster-view.ts';
import type { FoundEtcd } from './found-etcd.ts';

/** How long an operator may take to replace a member. After that, fewer than three voters are taken as intended. */
const REPLACEMENT_MS = 600_000;

/** Chooses `policy.quorum` for the guards that auto-protect creates. */
export class QuorumPolicy {
  /** Since when each operator-managed etcd has had fewer than three voters and pods, by the UID of its Service. */
  readonly #smallSinceMs = new Map<string, number>();

  /**
   * Returns the `policy.quorum` that the guard should have. The policy becomes `Warn` only if etcd was shrunk below
   * three voters on purpose. A short member list is not enough, because the list also shrinks while a member is
   * replaced. A low replica count is not enough either, because a scale-down does not remove members from etcd.
   * A learner shows that a replacement is still under way, however long it takes.
   */
  choose(etcd: FoundEtcd, { spec, status }: EtcdGuard): 'Enforce' | 'Warn' {
    const voters = getLastKnownVoters(status) ?? Infinity;
    const { expectedVoters = voters, members = [] } = status;
    const { uid } = etcd.object.metadata;
    // Without a quorum the status keeps the members' ids, but not their roles.
    const hasLearner = members.filter(({ id }) => id !== undefined).length > voters;
    // Pods that are terminating count, since an operator may wait for them to end before it adds their successors.
    const podCount = etcd.kind === 'StatefulSet' ? etcd.replicas : etcd.pods.length;
    if (hasLearner || Math.max(expectedVoters, podCount) >= MIN_FAULT_TOLERANT_SIZE) this.forget(uid);
    else if (this.#isMeantToBeSmall(etcd)) return 'Warn';
    return hasGrown(etcd, status) ? 'Enforce' : spec.policy.quorum;
  }

  /**
   * Returns the time until this etcd has been below three voters for long enough to get `Warn`. Returns Infinity if no
   * such wait is in progress.
   */
  getRemainingMs(uid: string): number {
    const remainingMs = (this.#smallSinceMs.get(uid) ?? Infinity) + REPLACEMENT_MS - performance.now();
    return remainingMs > 0 ? remainingMs : Infinity;
  }

  forget(uid: string): void {
    this.#smallSinceMs.delete(uid);
  }

  /**
   * True if a small etcd seems to be so on purpose. For a StatefulSet, the replica count has shown that. For an
   * operator's etcd, the first call starts a wait, and the result is true once REPLACEMENT_MS have passed.
   */
  #isMeantToBeSmall({ kind, object }: FoundEtcd): boolean {
    if (kind === 'StatefulSet') return true;
    const sinceMs = this.#smallSinceMs.get(object.metadata.uid) ?? performance.now();
    this.#smallSinceMs.set(object.metadata.uid, sinceMs);
    return performance.now() - sinceMs >= REPLACEMENT_MS;
  }
}

/**
 * True if three voters are healthy, including the StatefulSet's first pod, which has the data of the small cluster. In
 * a chart that can't add members, new pods bootstrap an empty cluster, and the status describes that one while the
 * first pod restarts. Operators add members themselves.
 */
function hasGrown({ firstPodName }: FoundEtcd, { healthyVoters = 0, members = [] }: EtcdGuard['status']): boolean {
  if (healthyVoters < MIN_FAULT_TOLERANT_SIZE) return false;
  return firstPodName === null || members.some(({ pod, health }) => pod === firstPodName && health === 'Healthy');
}
