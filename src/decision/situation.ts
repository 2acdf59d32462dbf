import type { MemberId } from './member-id.ts';

/** What a caller asked the API server for. */
export type Operation = 'delete' | 'eviction';

/** Who asked, as the API server authenticated them. */
export interface Caller {
  readonly name: string;
  readonly groups: readonly string[];
}

/** The request, as far as a decision depends on it. */
export interface RequestFacts {
  readonly operation: Operation;
  readonly dryRun: boolean;
  readonly user: Caller;
  readonly preconditionUid: string | null;
  /** The pod stays, and only its containers go. */
  readonly restart?: true;
  /** When a new `activeDeadlineSeconds` would end the pod. */
  readonly endsAtMs?: number;
}

/** `spec.policy` of an EtcdGuard, defaults filled in. */
export interface Policy {
  readonly leader: 'Deny' | 'HandOff';
  /** `Evictions`, `Controllers`, user names, and `group:NAME`. */
  readonly handOff: readonly string[];
  /** Callers that are never refused: user names, and `group:NAME`. */
  readonly exempt?: readonly string[] | undefined;
  readonly quorum: 'Enforce' | 'Warn';
  readonly unknown: 'Deny' | 'Allow' | 'AllowUntilSeen';
  /** `Allow`: a StatefulSet may be deleted or scaled to 0, with all of its pods. Absent: `Deny`. */
  readonly shutdown?: 'Deny' | 'Allow' | undefined;
  /** Entries behind at which a voter no longer counts as healthy. */
  readonly maxRaftLag: number;
}

/** An EtcdGuard that selects the pod. */
export interface Guard {
  readonly namespace: string;
  readonly name: string;
  readonly policy: Policy;
  /** Its etcd is being shut down on purpose. */
  readonly suspended?: true;
  /** No quorum of its etcd has ever been seen. Absent: one has, or that is not known. */
  readonly neverSeen?: true;
  /** How many voters the cluster is expected to have; absent: those that it has. */
  readonly voters?: number;
  /** What makes a pod one of its pods, where that is not a selector. */
  readonly podsFrom?: 'addresses';
  /** `members.runOn: Nodes`: its pods only stand for members, which run on the same nodes outside of them. */
  readonly membersRunOnNodes?: true;
}

/** The containers that matter are waiting or terminated, on a Ready Node; or its Node is stated to be off. */
export type DownCause = 'ContainersEnded' | 'NodeOutOfService';

/** The pod that would go, as far as only its own object can tell; what is not known is false or null. */
export interface TargetFacts {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly terminating: boolean;
  readonly mirror: boolean;
  /** For messages alone. */
  readonly node?: string;
  /** The pod is known to have no node. */
  readonly unscheduled: boolean;
  /** Phase Succeeded or Failed. */
  readonly finished: boolean;
  /** Its StatefulSet is scaled to 0, or deleted with its pods. Absent: it is not, or was not read. */
  readonly shutDown?: true;
  readonly breakGlass: BreakGlass | null;
  /** Why its member can't be running; null: it may be. */
  readonly down: DownCause | null;
  readonly data: DataPlace;
  /** Labelled as etcd, whether or not a guard selects it. */
  readonly looksLikeEtcd: boolean;
  /** Nothing of its object hints at etcd. Absent: something does, or the object is not known. */
  readonly noSignOfEtcd?: true;
}

/**
 * What becomes of a pod's data when the pod goes. `byClaim`: it is on a volume that should outlive the pod, but whose
 * claim goes, or may.
 */
export type DataPlace =
  /** It is on a volume that outlives the pod. */
  | { readonly kind: 'stays' }
  /** `where` is, for example, `on an emptyDir`. Data `inContainer` is on no volume, so a restart loses it too. */
  | {
      readonly kind: 'goes';
      readonly where: string;
      readonly byClaim?: true;
      readonly inContainer?: true;
    }
  | { readonly kind: 'unknown'; readonly why: string; readonly byClaim?: true };

/** The two break-glass annotations, unread; null for one that is not there. */
export interface BreakGlass {
  readonly reason: string | null;
  readonly until: string | null;
}

/** A pod that the guard selects: where its member is asked, and what its object says. */
export interface PodFacts {
  readonly name: string;
  /** host:port at which its member is asked; null while it has none. */
  readonly address: string | null;
  /** Further hosts under which its member may have listed itself, lower case: pod IP, pod name. */
  readonly hosts: readonly string[];
  readonly terminating: boolean;
  /** Its node takes no new pods; known only where a successor is chosen. */
  readonly cordoned: boolean;
  /** A stand-in that does not run: not yet, or no longer. */
  readonly pending?: true;
  /**
   * Where its data is, if that is lost at its next end though it is on a volume that should outlive it. Absent: it is
   * not lost, or that was not looked at.
   */
  readonly losing?: string;
  /** Set if the pod's Ready condition is True. */
  readonly ready?: true;
  /** The last recorded state of the pod's data; absent if its volume has no record. */
  readonly recorded?: DataRecord;
}

/** Which member's data a volume holds and how far it had got, according to the last answer of its pod. */
export interface DataRecord {
  readonly member: MemberId;
  readonly clusterId: string;
  readonly raftIndex: bigint;
}

/** A member as etcd's member list has it. */
export interface ListedMember {
  readonly id: MemberId;
  readonly name: string;
  readonly learner: boolean;
  /** Those that can be repeated in a command: scheme, host and port. Absent: not read. */
  readonly peerUrls?: readonly string[];
  /** host:port of its client URLs, lower case. */
  readonly clientAddresses: readonly string[];
  /** Hosts of its peer and client URLs, lower case, without ports. */
  readonly hosts: readonly string[];
}

/** What a member's Status and MemberList said. */
export interface StatusAnswer {
  readonly kind: 'status';
  readonly id: MemberId;
  readonly clusterId: string;
  /** null: it answered Status but gave no list. */
  readonly list: readonly ListedMember[] | null;
  readonly leader: MemberId | null;
  /** The term of its last applied entry: shown, never decided by. */
  readonly term: bigint;
  readonly raftIndex: bigint;
  readonly appliedIndex: bigint;
  /** Members with a CORRUPT alarm. */
  readonly corrupt: readonly MemberId[];
  /** Set if there is a CORRUPT alarm that names no member. */
  readonly corruptUnnamed?: true;
  /** Members with a NOSPACE alarm. */
  readonly noSpace: readonly MemberId[];
}

/** The cause where the address refuses connections. */
export const CONNECTION_REFUSED = 'connection refused';

/** The cause where the pod waits for a node, and one that could take it is cordoned. */
export const NODE_CORDONED = 'its pod has no node: one that could take it is cordoned';

/** Nothing answered in time. */
export interface SilentAnswer {
  readonly kind: 'silent';
  readonly cause: string;
  /** It was waited for until its time was up. */
  readonly timedOut?: true;
  /** Its pod's status says that no container of it runs. */
  readonly isStopped?: true;
  /** Its pod's status says that this container has ended; lasting: for minutes, or again and again. */
  readonly ended?: { readonly container: string; readonly isLasting: boolean };
}

/** What asking one pod's member brought. */
export type Answer =
  | StatusAnswer
  | SilentAnswer
  /** Something at the address answered, but refused to tell (a missing right, an unknown method). */
  | { readonly kind: 'refused'; readonly cause: string };

/** One member's part of a proof: its own linearizable read, and a Status asked after it. */
export interface ProofAnswer {
  readonly served: boolean;
  /** null: the Status after the read did not come. */
  readonly after: Pick<StatusAnswer, 'id' | 'clusterId' | 'leader'> | null;
  readonly cause: string | null;
}

/** A live entry of the reservation ledger. */
export interface Reservation {
  readonly pod: string;
  /** It is the target's own: it was allowed to go already. */
  readonly own: boolean;
  readonly ageMs: number;
  /** Until it counts no more though its pod has stayed; absent where that is not known. */
  readonly endsInMs?: number;
  /** The reason it was allowed with. */
  readonly reason: Reason;
  /** The member that leadership is handed to, while this entry lives. */
  readonly handOffTo: MemberId | null;
  /** Nobody has asked for it: a check of a drain supposes that this pod goes first. It changes words alone. */
  readonly supposed?: true;
}

/** Why nothing more can be found out, in words. */
export type Obstacle =
  | { readonly kind: 'OutOfTime' }
  | { readonly kind: 'LedgerUnavailable'; readonly cause: string }
  /** Something of the cluster could not be read this time. */
  | { readonly kind: 'Unread'; readonly cause: string }
  | { readonly kind: 'Misconfigured'; readonly cause: string };

/** How far a hand-off of this request's target came. */
export type HandOffState =
  | { readonly kind: 'none' }
  | { readonly kind: 'moved' }
  | { readonly kind: 'failed'; readonly cause: string };

/** Everything that a decision rests on; nothing else is looked at. */
export interface Situation {
  /** Milliseconds since the epoch, for break-glass-until alone. */
  readonly nowMs: number;
  readonly request: RequestFacts;
  readonly target: TargetFacts;
  /** All guards that select the target. */
  readonly guards: readonly Guard[];
  /** All pods of the one guard, the target among them; not read unless exactly one guard selects it. */
  readonly pods: readonly PodFacts[];
  readonly reservations: readonly Reservation[];
  /** By pod name; null: etcd has not been asked. A pod without an entry is silent. */
  readonly answers: ReadonlyMap<string, Answer> | null;
  /** By pod name; null: no proof has been asked for. */
  readonly proof: ReadonlyMap<string, ProofAnswer> | null;
  readonly handOff: HandOffState;
  readonly obstacle: Obstacle | null;
}

/** What a review has read and asked about an etcd, whichever kind of object is under review. */
export type Evidence = Pick<
  Situation,
  'guards' | 'pods' | 'reservations' | 'answers' | 'proof' | 'obstacle'
>;

/** Every reason of the decision table. */
export const REASONS = [
  'NotGuarded',
  'AlreadyGoing',
  'Suspended',
  'NotRunningHere',
  'PreconditionStale',
  'BreakGlass',
  'ExemptCaller',
  'AmbiguousGuard',
  'KnownDown',
  'Unverifiable',
  'NotAMember',
  'Learner',
  'LeaderProtected',
  'QuorumLost',
  'NothingToLose',
  'QuorumAtRisk',
  'Spared',
] as const;

/** What a decision rests on. */
export type Reason = (typeof REASONS)[number];
