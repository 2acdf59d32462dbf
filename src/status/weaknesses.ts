import { memberName, type ClusterView, type MemberView } from '../decision/cluster-view.ts';
import { names } from '../decision/words/wording.ts';

/** What keeps a cluster from outlasting the loss of a member, even while all its voters are healthy. */
interface Weakness {
  readonly reason: 'TooFewVoters' | 'VotersLost' | 'LearnerNotInSync';
  /** Without a full stop. */
  readonly sentence: string;
}

/** Etcd needs that many, or it stops with the first voter that is lost. */
const ENOUGH_VOTERS = 3;

/** The gravest first; none while no member list is agreed on. */
export function weaknessesOf(view: ClusterView, pods: readonly string[]): readonly Weakness[] {
  if (view.list !== 'agreed') return [];
  const learners = view.members.filter(({ learner, health }) => learner && health !== 'Healthy');
  return [...tooFewVoters(view, pods), ...votersLost(view), ...learners.map(notInSync)];
}

function tooFewVoters(view: ClusterView, pods: readonly string[]): readonly Weakness[] {
  const { voters } = view;
  if (voters >= ENOUGH_VOTERS) return [];
  const whose = voters === 1 ? 'its only voter' : 'either of its two voters';
  // Where a cluster has shrunk, these are what it shrank by.
  const others = pods.filter((pod) => view.readingsOf(pod).every((id) => id === null));
  const verb = others.length === 1 ? 'runs' : 'run';
  const idle = others.length === 0 ? '' : ` (${names(others)} ${verb} no member)`;
  const sentence = `etcd stops with the loss of ${whose}: add members until there are ${ENOUGH_VOTERS}${idle}`;
  return [{ reason: 'TooFewVoters', sentence }];
}

function votersLost({ voters, expectedVoters }: ClusterView): readonly Weakness[] {
  if (voters >= expectedVoters) return [];
  const sentence = `etcd has ${voters} of ${expectedVoters} expected voters: add the missing ones`;
  return [{ reason: 'VotersLost', sentence }];
}

function notInSync(learner: MemberView): Weakness {
  const { name, why } = learner;
  const state = name === '' ? 'has never started' : 'has not caught up with the leader';
  const sentence = `learner ${memberName(learner)} ${state}: ${why || 'no answer'}`;
  return { reason: 'LearnerNotInSync', sentence };
}

/**
 * How a cluster stands. fine: a leader is confirmed, every voter healthy, and one of them could be lost, when last
 * seen; unknown: not seen yet.
 */
export type Standing = 'trouble' | 'unknown' | 'fine';

/** Tells how a cluster stands by what etcd says; null: it could not be asked. */
export function standingOf(view: ClusterView | null): Standing {
  if (view === null || view.leader.kind !== 'confirmed') return 'trouble';
  const isWell = view.healthyVoters === view.voters && weaknessesOf(view, []).length === 0;
  return isWell ? 'fine' : 'trouble';
}
