import {
  MIN_FAULT_TOLERANT_SIZE,
  findRemainingVoters,
  getMemberName,
  getQuorumSize,
  listAlarms,
  type ClusterView,
  type MemberView,
} from '../decision/cluster-view.ts';
import { formatNames } from '../decision/messages/format.ts';
import { formatGuardCommand } from '../decision/messages/guard-command.ts';
import { toSentence } from '../text/sentence.ts';
import { describeCrowdedNode, describeEphemeralData, type Placement } from './placement.ts';
import { summarizeHealthProblem } from '../decision/messages/causes.ts';
import type { PodFacts } from '../decision/situation.ts';
import { buildAddMembersAdvice } from '../decision/messages/advice.ts';
import { listPodsWithoutMember } from '../decision/messages/pod-without-member.ts';

/**
 * A reason why a cluster would not survive the loss of a member or a node, even if all voters are healthy.
 */
interface Weakness {
  readonly reason:
    | 'ClaimTerminating'
    | 'ClaimNotRead'
    | 'TooFewVoters'
    | 'VotersLost'
    | 'LearnerNotInSync'
    | 'DataNotPersistent'
    | 'QuorumOnOneNode';
  /** The explanation, without a trailing full stop. */
  readonly sentence: string;
  /** The advice to add voters, which continues the sentence. */
  readonly addAdvice?: string;
}

/**
 * Lists the cluster's weaknesses, most severe first. Returns none without an agreed member list. `placement` is
 * absent for guards from files and for stand-in pods.
 */
export function findWeaknesses(
  view: ClusterView,
  pods: readonly Pick<PodFacts, 'name' | 'isClaimUnread' | 'setup'>[],
  placement: Placement = { pods: [], nodes: [], isDataKept: false },
): readonly Weakness[] {
  if (view.memberListState !== 'agreed') return [];
  const learners = view.members.filter(({ learner, health }) => learner && health !== 'Healthy');
  const ofMembers = [...checkTooFewVoters(view, pods), ...checkVotersLost(view), ...learners.map(toLearnerWeakness)];
  const ofPlacement = checkPlacement(view, placement);
  return [
    ...checkDataAtRisk(view, pods),
    // To lose data that no other member can replace is worse than to stop.
    ...(view.voters === 1 || view.expectedVoters < MIN_FAULT_TOLERANT_SIZE
      ? [...ofPlacement, ...ofMembers]
      : [...ofMembers, ...ofPlacement]),
  ];
}

/** Returns the message of the condition Resilient as a sentence, if the condition is False. */
export function describeWeaknesses({
  conditions = [],
}: {
  readonly conditions?: readonly Readonly<Record<'type' | 'status' | 'message', string>>[] | undefined;
}): readonly string[] {
  return conditions.flatMap(({ type, status, message }) =>
    type === 'Resilient' && status === 'False' ? toSentence(message) : [],
  );
}

function checkPlacement({ members, voters }: ClusterView, placement: Placement): readonly Weakness[] {
  const voterPods = new Set(members.flatMap(({ learner, pods }) => (learner ? [] : pods.slice(0, 1))));
  const pods = placement.pods.filter(({ pod }) => voterPods.has(pod.name));
  const candidates = [
    {
      reason: 'DataNotPersistent',
      sentence: describeEphemeralData({ ...placement, pods }, voters),
    },
    { reason: 'QuorumOnOneNode', sentence: describeCrowdedNode({ ...placement, pods }, voters) },
  ] as const;
  return candidates.flatMap(({ reason, sentence }) => (sentence === null ? [] : { reason, sentence }));
}

function checkDataAtRisk(
  view: ClusterView,
  pods: readonly Pick<PodFacts, 'name' | 'isClaimUnread'>[],
): readonly Weakness[] {
  const { losingData } = findRemainingVoters(view);
  const keepingCount = view.voters - losingData.length;
  if (losingData.length === 0 || keepingCount > getQuorumSize(view.expectedVoters)) return [];
  const unreadPods = new Set(pods.filter(({ isClaimUnread }) => isClaimUnread).map(({ name }) => name));
  const known = losingData.filter((member) => !member.pods.some((pod) => unreadPods.has(pod)));
  if (known.length === 0) {
    const sentence = `no voter can be deleted while the PVCs of ${formatNames(losingData.map(getMemberName))} can't be read`;
    return [{ reason: 'ClaimNotRead', sentence }];
  }
  const sentence = `etcd can spare no voter while the data of ${formatNames(known.map(getMemberName))} is about to be deleted: ${formatGuardCommand('explain ClaimTerminating')}`;
  return [{ reason: 'ClaimTerminating', sentence }];
}

function checkTooFewVoters(view: ClusterView, pods: readonly Pick<PodFacts, 'name' | 'setup'>[]): readonly Weakness[] {
  const { voters } = view;
  if (voters >= MIN_FAULT_TOLERANT_SIZE) return [];
  const subject = voters === 1 ? 'its only voter' : 'either of its two voters';
  // If the cluster has shrunk, these are the pods of the removed members.
  const podsWithoutMember = listPodsWithoutMember(pods, view).map(({ name }) => name);
  const verb = podsWithoutMember.length === 1 ? 'runs' : 'run';
  const suffix = podsWithoutMember.length === 0 ? '' : ` (${formatNames(podsWithoutMember)} ${verb} no member)`;
  const [advice] = buildAddMembersAdvice(`add members until there are ${MIN_FAULT_TOLERANT_SIZE}`, pods);
  return [{ reason: 'TooFewVoters', sentence: `etcd stops with the loss of ${subject}`, addAdvice: advice + suffix }];
}

function checkVotersLost({ voters, expectedVoters }: ClusterView): readonly Weakness[] {
  if (voters >= expectedVoters) return [];
  const sentence = `etcd has ${voters} of ${expectedVoters} expected voters`;
  return [{ reason: 'VotersLost', sentence, addAdvice: 'add the missing ones' }];
}

function toLearnerWeakness(learner: MemberView): Weakness {
  const { name } = learner;
  const state = name === '' ? 'has never started' : 'has not caught up with the leader';
  const sentence = `learner ${getMemberName(learner)} ${state}: ${summarizeHealthProblem(learner)}`;
  return { reason: 'LearnerNotInSync', sentence };
}

/**
 * The overall health of a cluster when it was last observed. `fine` means that a leader is
 * confirmed, all voters are healthy, the cluster would survive the loss of one voter, and no alarm is active.
 * `unknown` means that the cluster has not been observed yet, and `trouble` is any other state.
 */
export type OverallHealth = 'trouble' | 'unknown' | 'fine';

/** Returns the cluster's overall health. `view` is null if etcd could not be asked. */
export function getOverallHealth(view: ClusterView | null): OverallHealth {
  if (view === null || view.leader.kind !== 'confirmed') return 'trouble';
  const isHealthy = view.healthyVoters === view.voters && findWeaknesses(view, []).length === 0;
  return isHealthy && listAlarms(view).length === 0 ? 'fine' : 'trouble';
}
