import type { ClusterView, ViewForRules } from '../decision/cluster-view.ts';
import type { LastCopyRisk } from '../decision/last-copy.ts';
import type { DeletionProtector } from '../decision/messages/deletion-protection.ts';
import type { Caller, DataRetention, Guard, GuardForRules } from '../decision/situation.ts';
import type { Advice } from '../text/denial.ts';

// The input of a decision on a StatefulSet. As for pods, rules see only the types named `…ForRules`.

/** A request that removes pods from a StatefulSet: permanently, or all at once in order to recreate them. */
export interface ShrinkForRules {
  readonly operation: 'scale' | 'delete' | 'recreate';
  /** The number of replicas before and after the request. */
  readonly from: number;
  readonly to: number;
  /** True if the retention policy deletes the PersistentVolumeClaims along with the pods or the StatefulSet. */
  readonly deletesClaims?: boolean;
  /** Set if deletion protection keeps some of those claims. */
  readonly protectedBy?: DeletionProtector | undefined;
  /** Absent if the data of all removed pods is known to outlive them. */
  readonly dataLoss?: Pick<DataLoss, 'isCertain'> | undefined;
  readonly user: Caller;
  /** The guards that select the pods. */
  readonly guards: readonly [GuardForRules, ...GuardForRules[]];
}

/** A request with the facts that only messages use. */
export interface Shrink extends ShrinkForRules {
  /** The name of the StatefulSet. */
  readonly name: string;
  /** `spec.ordinals.start` before and after the request; absent if it does not change. */
  readonly firstOrdinals?: readonly [before: number, after: number];
  /** Set if `deletesClaims` is only assumed, because the claims could not be listed. */
  readonly areClaimsUnread?: true;
  readonly dataLoss?: DataLoss | undefined;
  readonly guards: readonly [Guard, ...Guard[]];
  /** The step for voters that don't count although they may be healthy. */
  readonly voterAdvice?: Advice | null;
  /** In audit mode, no message may say that something is kept or denied. */
  readonly isAuditMode?: boolean;
}

/** The first of the removed pods whose data is certain to be lost with it, or else the first whose data may be. */
export interface DataLoss {
  readonly pod: string;
  readonly data: Exclude<DataRetention, { readonly kind: 'retained' }>;
  /** True if the data is known to be lost with the pod, and is not gone already or kept by deletion protection. */
  readonly isCertain: boolean;
  /** True if the data of all of etcd's pods is known to be lost. */
  readonly isTotal: boolean;
}

/** The observed state of the etcd cluster, when exactly one guard selects the pods. */
export interface ObservationForRules {
  /** The pods that the request would remove. */
  readonly removedPods: readonly string[];
  readonly view: ViewForRules;
  /** Why etcd could not be queried; null if it was. */
  readonly failure: string | null;
  /** Why the claims that the request deletes may hold the last good copy; absent if nothing suggests that. */
  readonly lastCopyRisk?: LastCopyRisk | undefined;
  /** True if the failure to query etcd may go away by itself. */
  readonly isTransient?: boolean;
  /** True if the pods form several clusters, and each removed pod answers or is already terminating. */
  readonly areInSeveralClusters?: boolean;
  /** True if etcd has ended in each removed pod, and the other members don't seem to need those members. */
  readonly seemRemoved?: boolean;
}

/** An observation with the facts that only messages use. */
export interface ClusterObservation extends ObservationForRules {
  readonly view: ClusterView;
  /** The repair for voters that may have lost their nodes; null or absent if there are none. */
  readonly lostNodeRepair?: Advice | null;
  /** True if the claim of some pod could not be read. */
  readonly hasUnreadClaim?: boolean;
}
