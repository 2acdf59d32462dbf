import type { Model, Step } from './explore.ts';

/**
 * Three voters whose PVCs are deleted while etcd-guard is down, so that the admission policy decides by the last status.
 * etcd goes on accepting writes, and its members fail and recover. Before that status, members may come back empty, and
 * the webhook may allow the deletion of a PVC, on which its member then recovers.
 */

/** Parts of the policy's rule that can be left out, to see what each is there for. */
export interface Parts {
  readonly keepsHealthyVoters: boolean;
  readonly needsHealthyQuorum: boolean;
  readonly comparesRaftIndex: boolean;
  readonly discountsDataAtRisk: boolean;
}

export const FULL_DESIGN: Parts = {
  keepsHealthyVoters: true,
  needsHealthyQuorum: true,
  comparesRaftIndex: true,
  discountsDataAtRisk: true,
};

/** What the status says about a voter and its PVC. */
export interface Reported {
  readonly isHealthy: boolean;
  readonly raftIndex: number;
  readonly isDataAtRisk?: boolean;
}

/** The rule of "PVCs that the policy decides" in docs/dev/decision.md, for listed voters of one cluster. */
export function isSpare(own: Reported, others: readonly Reported[], parts = FULL_DESIGN): boolean {
  const remaining = [own, ...others].filter(
    ({ isHealthy, isDataAtRisk = false }) => isHealthy && !(parts.discountsDataAtRisk && isDataAtRisk),
  );
  if (parts.keepsHealthyVoters && own.isHealthy) return false;
  if (parts.needsHealthyQuorum && remaining.length <= (others.length + 1) / 2) return false;
  return remaining.some(({ raftIndex }) => !parts.comparesRaftIndex || raftIndex >= own.raftIndex);
}

interface Voter {
  readonly isUp: boolean;
  readonly raftIndex: number;
  /** Its PVC is Terminating. The member may still run. */
  readonly isDeleted: boolean;
}

interface State {
  readonly voters: readonly Voter[];
  readonly acknowledged: number;
  /** Writes to an empty cluster could overtake the old raft index, which etcd-guard can't notice. So none is made. */
  readonly wasWiped: boolean;
  /** The last status. Null while etcd-guard is up. */
  readonly status: readonly Reported[] | null;
}

const MAX_WRITES = 2;
const NEW_VOTER: Voter = { isUp: true, raftIndex: 0, isDeleted: false };

export function spareClaims(parts: Parts): Model<State> {
  return {
    start: { voters: [NEW_VOTER, NEW_VOTER, NEW_VOTER], acknowledged: 0, wasWiped: false, status: null },
    listSteps: (state) => [
      ...state.voters.flatMap((voter, at) => listVoterSteps(state, voter, at, parts)),
      ...listWrites(state),
      ...listOutages(state),
    ],
    key: (state) => JSON.stringify(state),
    findViolation: ({ voters, acknowledged }) =>
      voters.some(({ isDeleted, raftIndex }) => !isDeleted && raftIndex >= acknowledged)
        ? null
        : 'an acknowledged write is on no PVC that is kept',
  };
}

function listVoterSteps(state: State, voter: Voter, at: number, parts: Parts): readonly Step<State>[] {
  const { voters, status, acknowledged } = state;
  const change = (changes: Partial<Voter>): State => ({ ...state, voters: voters.with(at, { ...voter, ...changes }) });
  const steps = [{ label: `${at} ${voter.isUp ? 'fails' : 'recovers'}`, next: change({ isUp: !voter.isUp }) }];
  if (status?.some((own, index) => index === at && isSpare(own, status.toSpliced(at, 1), parts)))
    steps.push({ label: `the PVC of ${at} is deleted`, next: change({ isDeleted: true }) });
  if (status !== null) return steps;
  const othersKept = voters.toSpliced(at, 1).filter(({ isDeleted }) => !isDeleted);
  if (!othersKept.some(({ raftIndex }) => raftIndex >= acknowledged)) return steps;
  if (!voter.isUp && othersKept.filter(({ isUp }) => isUp).length === 2)
    steps.push({ label: `the webhook allows deleting the PVC of ${at}`, next: change({ isDeleted: true }) });
  return [...steps, { label: `${at} comes back empty`, next: { ...change({ raftIndex: 0 }), wasWiped: true } }];
}

function hasQuorum({ voters }: State): boolean {
  return voters.filter(({ isUp }) => isUp).length >= 2;
}

function listWrites(state: State): readonly Step<State>[] {
  if (!hasQuorum(state) || state.wasWiped || state.acknowledged === MAX_WRITES) return [];
  const acknowledged = state.acknowledged + 1;
  const voters = state.voters.map((voter) => (voter.isUp ? { ...voter, raftIndex: acknowledged } : voter));
  return [{ label: 'a write is acknowledged', next: { ...state, voters, acknowledged } }];
}

/** A member that is up may be reported as unhealthy, as while its pod is terminating or reserved. */
function listOutages(state: State): readonly Step<State>[] {
  // Without a quorum the status names no leader, and the policy keeps every PVC.
  if (state.status !== null || !hasQuorum(state)) return [];
  return Array.from({ length: 2 ** state.voters.length }, (_, bits) => {
    const status = state.voters.map(({ isUp, raftIndex, isDeleted }, at) => ({
      isHealthy: isUp && (bits & (1 << at)) !== 0,
      raftIndex,
      isDataAtRisk: isDeleted,
    }));
    return { label: `etcd-guard writes ${JSON.stringify(status)}, and goes down`, next: { ...state, status } };
  });
}
