import { memberName, type ClusterView, type MemberView } from '../decision/cluster-view.ts';
import { names } from '../decision/words/wording.ts';

/**
 * A reason why a cluster would not survive the loss of a member, even if all voters are healthy.
 */
interface Weakness {
  readonly reason: 'TooFewVoters' | 'VotersLost' | 'LearnerNotInSync';
  /** The explanation, without a trailing full stop. */
  readonly sentence: string;
}

/** With fewer voters, the loss of a single one stops etcd. */
const ENOUGH_VOTERS = 3;

/**
 * Lists the cluster's weaknesses, most severe first. Returns none without an agreed member list.
 */
export function weaknessesOf(view: ClusterView, pods: readonly string[]): readonly Weakness[] {
  if (view.list !== 'agreed') return [];
  const learners = view.members.filter(({ learner, health }) => learner && health !== 'Healthy');
  return [...tooFewVoters(view, pods), ...votersLost(view), ...learners.map(notInSync)];
}

function tooFewVoters(view: ClusterView, pods: readonly string[]): readonly Weakness[] {
  const { voters } = view;
  if (voters >= ENOUGH_VOTERS) return [];
  const whose = voters === 1 ? 'its only voter' : 'either of its two voters';
  // If the cluster has shrunk, these are the pods of the removed members.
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
 * The overall health of a cluster when it was last observed. `fine` means that a leader is
 * confirmed, all voters are healthy and one could be lost. `unknown` means not observed yet.
 */
export type Standing = 'trouble' | 'unknown' | 'fine';

/** Returns the overall health for a view, which is null if etcd could not be asked. */
export function standingOf(view: ClusterView | null): Standing {
  if (view === null || view.leader.kind !== 'confirmed') return 'trouble';
  const isWell = view.healthyVoters === view.voters && weaknessesOf(view, []).length === 0;
  return isWell ? 'fine' : 'trouble';
}
