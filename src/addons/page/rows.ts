import { isLeader, type MemberView } from '../../decision/cluster-view.ts';
import { describeAnswer, type Observation, type PodVerdict } from '../../status/observation.ts';
import { compareNames } from '../../text/compare-names.ts';
import { describeCause } from '../../decision/messages/causes.ts';

/** A table row for a pod, or for a member that has no known pod. */
export interface PodRow extends Pick<MemberView, 'health' | 'isOnlyLagging' | 'lag'> {
  /** Why the member is not healthy, in words; null if it is. */
  readonly unhealthyReason: string | null;
  /** The pod's name, or else the member's. */
  readonly name: string;
  /** False for a member that has no known pod. */
  readonly isPod: boolean;
  /** The member's role in etcd; null if the pod is not a known member. */
  readonly role: 'Leader' | 'Follower' | 'Learner' | null;
  /** The verdict that deleting the pod would get now; null if there is no pod to delete. */
  readonly verdict: PodVerdict | null;
}

/** Builds the rows: the leader, then followers, learners, and pods that are not known members. */
export function buildRows({ view, pods, answers }: Observation): readonly PodRow[] {
  const verdicts = new Map(pods.map((pod) => [pod.pod, pod]));
  const members = (view?.members ?? []).flatMap((member): readonly PodRow[] => {
    const { id, learner, health, problem, isOnlyLagging, lag } = member;
    const nonLeaderRole = learner ? 'Learner' : 'Follower';
    const row = {
      role: isLeader(view, id) ? 'Leader' : nonLeaderRole,
      health,
      unhealthyReason: problem && describeCause(problem),
      isOnlyLagging,
      lag,
    } as const;
    if (member.pods.length === 0) {
      return [{ ...row, name: member.name || `member ${id}`, isPod: false, verdict: null }];
    }
    return member.pods.map((name) => {
      return { ...row, name, isPod: true, verdict: verdicts.get(name) ?? null };
    });
  });
  const memberPodNames = new Set(members.map(({ name }) => name));
  const otherPods = pods.filter(({ pod }) => !memberPodNames.has(pod));
  return [
    ...members,
    ...otherPods.map((verdict) => {
      const answer = answers.get(verdict.pod);
      const reportsLeader = answer?.kind === 'status' && answer.leader !== null;
      const unhealthyReason = reportsLeader ? 'no known member' : describeAnswer(answer);
      return { ...NON_MEMBER_POD_FIELDS, unhealthyReason, verdict, name: verdict.pod };
    }),
  ].sort((a, b) => getSortRank(a) - getSortRank(b) || compareNames(a.name, b.name));
}

const NON_MEMBER_POD_FIELDS = {
  isPod: true,
  role: null,
  health: 'Unknown',
  isOnlyLagging: false,
  lag: null,
} as const;

function getSortRank({ role }: PodRow): number {
  return role === null ? 3 : { Leader: 0, Follower: 1, Learner: 2 }[role];
}
