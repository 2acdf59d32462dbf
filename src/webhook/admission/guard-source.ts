import type { ClusterView } from '../../decision/cluster-view.ts';
import type { MemberId } from '../../decision/member-id.ts';
import type {
  Answer,
  Guard,
  Obstacle,
  PodFacts,
  Reason,
  Reservation,
  StatefulSetState,
  TargetFacts,
} from '../../decision/situation.ts';
import type { EtcdCluster, MemberEndpoint } from '../../etcd/types.ts';
import type { TargetPod } from './request.ts';
import { ExpectedError } from '../../text/error.ts';

/** How EtcdGuards and pods are read from the API server: GETs by name might miss some of them, a LIST misses none. */
export type GuardLookup = 'name' | 'list';

/** Provides guards, their pods and their ledgers, from files or from the Kubernetes API. */
export interface GuardSource {
  /**
   * Reads everything about the target (the pod under review) that does not come from etcd. Each call reads the ledger
   * and then the pods afresh. Rejects with a GuardSourceError.
   */
  read(target: TargetPod, timeoutMs: number, readBy?: GuardLookup): Promise<GuardedTarget>;
}

/** Guards or pods could not be read. The message is shown to the caller in the denial. */
export class GuardSourceError extends ExpectedError {
  override readonly name = 'GuardSourceError';
  /** True if a retry may succeed without anybody's help. */
  readonly isTransient: boolean;

  constructor(message: string, options: ErrorOptions & { readonly isTransient?: boolean } = {}) {
    super(message, options);
    this.isTransient = options.isTransient ?? false;
  }
}

/** The target pod and the EtcdGuards that select it. */
export interface GuardedTarget {
  readonly target: TargetFacts;
  /** Reads the facts that depend on the target's Node, which a healthy member's review can do without. Never rejects. */
  readonly readNode?: () => Promise<Partial<TargetFacts>>;
  /** A cluster for each guard that selects the target. */
  readonly clusters: readonly GuardedCluster[];
}

/** A reference to an object, for Events. `uid` is null if it is unknown or the object has none. */
export interface ObjectReference {
  /** If `apiVersion` is absent, the kind is Pod or EtcdGuard. */
  readonly kind: string;
  readonly apiVersion?: string;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
}

/** Returns a reference to the cluster's EtcdGuard. */
export function toGuardReference({ guard, uid }: GuardedCluster): ObjectReference {
  return { kind: 'EtcdGuard', namespace: guard.namespace, name: guard.name, uid: uid ?? null };
}

/** Returns why the cluster's etcd can't be queried, or null if it can. */
export function getObstacle({
  failure,
  isTransient = false,
}: Pick<GuardedCluster, 'failure' | 'isTransient'>): Obstacle | null {
  if (failure === undefined) return null;
  return { kind: isTransient ? 'ReadFailed' : 'Misconfigured', cause: failure };
}

/** One etcd cluster as it was read for one target: its EtcdGuard, pods and ledger, and a client for etcd. */
export interface GuardedCluster {
  readonly guard: Guard;
  /** The UID of the EtcdGuard; absent for a guard from a file. */
  readonly uid?: string;
  /** Why etcd can't be queried even if it is healthy: for example, a Secret is missing or the EtcdGuard is invalid. */
  readonly failure?: string;
  /** True if that failure may go away by itself, so that the caller is told to retry. */
  readonly isTransient?: boolean;
  /** True if the pods were read by name, so that some may be missing. */
  readonly mayLackPods?: boolean;
  /** The pods that the EtcdGuard selects, without the facts that `withSuccessorFacts` adds. */
  readonly pods: readonly PodFacts[];
  /**
   * Returns `pods` with the facts by which a hand-off chooses the next leader: which pods, other than the target, are
   * outdated or on a cordoned node. Never rejects. Absent if the GuardSource has no such facts.
   */
  readonly withSuccessorFacts?: (timeoutMs: number) => Promise<readonly PodFacts[]>;
  /**
   * `count` is the number of voters according to the EtcdGuard's status. `readReplicas` reads the current replica count
   * of the cluster's StatefulSets; it returns null on failure and never rejects. Absent if the status has no count, or
   * if the EtcdGuard sets `members.voters`.
   */
  readonly formerVoters?: {
    readonly count: number;
    readonly readReplicas: (timeoutMs: number) => Promise<number | null>;
  };
  /** Reads the StatefulSets of the pods, and leaves out those that can't be read. Never rejects. */
  readonly readStatefulSets?: (timeoutMs: number) => Promise<readonly StatefulSetState[]>;
  readonly endpoints: readonly MemberEndpoint[];
  readonly etcd: EtcdCluster;
  /** The ledger as it was before pods and etcd were read. */
  readonly reservations: readonly Reservation[];
  /** Writes the entry if the ledger is unchanged since it was read (compare-and-swap). Rejects if the write fails. */
  reserve(entry: NewReservation): Promise<OwnReservation | 'conflict'>;
  /**
   * Confirms that the ledger is unchanged since it was read, and prevents the review that wrote the target's existing
   * reservation from releasing it. Called before another deletion of the same pod is allowed. Returns `conflict` after
   * any write, and rejects if that can't be determined.
   */
  confirmReservation(): Promise<'persisted' | 'conflict'>;
  /**
   * Records permanently that a quorum was seen, unless the EtcdGuard has changed since it was read. Rejects if the
   * write fails. Absent if a quorum was seen before, or if nothing depends on such a record.
   */
  readonly recordQuorum?: () => Promise<'recorded' | 'conflict'>;
  /**
   * Passes on the result of a round that queried all members, for the status. With guards from files, those answers can
   * also end reservations. Returns true if any has ended, in which case the review has to call `GuardSource.read` again.
   */
  reportRound(answers: ReadonlyMap<string, Answer>, view: ClusterView): boolean;
}

/** A ledger entry to be written for the target. */
export interface NewReservation {
  readonly reason: Reason;
  /** The user name of the caller. */
  readonly by: string;
  readonly gracePeriodSeconds: number | null;
  /** The member that is to become leader, or null if there is no hand-off. */
  readonly handOffTo: MemberId | null;
}

/** A ledger entry that this request wrote. */
export interface OwnReservation {
  /**
   * Removes the entry and restores the one that it replaced, if any. Does nothing if the entry has itself been replaced
   * or another request relies on it. Never rejects.
   */
  release(): Promise<void>;
}
