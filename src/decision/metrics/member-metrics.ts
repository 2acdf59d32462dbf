import type { MemberId } from '../member-id.ts';

/** What a member says about itself at /metrics. It names neither its leader, nor its term, nor its cluster. */
export interface MemberMetrics {
  readonly id: MemberId;
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  /** Before etcd 3.6, it can be false for a learner. */
  readonly isLearner: boolean;
  readonly raftIndex: bigint;
  readonly appliedIndex: bigint;
  /** The member list. Null before etcd 3.6. */
  readonly members: readonly MemberId[] | null;
  readonly connectedPeers: readonly MemberId[];
  /** The other peers that it has tried to reach since it started. Some may have been removed from the cluster since. */
  readonly disconnectedPeers: readonly MemberId[];
}

/** The metrics of the member in one pod. */
export interface PodMetrics extends MemberMetrics {
  readonly pod: string;
  /** Set if the member claims to lead, but has failed /health. `isLeader` is then false. */
  readonly hasFailedAsLeader?: true;
}
