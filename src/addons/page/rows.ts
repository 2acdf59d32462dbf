import { leads, type MemberView } from '../../decision/cluster-view.ts';
import { answerWords, type Observation, type PodVerdict } from '../../status/observation.ts';
import { byName } from '../../text/by-name.ts';

/** A table row for a pod, or for a member that has no known pod. */
export interface PodRow extends Pick<MemberView, 'health' | 'why' | 'lag'> {
  /** The pod's name, or else the member's. */
  readonly name: string;
  /** False for a member that has no known pod. */
  readonly isPod: boolean;
  /** Null if the pod is not a known member. */
  readonly role: 'Leader' | 'Follower' | 'Learner' | null;
  /** Null if there is no pod to delete. */
  readonly verdict: PodVerdict | null;
}

/** Builds the rows: the leader, then followers, learners, and pods that are not known members. */
export function rowsOf({ view, pods, answers }: Observation): readonly PodRow[] {
  const verdicts = new Map(pods.map((pod) => [pod.pod, pod]));
  const members = (view?.members ?? []).flatMap((member): readonly PodRow[] => {
    const { id, learner, health, why, lag } = member;
    const follows = learner ? 'Learner' : 'Follower';
    const row = { role: leads(view, id) ? 'Leader' : follows, health, why, lag } as const;
    if (member.pods.length === 0) {
      return [{ ...row, name: member.name || `member ${id}`, isPod: false, verdict: null }];
    }
    return member.pods.map((name) => {
      return { ...row, name, isPod: true, verdict: verdicts.get(name) ?? null };
    });
  });
  const shown = new Set(members.map(({ name }) => name));
  const others = pods.filter(({ pod }) => !shown.has(pod));
  return [
    ...members,
    ...others.map((verdict) => {
      const answer = answers.get(verdict.pod);
      const isOther = answer?.kind === 'status' && answer.leader !== null;
      const why = isOther ? 'no known member' : answerWords(answer);
      return { ...NO_MEMBER, why, verdict, name: verdict.pod };
    }),
  ].sort((a, b) => rank(a) - rank(b) || byName(a.name, b.name));
}

const NO_MEMBER = { isPod: true, role: null, health: 'Unknown', lag: null } as const;

function rank({ role }: PodRow): number {
  return role === null ? 3 : { Leader: 0, Follower: 1, Learner: 2 }[role];
}
