import type { ClusterView } from '../../decision/cluster-view.ts';
import type { MemberId } from '../../decision/member-id.ts';
import type {
  Answer,
  Guard,
  Obstacle,
  PodFacts,
  Reason,
  Reservation,
  TargetFacts,
} from '../../decision/situation.ts';
import type { EtcdCluster, MemberEndpoint } from '../../etcd/port.ts';
import type { Subject } from './request.ts';

/** How guards and pods are read: by the names that the API server has at hand, or by lists, which miss none. */
export type ReadBy = 'name' | 'list';

/** The port to guards, their pods and their ledgers: files, or the Kubernetes API. */
export interface GuardSource {
  /**
   * Everything about the pod that is not asked of etcd; read anew at every call, ledger before pods.
   * Rejects with a GuardSourceError.
   */
  read(subject: Subject, withinMs: number, readBy?: ReadBy): Promise<GuardedTarget>;
}

/** Guards or pods could not be read; the message is a sentence for the caller who is refused. */
export class GuardSourceError extends Error {
  override readonly name = 'GuardSourceError';
}

/** What one read found. */
export interface GuardedTarget {
  readonly target: TargetFacts;
  /** A cluster for each guard that selects the target. */
  readonly clusters: readonly GuardedCluster[];
}

/** An object, as an Event would name it; `uid` is null where it is not known, or is none's. */
export interface ObjectReference {
  /** Without an `apiVersion` it is a Pod or an EtcdGuard. */
  readonly kind: string;
  readonly apiVersion?: string;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
}

/** Refers to the EtcdGuard of a cluster. */
export function referenceTo({ guard, uid }: GuardedCluster): ObjectReference {
  return { kind: 'EtcdGuard', namespace: guard.namespace, name: guard.name, uid: uid ?? null };
}

/** Why its etcd can't be asked; null: it can. */
export function faultOf({
  fault,
  isTransient = false,
}: Pick<GuardedCluster, 'fault' | 'isTransient'>): Obstacle | null {
  if (fault === undefined) return null;
  return { kind: isTransient ? 'Unread' : 'Misconfigured', cause: fault };
}

/** One guard with its pods, as they were read for one target. */
export interface GuardedCluster {
  readonly guard: Guard;
  /** Of the guard's object; a guard from a file has none. */
  readonly uid?: string;
  /** Why its cluster can't be asked, however it answers: a Secret is missing, the guard is wrong. */
  readonly fault?: string;
  /** The fault passes by itself, so the caller is told to retry. */
  readonly isTransient?: boolean;
  /** Its pods were read by name, so there may be more. */
  readonly mayLackPods?: boolean;
  /** None of them counts as cordoned: see `withCordons`. */
  readonly pods: readonly PodFacts[];
  /**
   * `pods` once more, with which of them, the target aside, are on cordoned nodes now: for a decision that is
   * about to choose a successor. A node that can't be read counts as not cordoned; never rejects.
   * Absent: nodes are not known.
   */
  readonly withCordons?: (withinMs: number) => Promise<readonly PodFacts[]>;
  /**
   * How many voters it has had, and how many replicas its StatefulSets have now (null: that can't be read this time;
   * never rejects). Absent: that is not known, or the guard names the number.
   */
  readonly formerVoters?: {
    readonly count: number;
    readonly replicas: (withinMs: number) => Promise<number | null>;
  };
  readonly endpoints: readonly MemberEndpoint[];
  readonly etcd: EtcdCluster;
  /** The ledger as it was before pods and etcd were read. */
  readonly reservations: readonly Reservation[];
  /** Swaps the entry in if the ledger is still as it was read; rejects if it can't be written. */
  reserve(entry: NewReservation): Promise<OwnReservation | 'conflict'>;
  /**
   * Before the target is allowed once more under its own entry: makes sure that this entry, as it
   * was read, still stands, and that its writer doesn't take it back. `conflict` if it has
   * ended or been replaced; rejects if that can't be told.
   */
  confirmReservation(): Promise<'kept' | 'conflict'>;
  /**
   * Keeps for good that a quorum of its etcd was seen, unless the guard has changed since it was read. Rejects if that
   * can't be written. Absent: one was seen before, or nothing depends on it.
   */
  readonly recordQuorum?: () => Promise<'recorded' | 'conflict'>;
  /**
   * Hears of every round that asked all members. Guards from files end reservations by it; EtcdGuards end theirs by
   * their pods alone. True: entries among `reservations` have ended, so the review should read anew.
   */
  endReservations(answers: ReadonlyMap<string, Answer>, view: ClusterView): boolean;
}

/** An entry to be written for the target. */
export interface NewReservation {
  readonly reason: Reason;
  readonly by: string;
  readonly gracePeriodSeconds: number | null;
  readonly handOffTo: MemberId | null;
}

/** An entry that this request wrote. */
export interface OwnReservation {
  /**
   * Takes it back, unless it has been replaced meanwhile or another request relies on it; an entry that it
   * replaced stands again. Never rejects.
   */
  release(): Promise<void>;
}
