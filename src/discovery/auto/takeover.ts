import { hasDeletionProtection, listProtectedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { getLastKnownVoters } from '../../kubernetes/guards/guard-resource.ts';
import { reportsNoLeader } from './guard-changes.ts';
import { isSelected, selectsPod, type StoredGuard } from './namespace-state.ts';
import { getPodsOrTemplate, type FoundEtcd } from './found-etcd.ts';

/** How far EtcdGuards that users wrote (user guards) have replaced the guard that auto-protect made for an etcd. */
export type Takeover =
  /** No user guard selects the etcd's pods, or it is too early to tell whether the takeover is complete. */
  | { readonly kind: 'incomplete' }
  /** `problem` says what is wrong with the user guards, and the next step. */
  | { readonly kind: 'blocked'; readonly problem: string }
  | { readonly kind: 'complete'; readonly guardNames: string };

/** A takeover is complete once user guards select every pod of the etcd, and each of these guards sees a leader. */
export function getTakeoverState(
  etcd: FoundEtcd,
  autoGuard: StoredGuard,
  allUserGuards: readonly StoredGuard[],
): Takeover {
  const pods = getPodsOrTemplate(etcd);
  const guards = allUserGuards.filter((guard) => pods.some((pod) => selectsPod(guard, pod)));
  if (guards.length === 0) return { kind: 'incomplete' };
  const guardNames = guards.map(({ object }) => object.metadata.name).join(', ');
  const omittedPods = etcd.pods.filter((pod) => !isSelected(pod, guards));
  if (omittedPods.length > 0) {
    // `etcd.pods` has the highest ordinal or the newest pod first, so reverse the order for the message.
    const podNames = omittedPods.map(({ metadata }) => metadata.name).toReversed();
    const problem = `EtcdGuard ${guardNames} does not select ${podNames.join(', ')}. Correct its selector.`;
    return { kind: 'blocked', problem };
  }
  // `guard` is undefined if the EtcdGuard's spec is invalid.
  const failingGuard = guards.find(
    ({ guard }) => guard === undefined || (!guard.hasSeenQuorum && reportsNoLeader(guard)),
  );
  if (failingGuard !== undefined) {
    const { name, namespace } = failingGuard.object.metadata;
    const problem = `EtcdGuard ${name} has not seen a quorum. See why: kubectl describe etcdguard ${name} -n ${namespace}`;
    return { kind: 'blocked', problem };
  }
  // Wait until all pods exist, because the user guards might not select a pod that is absent now.
  const isComplete = etcd.pods.length >= countWantedPods(etcd, autoGuard) && guards.every(seesLeader);
  return isComplete && recordProtectedClaims(guards, autoGuard)
    ? { kind: 'complete', guardNames }
    : { kind: 'incomplete' };
}

/**
 * True if the user guards have recorded each claim that the auto-made guard protects, or one of them ends the
 * protection. They can't record the claim of a member that is down, nor one that no pod uses.
 */
function recordProtectedClaims(userGuards: readonly StoredGuard[], autoGuard: StoredGuard): boolean {
  if (userGuards.some(({ object }) => !hasDeletionProtection(object))) return true;
  const recorded = new Set(userGuards.flatMap(({ object }) => listProtectedClaims(object).map(({ uid }) => uid)));
  return listProtectedClaims(autoGuard.object).every(({ uid }) => recorded.has(uid));
}

/**
 * Returns the desired number of pods. A Service has no `spec.replicas`, so the result for a Service is the number of
 * its pods or of etcd's voters, whichever is larger.
 */
function countWantedPods({ kind, replicas }: FoundEtcd, { guard }: StoredGuard): number {
  return kind === 'Service' ? Math.max(replicas, getLastKnownVoters(guard?.status ?? {}) ?? 0) : replicas;
}

/** True if the guard's status is for its current spec, and names a leader. */
function seesLeader({ guard }: StoredGuard): boolean {
  return guard?.status.leader !== undefined && guard.status.observedGeneration === guard.generation;
}
