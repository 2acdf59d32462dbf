import { takesDataFromLostNode, type RuleContext } from './rule-context.ts';
import type { PodFacts, PodForRules, Situation } from './situation.ts';
import type { ProofStep } from './verdict.ts';

/** Why the pod of a silent member has to stay, although its node is lost. */
export type ReasonToStay =
  /** The member runs on the node itself, and the machine may be deleted once its stand-in is gone. */
  | { readonly kind: 'StandIn' }
  | { readonly kind: 'DataGoesWithPod' }
  /** The next pod would start empty on another node. */
  | { readonly kind: 'DataOnHostPath' }
  /** The member may still run behind a partition, and be part of the quorum that has this leader. */
  | { readonly kind: 'LeaderNamed'; readonly pod: string };

/** True if the target's member is silent, and its Node is not Ready. */
export function isSilentOnLostNode({ situation, answer }: RuleContext): boolean {
  return situation.target.onLostNode === true && answer?.kind === 'silent';
}

/**
 * Lets members count although their claims have a deleted owner, if those are protected and the target leaves a lost
 * node with its data. A denial would only keep etcd one member short.
 */
export function withProtectedClaimsKept(situation: Situation): Situation {
  return takesDataFromLostNode(situation) ? { ...situation, pods: situation.pods.map(withoutAvertedRisk) } : situation;
}

function withoutAvertedRisk(pod: PodFacts): PodFacts {
  const { dataAtRisk: _averted, ...rest } = pod;
  return pod.isKeptFromCollector === true ? rest : pod;
}

/** Returns why a silent pod on a lost node has to stay, or null if a denial would keep nothing. */
export function findReasonToStay(context: RuleContext): ReasonToStay | null {
  const follower = listPodsNamingLeader(context).find((pod) => !isStalled(pod, context));
  return findTieToNode(context) ?? (follower === undefined ? null : { kind: 'LeaderNamed', pod: follower.name });
}

/** True if the target is silent on a lost node, and its next pod would have its data on any other node. */
export function canMoveFromLostNode(context: RuleContext): boolean {
  return isSilentOnLostNode(context) && findTieToNode(context) === null;
}

/** Returns why the data of a silent target can't follow its pod from a lost node, or null if it can. */
function findTieToNode({ guard, situation }: RuleContext): ReasonToStay | null {
  if (guard?.membersRunOnNodes === true) return { kind: 'StandIn' };
  if (takesDataFromLostNode(situation)) return null;
  return { kind: situation.target.data.kind === 'retained' ? 'DataOnHostPath' : 'DataGoesWithPod' };
}

/** A member whose disk stalls goes on naming its last leader. Returns the step that has those who name one serve a read. */
export function buildStallCheck(context: RuleContext): ProofStep | null {
  const { proof, obstacle } = context.situation;
  if (proof !== null || obstacle !== null || findReasonToStay(context)?.kind !== 'LeaderNamed') return null;
  const pods = listPodsNamingLeader(context).map(({ name }) => name);
  return context.view?.leader.kind === 'confirmed' ? null : { kind: 'prove', pods };
}

function listPodsNamingLeader({ situation: { pods, answers } }: RuleContext): readonly PodForRules[] {
  return pods.filter(({ name }) => {
    const answer = answers?.get(name);
    return answer?.kind === 'status' && answer.leader !== null;
  });
}

function isStalled({ name }: PodForRules, { view, situation }: RuleContext): boolean {
  return view?.leader.kind !== 'confirmed' && situation.proof?.get(name)?.served === false;
}
