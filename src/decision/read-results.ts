import type { ClusterView, MemberView, ViewForRules } from './cluster-view.ts';
import { findLeaderIndexAfterRead } from './last-copy.ts';
import type { Evidence, PodForRules } from './situation.ts';
import { NO_ANSWER, type HealthProblem } from './cause.ts';

// A member answers Status from memory, so one with a stalled disk looks healthy. Every allow waits for a proof. This
// file makes what is shown and offered without an allow agree with that proof.

/** Returns the voters that look healthy in their answers to Status. */
export function listHealthyVoters({ members }: ViewForRules): readonly MemberView[] {
  return members.filter(({ learner, health }) => !learner && health === 'Healthy');
}

/** True if only a read shows whether the member works: its pod is not Ready, or it has entries left to apply. */
export function isInDoubt(member: MemberView, pods: readonly PodForRules[]): boolean {
  return member.lag !== 0n || pods.some(({ name, unready }) => unready && member.pods.includes(name));
}

/**
 * Returns the view for display: a member is Unhealthy if it has failed its read, or was ahead of the leader. No verdict
 * is based on this view.
 */
export function withReadResults(view: ClusterView, evidence: Pick<Evidence, 'answers' | 'proof'>): ClusterView {
  if (evidence.proof === null) return view;
  const members = view.members.map((member): MemberView => {
    const problem = member.health === 'Healthy' ? findProblem(member, view, evidence) : null;
    return problem === null ? member : { ...member, health: 'Unhealthy', problem };
  });
  return { ...view, members, healthyVoters: listHealthyVoters({ ...view, members }).length };
}

function findProblem(
  { pods }: MemberView,
  view: ClusterView,
  { answers, proof }: Pick<Evidence, 'answers' | 'proof'>,
): HealthProblem | null {
  const leaderIndex = findLeaderIndexAfterRead(view, proof);
  const isAhead = pods.some((pod) => {
    const answer = answers?.get(pod);
    return answer?.kind === 'status' && leaderIndex !== null && answer.raftIndex > leaderIndex;
  });
  if (isAhead) return { kind: 'AheadOfLeader' };
  const failedRead = pods.map((pod) => proof?.get(pod)).find((read) => read?.served === false);
  return failedRead === undefined ? null : { kind: 'NoReads', cause: failedRead.cause ?? NO_ANSWER };
}
