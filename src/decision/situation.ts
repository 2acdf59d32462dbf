import type { OrdinalRange } from './ordinals.ts';
import type { MemberId } from './member-id.ts';
import { type MemberSetup, type TemplateUpdate } from './member-setup.ts';
import type { Cause, NamedMember } from './cause.ts';
import type { EtcdAccess } from './etcd-access.ts';

// The input of a decision on deleting or evicting a pod. The pod under review is called the target.
//
// Rules see only the types named `…ForRules`. The types that extend them add the facts that only messages use. Moving a
// field into a `…ForRules` type lets it change a verdict, so docs/dev/decision.md must then describe it.

/** The operation that the caller requested from the API server. */
export type Operation = 'delete' | 'eviction';

/** The user who made the request, as authenticated by the API server. */
export interface Caller {
  readonly name: string;
  readonly groups: readonly string[];
}

/** The custom resource that controls a pod or a PersistentVolumeClaim. */
export interface CustomResourceOwner {
  readonly group: string;
  readonly kind: string;
  readonly name: string;
}

/** The result of checking whether the caller is the operator of a `CustomResourceOwner`, judged by its RBAC rights. */
export type OperatorCheck = { readonly owner: CustomResourceOwner } & (
  | { readonly kind: 'operator' | 'not-operator' }
  /** The caller has rights on every API group or resource, so its rights don't show whether it is the operator. */
  | { readonly kind: 'administrator' }
  | { readonly kind: 'failed'; readonly cause: string }
);

/** The parts of the request that a decision depends on. */
export interface RequestFacts {
  readonly operation: Operation;
  readonly dryRun: boolean;
  readonly user: Caller;
  /** `preconditions.uid` of the request's DeleteOptions, or null if it is not set. */
  readonly preconditionUid: string | null;
  /** Set if the request's DeleteOptions have a `propagationPolicy`. */
  readonly hasPropagationPolicy?: true;
  /** Set if the request only restarts the pod's containers and keeps the pod. */
  readonly restart?: true;
  /** The time at which a new `activeDeadlineSeconds` would terminate the pod. */
  readonly activeDeadlineAtMs?: number;
}

/** `spec.policy` of an EtcdGuard, with defaults applied. */
export interface Policy {
  readonly leader: 'Deny' | 'HandOff';
  /** The callers that get a leadership hand-off: `Evictions`, `Controllers`, user names, and `group:NAME`. */
  readonly handOff: readonly string[];
  /** Callers that are never denied: user names and `group:NAME`. */
  readonly exempt?: readonly string[] | undefined;
  readonly quorum: 'Enforce' | 'Warn';
  /** What to do with a request when the state of etcd can't be determined (reason Unverifiable). */
  readonly unknown: 'Deny' | 'Allow' | 'AllowUntilSeen';
  /**
   * With `Allow`, a StatefulSet may be deleted, be scaled to 0 or recreate its pods, and those pods may be deleted.
   * Also, etcd's operator gets a warning instead of a denial. Defaults to `Deny`.
   */
  readonly shutdown?: 'Deny' | 'Allow' | undefined;
  /**
   * Unless false, the claims in `status.volumes` are kept even while etcd is stopped or its guard is suspended, and
   * `quorum: Warn` does not cover a pod whose data is lost with it.
   */
  readonly deletionProtection?: boolean | undefined;
  /** The lag, in raft entries, at which a voter no longer counts as healthy. */
  readonly maxRaftLag: number;
}

/** A key of a Secret in the EtcdGuard's namespace. */
export interface SecretKey {
  readonly name: string;
  readonly key: string;
}

/** A StatefulSet that owns pods of an EtcdGuard. A deleted StatefulSet is reported with 0 replicas. */
export interface StatefulSetState extends OrdinalRange {
  /**
   * Set if the StatefulSet has `updateStrategy: Recreate` and some of its pods are outdated. The StatefulSet creates no
   * pod until the outdated pods are gone.
   */
  readonly isRecreating?: true;
  /** Set if the StatefulSet creates each pod only once the previous one is Ready. */
  readonly isOrderedReady?: true;
  /** Set if another object owns the StatefulSet, as an operator's custom resource does. */
  readonly owner?: { readonly kind: string; readonly name: string };
  /** The pods that were made from an earlier template. */
  readonly outdatedPods?: readonly string[];
  /** The pods whose spec shows that their data is deleted with them, unless nothing has ever run in them. */
  readonly podsLosingData?: readonly string[];
  /** When a deleted pod comes back with the current template. Absent if it may not. */
  readonly templateUpdate?: TemplateUpdate | undefined;
}

/** An EtcdGuard that selects the pod. */
export interface GuardForRules {
  readonly namespace: string;
  readonly name: string;
  readonly policy: Policy;
  readonly access: EtcdAccess;
  /** Set if the EtcdGuard is suspended because etcd is being shut down on purpose. */
  readonly suspended?: true;
  /** The expected number of voters. Defaults to the current number. */
  readonly voters?: number;
  /** Set if the cluster had, and was expected to have, a single voter when it was last seen. */
  readonly hadOneVoter?: true;
  /** Set if the EtcdGuard lists its pods by address instead of using a selector. */
  readonly podsFrom?: 'addresses';
  /** Set for `members.runOn: Nodes`: the pods are stand-ins for members that run directly on their nodes. */
  readonly membersRunOnNodes?: true;
}

/** An EtcdGuard with the facts that only messages use. */
export interface Guard extends GuardForRules {
  /** Set if the status shows that all voters were healthy within the last two minutes. */
  readonly wasJustHealthy?: true;
  /** Set if the status shows an unfinished run of `etcd-guard replace`. */
  readonly isReplacing?: true;
  /**
   * The StatefulSets that own the pods. Looked up only while a pod is terminating or stopped, a member has no pod,
   * a pod has lost its member, or no quorum answers.
   */
  readonly statefulSets?: readonly StatefulSetState[];
  /** The tool that applies the EtcdGuard, and would revert a patch. Absent if none is known. */
  readonly managedBy?: string;
  /** Set if the members serve TLS. */
  readonly usesTls?: true;
  /** Set if auto-protect made it without credentials, and may not read any. */
  readonly lacksSecrets?: true;
  /** Where the user and password for etcd are, if etcd-guard logs in. */
  readonly login?: { readonly user: string | SecretKey; readonly password: SecretKey };
}

/**
 * Why a member can't be running: the relevant containers are waiting, terminated or idle on a Ready node,
 * or the node is marked as out of service.
 */
export type DownCause = 'ContainersEnded' | 'NodeOutOfService';

/** Facts about the target (the pod under review) from its own object. Unknown values are false or null. */
export interface TargetForRules {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly terminating: boolean;
  /** True if the pod is the mirror pod of a static pod. */
  readonly mirror: boolean;
  /** True if the pod is known to have no node. */
  readonly unscheduled: boolean;
  /** True if the pod's phase is Succeeded or Failed. */
  readonly finished: boolean;
  /** Set if the pod's StatefulSet was read and is scaled to 0, being deleted with its pods, or recreating them. */
  readonly shutDown?: true;
  /** Set with `shutDown` if the StatefulSet only recreates its pods, so that etcd is meant to go on with its data. */
  readonly recreated?: true;
  /** Set with `shutDown` if the StatefulSet is only scaled to 0, which suggests that etcd is to come back with its data. */
  readonly scaledToZero?: OrdinalRange;
  /** Set if the pod's controller is a custom resource. */
  readonly customOwner?: CustomResourceOwner;
  readonly breakGlass: BreakGlass | null;
  /** Why the pod's member can't be running, or null if it might be running. */
  readonly downCause: DownCause | null;
  /** True if the Node is not Ready; absent until it is read. Unlike with a `downCause`, the member might be running. */
  readonly onLostNode?: boolean;
  /** Set if the Node was needed for these two facts, and its read failed. */
  readonly isNodeUnread?: true;
  readonly data: DataRetention;
  /** True if etcd's container is down and mounts a PVC, and each of its writable mounts outlives the pod. */
  readonly keepsMounts?: boolean;
  /**
   * True if each container that may run etcd has writable mounts, and all of them are PVCs that outlive the pod.
   * Checked only on a lost node, if the data's location is unknown.
   */
  readonly writesOnlyToClaims?: boolean;
  /** True if the pod's status shows that no container of any kind has ever run in it. Read with `downCause`. */
  readonly hasNothingEverRun?: boolean;
  /** True if the data and the WAL can only be on an emptyDir or in the container. Read with `downCause`. */
  readonly usesOnlyEmptyDirs?: boolean;
  /** True if the pod is labelled as etcd, whether or not a guard selects it. */
  readonly hasEtcdLabel: boolean;
  /** Set if the pod object is known and nothing in it suggests etcd. */
  readonly noSignOfEtcd?: true;
}

/** The target with the facts that only messages use. */
export interface TargetFacts extends TargetForRules {
  /** The name of the pod's node. */
  readonly node?: string;
  /** On a lost node, what `keepsMounts` will be once that node is declared out of service. */
  readonly keepsMountsOnceOff?: boolean;
  /** True if the pod's status shows that etcd's container has never run. Other containers may have. */
  readonly hasEtcdNeverRun?: boolean;
}

/**
 * What happens to a pod's data when the pod is deleted. `viaClaimDeletion` is set if the data is on a volume that
 * should outlive the pod, but whose PersistentVolumeClaim will or might be deleted too.
 */
export type DataRetention =
  /** The data is on a volume that outlives the pod. With `onHostPath`, only a pod on the same node finds it again. */
  | { readonly kind: 'retained'; readonly onHostPath?: true }
  /**
   * The data is lost. `where` is a phrase such as `on an emptyDir`. `inContainer` is set if the
   * data is not on any volume, so a restart loses it too, and `mayBeInContainer` if that is unknown.
   */
  | {
      readonly kind: 'lost';
      readonly where: string;
      readonly viaClaimDeletion?: true;
      readonly inContainer?: true;
      readonly mayBeInContainer?: true;
    }
  | {
      readonly kind: 'unknown';
      readonly why: string;
      readonly viaClaimDeletion?: true;
      readonly inContainer?: true;
    };

/** The raw values of the two break-glass annotations. A missing annotation is null. */
export interface BreakGlass {
  readonly reason: string | null;
  readonly until: string | null;
}

/** Facts about a pod that the EtcdGuard selects, including its member's address. */
export interface PodForRules {
  readonly name: string;
  /** The host:port for querying the pod's member, or null if the pod has no address yet. */
  readonly address: string | null;
  /** Other hosts that may appear in the member's URLs (pod IP, pod name), in lower case. */
  readonly hosts: readonly string[];
  readonly terminating: boolean;
  /** True if the pod's node is cordoned or being drained. Looked up only when a successor has to be chosen. */
  readonly cordoned: boolean;
  /** Set if the pod's StatefulSet has a newer template. Looked up only when a successor has to be chosen. */
  readonly outdated?: true;
  /** When the pod was created, in milliseconds since the epoch. Set only when a successor has to be chosen. */
  readonly createdAtMs?: number;
  /** Set for a stand-in that has not started yet or has stopped. */
  readonly pending?: true;
  /**
   * Set if the pod's data is on a persistent volume but will still be lost when the pod is next
   * deleted. The value says where the data is. Absent if the data is safe or this was not checked.
   */
  readonly dataAtRisk?: string;
  /** True if deletion protection keeps all `claimsOfDeletedOwner`, and no claim of the pod is reserved. */
  readonly isKeptFromCollector?: boolean;
  /** Set if the pod's Ready condition is True. */
  readonly ready?: true;
  /** Since when the pod has been Ready, in milliseconds since the epoch, by the clock of its node. */
  readonly readySinceMs?: number;
  /** Set if the pod has a Ready condition that is not True. A guard from a file knows neither this nor `ready`. */
  readonly unready?: true;
  /** The last recorded state of the pod's data; absent if its volume has no record. */
  readonly dataRecord?: DataRecord;
}

/** A pod with the facts that only messages use. */
export interface PodFacts extends PodForRules {
  /** Set with `dataAtRisk` if the only risk is that the pod's claim could not be read. */
  readonly isClaimUnread?: true;
  /** Set with `dataAtRisk` if the only risk is that the owner of these claims is deleted. */
  readonly claimsOfDeletedOwner?: readonly string[];
  /** Set if the pod is terminating, and has no controller that would make it anew. */
  readonly goesForGood?: true;
  /** Set if the pod has only just begun to stop, stopped or started, or waits for a cordoned node. */
  readonly isExpectedBack?: true;
  /** How the member is configured, for the commands that denials suggest. Absent if no container looks like etcd. */
  readonly setup?: MemberSetup;
  /** Whether the member's client port serves TLS. Absent if the pod does not show that. */
  readonly servesTls?: boolean;
  /** The same for its peer port. */
  readonly servesPeerTls?: boolean;
  /** Set if the EtcdGuard uses the metrics, and the pod runs etcd but shows no listener for them. */
  readonly lacksMetricsListener?: true;
  readonly dataRecord?: VolumeFacts;
}

/** The member whose data a volume holds, and the raft index that the member last reported. */
export interface DataRecord {
  readonly member: MemberId;
  readonly clusterId: string;
  readonly raftIndex: bigint;
}

/** A record with the facts that only messages use. */
export interface VolumeFacts extends DataRecord {
  /** Set if the member was missing from the last agreed member list. */
  readonly isRemoved?: true;
}

/** An entry of etcd's member list. */
export interface ListedMember {
  readonly id: MemberId;
  readonly name: string;
  readonly learner: boolean;
  /** The peer URLs that are safe to print in a command (scheme, host and port). Absent if not read. */
  readonly peerUrls?: readonly string[];
  /** The host:port of each client URL, in lower case. */
  readonly clientAddresses: readonly string[];
  /** The hosts of the peer and client URLs, in lower case and without ports. */
  readonly hosts: readonly string[];
}

/** The cluster id of all answers by metrics, which have none. */
export const NO_CLUSTER_ID = '';

/** A member's responses to Status and MemberList, or what its metrics show of them. */
export interface StatusForRules {
  readonly kind: 'status';
  readonly id: MemberId;
  readonly clusterId: string;
  /** The member list as this member reports it. Null if it answered Status but returned no list. */
  readonly memberList: readonly ListedMember[] | null;
  /** The leader according to this member, or null if it knows of none. */
  readonly leader: MemberId | null;
  readonly raftIndex: bigint;
  readonly appliedIndex: bigint;
  /** Members with a CORRUPT alarm. */
  readonly corrupt: readonly MemberId[];
  /** Set if there is a CORRUPT alarm that names no member. */
  readonly hasCorruptAlarmWithoutMember?: true;
  /** Members with a NOSPACE alarm. */
  readonly noSpace: readonly MemberId[];
  /** By metrics, in place of the cluster id: the pods that may belong to another cluster than this member. */
  readonly foreignPods?: readonly string[];
}

/** A member's responses with the facts that only messages use. */
export interface StatusAnswer extends StatusForRules {
  /** The term of the member's last applied entry. Metrics have none. */
  readonly term: bigint | null;
  /** Set if this was read from the member's metrics, which show no alarms. */
  readonly fromMetrics?: {
    readonly isListEstimated: boolean;
    /** The `foreignPods` of members that the status has recorded, and whose place this member's cluster has taken. */
    readonly displacedPods?: readonly string[];
    /** The members to which this one is connected, and whose metrics don't answer. */
    readonly silentPeers: readonly NamedMember[];
  };
}

/** The member did not respond in time. */
export interface SilentAnswer {
  readonly kind: 'silent';
  readonly cause: Cause;
  /** Set if the query ran until its timeout. */
  readonly timedOut?: true;
  /** Set if the pod shows that no container runs etcd. */
  readonly isStopped?: true;
}

/** The result of querying one pod's member. */
export type AnswerForRules =
  | StatusForRules
  | SilentAnswer
  /** The server responded with an error, such as a missing permission or an unknown method. */
  | { readonly kind: 'error'; readonly cause: Cause };

/** An answer with the facts that only messages use. */
export type Answer = StatusAnswer | Exclude<AnswerForRules, StatusForRules>;

/** Returns the cause of a failed answer. Returns null for a Status, or if the member was not asked. */
export function findCause(answer: AnswerForRules | undefined): Cause | null {
  return answer === undefined || answer.kind === 'status' ? null : answer.cause;
}

/** One member's part of a proof: a linearizable read, followed by a Status call. */
export interface ProofAnswerForRules {
  /** True if the member served the linearizable read. */
  readonly served: boolean;
  /** The Status response after the read, or null if there was none. */
  readonly statusAfterRead: Pick<StatusAnswer, 'id' | 'clusterId' | 'leader' | 'raftIndex'> | null;
  /** By metrics: the peers to which the member was connected after its read. */
  readonly connectedPeers?: readonly MemberId[];
  /** Why the read or the Status call failed, or null if both succeeded. */
  readonly cause: Cause | null;
}

/** A member's part of a proof with the facts that only messages use. */
export interface ProofAnswer extends ProofAnswerForRules {
  /** Set if etcd rejected the read, which is sent without a user, and then answered Status. */
  readonly lackedUser?: true;
}

/** An active entry in the reservation ledger. */
export interface ReservationForRules {
  readonly pod: string;
  /** True if this is the target's reservation, which means its deletion was already allowed. */
  readonly isForTarget: boolean;
  readonly ageMs: number;
  /** The time until the reservation expires if the pod is not deleted. Absent if unknown. */
  readonly expiresInMs?: number;
  /** The reason of the verdict that allowed the deletion. */
  readonly reason: Reason;
  /** The member that leadership is being transferred to while this reservation is active. */
  readonly handOffTo: MemberId | null;
}

/** A reservation with the facts that only messages use. */
export interface Reservation extends ReservationForRules {
  /**
   * Set if the reservation is not in the ledger, but was made up by a simulated drain, which assumes that this pod is
   * deleted first.
   */
  readonly hypothetical?: true;
}

/** The reason why the review can't gather more information. */
export type Obstacle =
  | { readonly kind: 'OutOfTime' }
  | { readonly kind: 'LedgerUnavailable'; readonly cause: string }
  /** Some of the cluster's objects could not be read during this review. */
  | { readonly kind: 'ReadFailed'; readonly cause: string }
  | { readonly kind: 'Misconfigured'; readonly cause: string };

/** The progress of the hand-off for this request's target. */
export type HandOffState =
  | { readonly kind: 'not-attempted' }
  | { readonly kind: 'moved' }
  | {
      readonly kind: 'failed';
      readonly cause: string;
      /** True if etcd has no MoveLeader, so that no later attempt can succeed. */
      readonly isUnsupported?: boolean;
      /** True if the leader has let MoveLeader time out. */
      readonly isUnanswered?: boolean;
    };

/** Everything that a verdict may depend on. */
export interface SituationForRules {
  /** Milliseconds since the epoch. Used only for break-glass-until. */
  readonly nowMs: number;
  readonly request: RequestFacts;
  readonly target: TargetForRules;
  /** All guards that select the target. */
  readonly guards: readonly GuardForRules[];
  /** All pods of the EtcdGuard, including the target. Looked up only if exactly one EtcdGuard selects the target. */
  readonly pods: readonly PodForRules[];
  readonly reservations: readonly ReservationForRules[];
  /** Answers by pod name, or null if etcd has not been queried. A pod without an entry counts as silent. */
  readonly answers: ReadonlyMap<string, AnswerForRules> | null;
  /** Proof results by pod name, or null if no proof has been requested. */
  readonly proof: ReadonlyMap<string, ProofAnswerForRules> | null;
  readonly handOff: HandOffState;
  /** Why the review can't gather more information, or null if it still can. */
  readonly obstacle: Obstacle | null;
  /**
   * Whether the caller is etcd's operator. Absent until the review has checked that, which it does only before a
   * denial.
   */
  readonly operatorCheck?: OperatorCheck;
}

/** The complete input of a decision and its messages. */
export interface Situation extends SituationForRules {
  readonly target: TargetFacts;
  readonly guards: readonly Guard[];
  readonly pods: readonly PodFacts[];
  readonly reservations: readonly Reservation[];
  readonly answers: ReadonlyMap<string, Answer> | null;
  readonly proof: ReadonlyMap<string, ProofAnswer> | null;
  /** In audit mode, no message may say that something is kept or transferred. */
  readonly isAuditMode?: boolean;
}

/** The data that a review has gathered about a cluster, for any kind of object under review. */
export type Evidence = Pick<Situation, 'guards' | 'pods' | 'reservations' | 'answers' | 'proof' | 'obstacle'>;

/** All reasons that a decision can have. The rules that return them are listed in table.ts. */
export const REASONS = [
  'NotGuarded',
  'AlreadyGoing',
  'Suspended',
  // The pod object runs no process: the pod is a mirror pod, was never scheduled, or has finished.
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
  // The member is silent or unhealthy already, and enough other voters are healthy.
  'NothingToLose',
  'QuorumAtRisk',
  // The member is a healthy follower that the quorum can do without, so its deletion is allowed.
  'Spared',
] as const;

/** The machine-readable reason for a verdict. */
export type Reason = (typeof REASONS)[number];
