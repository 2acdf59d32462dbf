import {
  findLastCopyRisk,
  hasTooFewVoters,
  isConfirmedLeader,
  losesVolume,
  mayVoteWithoutAddress,
  type RuleContext,
} from '../rule-context.ts';
import { buildStallCheck, findReasonToStay, isSilentOnLostNode } from '../lost-node.ts';
import { isGarbageCollectionAllowed } from '../operator.ts';
import type { DownCause } from '../situation.ts';
import { formatClusterName, getTargetName } from '../messages/format.ts';
import { evaluateAfterQuery, allow, type Rule, type RuleMessages } from './rule.ts';

/** Allows the deletion of a pod whose member is already down, if no data is lost for good. */
export const rule: Rule = {
  id: 'known-down',
  reason: 'KnownDown',
  description:
    'its container is down on a Ready node, or its node is out of service, and its member is unreachable; its data outlives it (in an unknown place: all its writable mounts do), or a quorum of healthy voters is left; without an address, no member names a leader, or another is confirmed',
  // If the pod's claim is deleted too, data may be lost, because the other members may lag behind this member. That
  // case is left to later rules, which require a proof.
  applies: (context) =>
    isKnownDown(context) &&
    !losesVolume(context) &&
    !mayBeNeeded(context) &&
    evaluateAfterQuery(context, isSilentAndDataIsSafe),
  outcome: () => allow('KnownDown', { reserve: 'ifPossible' }),
};

/** True if the member may be running, and the others don't show that etcd has a quorum and a leader without it. */
function mayBeNeeded(context: RuleContext): boolean {
  return mayVoteWithoutAddress(context) && (context.view?.leader.kind !== 'confirmed' || isConfirmedLeader(context));
}

/**
 * Allows the deletion of a pod that has no data, because nothing has ever run in it. The pod may start before it is
 * deleted, so the reservation has to keep other reviews from counting on it.
 */
export const neverStartedRule: Rule = {
  id: 'never-started',
  reason: 'KnownDown',
  description:
    'nothing has ever run in it, its Node is Ready, its data would be on an emptyDir or in its container, its volume has no record, and its member is unreachable; without an address, no member names a leader',
  applies: (context) => hasNoData(context) && evaluateAfterQuery(context, ({ answer }) => answer.kind === 'silent'),
  outcome: () => allow('KnownDown', { reserve: 'ifPossible' }),
};

function hasNoData(context: RuleContext): boolean {
  const { target, pods } = context.situation;
  return [
    // This cause implies a Ready node, without which the pod's status may be stale.
    target.downCause === 'ContainersEnded' && isKnownDown(context),
    target.hasNothingEverRun === true && !mayVoteWithoutAddress(context),
    target.data.kind === 'lost' && target.usesOnlyEmptyDirs === true && !losesVolume(context),
    // A record shows that etcd has answered from this pod, even if the kubelet has forgotten that.
    pods.find(({ name }) => name === target.name)?.dataRecord === undefined,
  ].every(Boolean);
}

/** Allows the garbage collector to delete the stopped pods of an etcd cluster that its operator has paused. */
export const garbageCollectionRule: Rule = {
  id: 'collected-after-pause',
  reason: 'KnownDown',
  description:
    'it is down, the garbage collector deletes it after the custom resource that controls it, no pod of its etcd cluster answers or is Ready, and `shutdown: Allow`',
  applies: (context) =>
    isKnownDown(context) &&
    context.situation.target.customOwner !== undefined &&
    isGarbageCollectionAllowed(context.situation) &&
    evaluateAfterQuery(context, isEtcdStopped),
  outcome: () => allow('KnownDown', { reserve: 'ifPossible' }),
};

/**
 * Allows the deletion of a pod on a lost node while etcd is down. Kubernetes then starts the member elsewhere, but its
 * taint controller gives up after a denial. At worst the member ran on behind a partition, and restarts with its data.
 */
export const lostNodeRule: Rule = {
  id: 'lost-node',
  reason: 'KnownDown',
  description:
    'its Node is not Ready, and its member is unreachable; no member names a leader, and its data outlives it, other than on a hostPath (in an unknown place: all its writable mounts are PVCs that do)',
  applies: (context) => {
    if (context.situation.target.onLostNode !== true) return false;
    const stallCheck = isSilentOnLostNode(context) ? buildStallCheck(context) : null;
    return stallCheck ?? evaluateAfterQuery(context, mayLeaveLostNode);
  },
  outcome: () => allow('KnownDown', { reserve: 'ifPossible' }),
};

function mayLeaveLostNode(context: RuleContext): boolean {
  return isSilentOnLostNode(context) && findReasonToStay(context) === null;
}

/** True if no member answers and no pod is Ready. A Ready pod might serve clients even if etcd-guard can't reach it. */
function isEtcdStopped({ situation: { answers, pods } }: RuleContext): boolean {
  return (
    [...(answers?.values() ?? [])].every(({ kind }) => kind === 'silent') && pods.every(({ ready }) => ready !== true)
  );
}

/** True if the member is known to be down. A stand-in's container state says nothing about its member. */
function isKnownDown({ guard, situation: { target } }: RuleContext): boolean {
  return target.downCause === 'NodeOutOfService' || (target.downCause !== null && guard?.membersRunOnNodes !== true);
}

/**
 * True if the member is silent and its data either outlives the pod or can be restored by a quorum
 * of the other members.
 */
function isSilentAndDataIsSafe(context: RuleContext): boolean {
  if (context.answer?.kind !== 'silent') return false;
  const quorumRemains = context.view?.leader.kind === 'confirmed' && !hasTooFewVoters(context);
  const { data, keepsMounts } = context.situation.target;
  // A container that is down has its data on its mounts, or has lost it already.
  const outlivesPod = data.kind === 'retained' || (data.kind === 'unknown' && keepsMounts === true);
  return outlivesPod || (quorumRemains && findLastCopyRisk(context) === null);
}

const DOWN_CAUSE_TEXTS: Readonly<Record<DownCause, string>> = {
  ContainersEnded: 'its container does not run etcd, its node is Ready',
  NodeOutOfService: 'its node is out of service',
};

export const messages: RuleMessages = {
  message: (context) => {
    const { downCause } = context.situation.target;
    if (downCause === null && mayLeaveLostNode(context)) {
      return `${getTargetName(context)} of ${formatClusterName(context)} may start on another node: its own is not Ready, its member does not answer, and no member is known to lead.`;
    }
    if (hasNoData(context))
      return `${getTargetName(context)} of ${formatClusterName(context)} has no data to lose: nothing has ever run in it.`;
    const cause = downCause === null ? '' : `${DOWN_CAUSE_TEXTS[downCause]}, `;
    return `${getTargetName(context)} of ${formatClusterName(context)} is down already (${cause}its member does not answer).`;
  },
};
