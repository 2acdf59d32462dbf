import type { Model, Step } from './explore.ts';

/**
 * Three voters, and perhaps a learner, whose PVCs are deleted while etcd-guard is down, so that the admission policy
 * decides by the last status.
 * etcd goes on accepting writes, and its members fail and recover. Before that status, members may come back empty, and
 * the webhook may allow the deletion of a PVC, on which its member then recovers.
 */

/** Parts of the policy's rule that can be left out, to see what each is there for. */
export interface Parts {
  readonly keepsHealthyVoters: boolean;
  readonly needsHealthyQuorum: boolean;
  readonly comparesRaftIndex: boolean;
  readonly discountsDataAtRisk: boolean;
  readonly needsHealthyLearner: boolean;
  readonly needsLearnersLeader: boolean;
}

export const FULL_DESIGN: Parts = {
  keepsHealthyVoters: true,
  needsHealthyQuorum: true,
  comparesRaftIndex: true,
  discountsDataAtRisk: true,
  needsHealthyLearner: true,
  needsLearnersLeader: true,
};

/** What the status says about a member and its PVC. */
export interface Reported {
  readonly isHealthy: boolean;
  readonly raftIndex: number;
  readonly isDataAtRisk?: boolean;
  /** The default is Follower. */
  readonly role?: 'Leader' | 'Follower' | 'Learner';
}

/** The rule of "PVCs that the policy decides" in docs/dev/decision.md, for listed members of one cluster. */
export function isSpare(own: Reported, others: readonly Reported[], parts = FULL_DESIGN): boolean {
  const voters = [own, ...others].filter(({ role }) => role !== 'Learner');
  const remaining = voters.filter(
    ({ isHealthy, isDataAtRisk = false }) => isHealthy && !(parts.discountsDataAtRisk && isDataAtRisk),
  );
  if (parts.keepsHealthyVoters && own.isHealthy && own.role !== 'Learner') return false;
  if (parts.needsHealthyQuorum && remaining.length <= voters.length / 2) return false;
  return remaining.some((voter) => hasDataOf(own, voter, parts));
}

function hasDataOf(own: Reported, voter: Reported, parts: Parts): boolean {
  const isLearning = own.role === 'Learner' && (own.isHealthy || !parts.needsHealthyLearner);
  if (isLearning && (voter.role === 'Leader' || !parts.needsLearnersLeader)) return true;
  return !parts.comparesRaftIndex || voter.raftIndex >= own.raftIndex;
}

interface Member {
  readonly isUp: boolean;
  readonly raftIndex: number;
  /** Its PVC is Terminating. The member may still run. */
  readonly isDeleted: boolean;
}

interface State {
  /** The voters, and then the learner if there is one. */
  readonly members: readonly Member[];
  readonly acknowledged: number;
  /** Writes to an empty cluster could overtake the old raft index, which etcd-guard can't notice. So none is made. */
  readonly wasWiped: boolean;
  /** The last status. Null while etcd-guard is up. */
  readonly status: readonly Reported[] | null;
}

const VOTERS = 3;
const NEW_MEMBER: Member = { isUp: true, raftIndex: 0, isDeleted: false };

/** The size of a model. A learner multiplies the number of states. */
export interface Size {
  readonly learners: 0 | 1;
  readonly writes: number;
}

export function spareClaims(parts: Parts, { learners, writes }: Size): Model<State> {
  const members = Array.from({ length: VOTERS + learners }, () => NEW_MEMBER);
  return {
    start: { members, acknowledged: 0, wasWiped: false, status: null },
    listSteps: (state) => [
      ...state.members.flatMap((member, at) => listMemberSteps(state, member, at, parts)),
      ...(state.acknowledged < writes ? listWrites(state) : []),
      ...listOutages(state),
    ],
    key: (state) => JSON.stringify(state),
    findViolation: (state) =>
      hasAllWrites(state.members, state) ? null : 'an acknowledged write is on no PVC that is kept',
  };
}

function hasAllWrites(members: readonly Member[], { acknowledged }: State): boolean {
  return members.some(({ isDeleted, raftIndex }) => !isDeleted && raftIndex >= acknowledged);
}

function listMemberSteps(state: State, member: Member, at: number, parts: Parts): readonly Step<State>[] {
  const { members, status } = state;
  const change = (changes: Partial<Member>): State => ({
    ...state,
    members: members.with(at, { ...member, ...changes }),
  });
  const steps = [{ label: `${at} ${member.isUp ? 'fails' : 'recovers'}`, next: change({ isUp: !member.isUp }) }];
  if (status?.some((own, index) => index === at && isSpare(own, status.toSpliced(at, 1), parts)))
    steps.push({ label: `the PVC of ${at} is deleted`, next: change({ isDeleted: true }) });
  if (status !== null || at >= VOTERS || !hasAllWrites(members.toSpliced(at, 1), state)) return steps;
  const otherVoters = members.slice(0, VOTERS).toSpliced(at, 1);
  if (
    !member.isUp &&
    otherVoters.every(({ isUp, isDeleted }) => isUp && !isDeleted) &&
    hasAllWrites(otherVoters, state)
  )
    steps.push({ label: `the webhook allows deleting the PVC of ${at}`, next: change({ isDeleted: true }) });
  return [...steps, { label: `${at} comes back empty`, next: { ...change({ raftIndex: 0 }), wasWiped: true } }];
}

function listRunningVoters({ members }: State): readonly Member[] {
  return members.slice(0, VOTERS).filter(({ isUp }) => isUp);
}

function hasQuorum(state: State): boolean {
  return listRunningVoters(state).length >= 2;
}

function listWrites(state: State): readonly Step<State>[] {
  if (!hasQuorum(state) || state.wasWiped) return [];
  const acknowledged = state.acknowledged + 1;
  const members = state.members.map((member) => (member.isUp ? { ...member, raftIndex: acknowledged } : member));
  return [{ label: 'a write is acknowledged', next: { ...state, members, acknowledged } }];
}

/** A member that is up may be reported as unhealthy, as while its pod is terminating or reserved. */
function listOutages(state: State): readonly Step<State>[] {
  // Without a quorum the status names no leader, and the policy keeps every PVC.
  if (state.status !== null || !hasQuorum(state)) return [];
  const leaderIndex = Math.max(...listRunningVoters(state).map(({ raftIndex }) => raftIndex));
  const leader = state.members.findIndex(({ isUp, raftIndex }) => isUp && raftIndex === leaderIndex);
  return Array.from({ length: 2 ** state.members.length }, (_, bits) => {
    const status = state.members.map(({ isUp, raftIndex, isDeleted }, at): Reported => {
      const reported = { isHealthy: isUp && (bits & (1 << at)) !== 0, raftIndex, isDataAtRisk: isDeleted };
      if (at < VOTERS) return { ...reported, role: at === leader ? 'Leader' : 'Follower' };
      // Voters that came back empty don't list the learner. One that follows them may answer after the next write.
      const isHealthy = reported.isHealthy && raftIndex <= leaderIndex;
      return { ...reported, role: 'Learner', isHealthy, raftIndex: isHealthy ? leaderIndex + 1 : raftIndex };
    });
    return { label: `etcd-guard writes ${JSON.stringify(status)}, and goes down`, next: { ...state, status } };
  });
}
