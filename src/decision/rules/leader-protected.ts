import type { Advice } from '../../text/denial.ts';
import {
  acceptsDowntime,
  isAskedByMetrics,
  isConfirmedLeader,
  mustAwaitExpiry,
  hasTooFewVoters,
  type MessageContext,
  type RuleContext,
} from '../rule-context.ts';
import { isEligibleForHandOff } from '../callers.ts';
import { CORRUPT_ALARM_WITHOUT_MEMBER } from '../last-copy.ts';
import { isAllowedAsOperator } from '../operator.ts';
import {
  dependsOnLaggingVoters,
  findProofFailure,
  buildProofStep,
  canRequestProof,
  listProvenVoters,
  type ProofFailure,
} from '../proof.ts';
import type { Reason } from '../situation.ts';
import { chooseSuccessor } from '../successor.ts';
import type { HandOffStep, ProofStep } from '../verdict.ts';
import {
  buildFailedProofAdvice,
  describeDataAtRisk,
  formatPodDenial,
  describeVoterShortage,
  describeRemainingAndRequiredVoters,
  type PodDenial,
} from '../messages/advice.ts';
import { findAlarmAdvice } from '../messages/by-metrics.ts';
import { describeDataInPod } from '../messages/data-in-pod.ts';
import { formatGuardCommand } from '../messages/guard-command.ts';
import {
  describeRequest,
  describeRestriction,
  formatReservationAge,
  formatReservationExpiry,
  formatRetrySuffix,
  describeUnhealthyTarget,
  formatClusterName,
  formatNames,
  getTargetName,
} from '../messages/format.ts';
import { allow, deny, type RuleResult, type Rule, type RuleMessages } from './rule.ts';
import { buildPeerNetworkAdvice } from '../messages/peer-network.ts';
import { describeProofFailure } from '../messages/causes.ts';
import { buildObstacleAdvice, describeObstacle } from '../messages/obstacle.ts';
import { describeStuckTarget } from '../messages/stuck-leader.ts';
import { buildSettingsAdvice } from '../messages/unhealthy-member.ts';

// The rules and messages for the reason LeaderProtected: the target pod runs the leader, or a member that may be the
// leader or is about to become the leader.

export const leader: Rule = {
  id: 'leader',
  reason: 'LeaderProtected',
  description: 'its member is the confirmed leader, even if it is unreachable or reserved',
  applies: isConfirmedLeader,
  outcome: handOffOrDeny,
};

export const handOffTarget: Rule = {
  id: 'hand-off-candidate',
  reason: 'LeaderProtected',
  description: 'leadership is being transferred to it',
  applies: isHandOffTarget,
  outcome: () => deny('LeaderProtected'),
};

export const namesItselfLeader: Rule = {
  id: 'names-itself-leader',
  reason: 'LeaderProtected',
  description: 'its member names itself leader, and no quorum check confirms another leader',
  applies: (context) => {
    if (context.member?.namesItselfLeader !== true) return false;
    // The member may have just won an election. Protect it unless a proof shows that another member leads.
    if (canRequestProof(context)) return buildProofStep(context);
    return hasTooFewVoters(context) || findProofFailure(context) !== null;
  },
  outcome: () => deny('LeaderProtected'),
};

function isHandOffTarget({ situation, memberId }: RuleContext): boolean {
  return situation.reservations.some(({ handOffTo }) => handOffTo !== null && handOffTo === memberId);
}

/**
 * The leader drops writes while it hands over, also if that fails. So a hand-off begins only after the proof that the
 * deletion will need, and goes to a member that has passed it.
 */
function handOffOrDeny(context: RuleContext): RuleResult | HandOffStep | ProofStep {
  const { request, target, proof } = context.situation;
  if (!canAttemptHandOff(context)) return denyWithCheckedAdvice(context);
  if (dependsOnLaggingVoters(context)) return buildProofStep(context);
  if (!wouldBeAllowedAsFollower(context)) return deny('LeaderProtected');
  if (proof === null) return buildProofStep(context);
  const successor = chooseSuccessor(listProvenVoters(context), context.situation.pods);
  if (findProofFailure(context) !== null || successor === null || context.memberId === null)
    return deny('LeaderProtected');
  const reason = getAllowReasonAsFollower(context);
  // Without a login, leadership can't be moved. etcd moves it when it gets SIGTERM.
  if (isAskedByMetrics(context)) return allow(reason, { reserve: 'required' });
  if (request.dryRun) return { ...allow(reason, { reserve: 'required' }), successor: successor.pod };
  return {
    kind: 'handOff',
    reason,
    from: { pod: target.name, id: context.memberId },
    to: successor,
  };
}

/**
 * The denial offers to evict the leader or to delete a follower. Only reads show whether either can work: a leader whose
 * requests hang still answers Status, and the metrics show no alarm.
 */
function denyWithCheckedAdvice(context: RuleContext): RuleResult | ProofStep {
  if (context.answer?.kind !== 'status' || !canRequestProof(context)) return deny('LeaderProtected');
  return { kind: 'prove', pods: [...buildProofStep(context).pods, context.situation.target.name] };
}

/**
 * Checks the hand-off conditions that need no proof. If one fails, the request can be denied without waiting for a
 * proof. A review attempts at most one hand-off, so `handOff.kind` must still be `not-attempted`.
 */
function canAttemptHandOff(context: RuleContext): boolean {
  const { handOff, obstacle } = context.situation;
  if (handOff.kind !== 'not-attempted' || obstacle !== null || mustAwaitExpiry(context)) return false;
  return isCallerEligibleForHandOff(context) && canTransferLeadership(context);
}

function isCallerEligibleForHandOff({ guard, situation }: RuleContext): boolean {
  if (guard === null) return false;
  const { operation, user } = situation.request;
  // A request from the operator that manages this etcd will be allowed anyway, so leadership should move first.
  return isEligibleForHandOff(guard.policy, operation, user) || isAllowedAsOperator(situation);
}

/**
 * True if the leader answers, its pod matches exactly one member, and leadership is not being handed to that member.
 * False while there is a CORRUPT alarm that names no member.
 */
function canTransferLeadership(context: RuleContext): boolean {
  // If a CORRUPT alarm does not say which member is damaged, the successor might be that member.
  if (context.view?.hasCorruptAlarmWithoutMember === true) return false;
  return context.answer?.kind === 'status' && context.candidateIds.length === 1 && !isHandOffTarget(context);
}

/** True if the target is the leader, and only a failed proof could prevent its hand-off. */
export function wouldHandOff(context: RuleContext): boolean {
  if (isAskedByMetrics(context)) return false;
  return isConfirmedLeader(context) && canAttemptHandOff(context) && wouldBeAllowedAsFollower(context);
}

/** True if enough voters would remain after a hand-off, going by their answers to Status. */
function wouldBeAllowedAsFollower(context: RuleContext): boolean {
  if (context.remainingHealthyVoters.length === 0) return false;
  return !hasTooFewVoters(context) || acceptsDowntime(context);
}

/** Returns the reason the request would be allowed with if the leader were a follower. */
function getAllowReasonAsFollower(context: RuleContext): Reason {
  if (hasTooFewVoters(context)) return 'QuorumAtRisk';
  return context.member?.health === 'Healthy' ? 'Spared' : 'NothingToLose';
}

export const messages: RuleMessages = {
  message: (context) =>
    formatPodDenial(
      context,
      isConfirmedLeader(context) ? describeConfirmedLeader(context) : describeUnconfirmedLeader(context),
    ),
};

function describeUnconfirmedLeader(context: MessageContext): PodDenial {
  const why =
    context.member?.namesItselfLeader === true
      ? `${getTargetName(context)} claims to lead ${formatClusterName(context)}, and the other voters have not confirmed another leader.`
      : `Leadership of ${formatClusterName(context)} is being transferred to ${getTargetName(context)}.`;
  return { why: [why], next: [['retry in a few seconds']] };
}

function describeConfirmedLeader(context: MessageContext): PodDenial {
  const { handOff } = context.situation;
  const { subject } = describeRequest(context);
  const leaderClause = `${subject} ${context.candidateIds.length > 1 ? 'may lead' : 'leads'} ${formatClusterName(context)}`;
  const handOffFailure = handOff.kind === 'failed' ? `Moving leadership failed (${handOff.cause}).` : '';
  const isAllowedAsFollower = acceptsDowntime(context) && context.remainingHealthyVoters.length > 0;
  if (hasTooFewVoters(context) && !isAllowedAsFollower) {
    return describeDataInPod(context) ?? describeRequiredLeader(context, leaderClause, handOffFailure);
  }
  if (context.answer?.kind !== 'status') {
    // Only the leader itself can transfer leadership.
    return {
      why: [
        `${leaderClause}, say the others, but doesn't answer (${describeUnhealthyTarget(context)}).`,
        handOffFailure,
      ],
      next: [
        buildSettingsAdvice(getTargetName(context), context) ?? [
          'retry in a few seconds: if it is down, they elect another. If it remains the leader, check the network between it and etcd-guard',
        ],
      ],
    };
  }
  return describeAnsweringLeader(context, leaderClause, handOffFailure);
}

function describeRequiredLeader(context: MessageContext, leaderClause: string, handOffFailure: string): PodDenial {
  const { cause, ...advice } = describeVoterShortage(context);
  const consequence = `Without it, etcd ${describeRemainingAndRequiredVoters(context)}. ${describeDataAtRisk(context)}`;
  return {
    ...advice,
    why: [`${leaderClause} and ${describeRestriction(context)}: ${cause}.`, handOffFailure, consequence],
  };
}

function describeAnsweringLeader(context: MessageContext, leaderClause: string, handOffFailure: string): PodDenial {
  if (context.view?.hasCorruptAlarmWithoutMember === true && context.guard !== null) {
    const { cause, buildAdvice } = CORRUPT_ALARM_WITHOUT_MEMBER;
    return {
      why: [`${leaderClause}, and leadership is not transferred: ${cause}.`],
      next: buildAdvice(context.guard),
    };
  }
  const stuck = describeStuckTarget(context, `${leaderClause} and ${describeRestriction(context)}`, handOffFailure);
  return stuck ?? describeWorkingLeader(context, leaderClause, handOffFailure);
}

function describeWorkingLeader(context: MessageContext, leaderClause: string, handOffFailure: string): PodDenial {
  const failure = findProofFailure(context);
  if (context.situation.proof !== null && failure !== null) {
    return {
      why: [
        `${leaderClause} and ${describeRestriction(context)}.`,
        `The others have not shown that they work without it: ${describeProofFailure(failure)}.`,
        handOffFailure,
      ],
      ...adviseOnFailedProof(context, failure),
    };
  }
  const { handOff } = context.situation;
  if (handOff.kind === 'failed' && handOff.isUnsupported === true) {
    const why = [
      `${leaderClause}.`,
      handOffFailure,
      "etcd before 3.3 can't transfer leadership, and is not supported.",
    ];
    return { why, next: [], offersOverride: true };
  }
  const delay = handOff.kind === 'failed' ? null : describeDelay(context);
  if (delay !== null) return { why: [`${leaderClause}, and ${delay.cause}.`], next: [delay.advice] };
  return { why: [`${leaderClause}.`, handOffFailure], ...adviseOnHealthyLeader(context) };
}

function adviseOnFailedProof(context: MessageContext, failure: ProofFailure): Omit<PodDenial, 'why'> {
  if (failure.kind === 'NotConnected') return { next: [buildPeerNetworkAdvice(context)], offersOverride: true };
  return { next: buildFailedProofAdvice(context), offersOverride: findAlarmAdvice(context.situation) !== null };
}

/** Says what holds up a caller who could otherwise remove the leader. Returns null for any other caller. */
function describeDelay(context: MessageContext): { readonly cause: string; readonly advice: Advice } | null {
  if (!isCallerEligibleForHandOff(context)) return null;
  const { situation, targetReservation } = context;
  if (situation.obstacle !== null) {
    const cause = `etcd-guard could not finish its check: ${describeObstacle(context)}`;
    return { cause, advice: buildObstacleAdvice(situation.obstacle) };
  }
  if (targetReservation === null || !mustAwaitExpiry(context)) return null;
  return {
    cause: `an attempt to remove it ${formatReservationAge(targetReservation)} did not succeed`,
    advice: [`retry ${formatReservationExpiry(targetReservation)}`],
  };
}

function adviseOnHealthyLeader(context: MessageContext): Omit<PodDenial, 'why'> {
  const followers = formatNames(context.remainingHealthyVoters.flatMap((member) => member.pods.slice(0, 1)).sort());
  const step = buildEvictionAdvice(context) ?? (isAskedByMetrics(context) ? null : buildHandOffAdvice(context));
  if (step !== null) return { next: [step, [`or delete a follower: ${followers}`]] };
  if (isCallerEligibleForHandOff(context)) return { next: [['retry in a minute']] };
  return { next: [[`delete a follower instead: ${followers}`]], offersOverride: true };
}

/** Suggests `etcd-guard handoff`. Unlike etcdctl, it takes the certificates, keys and user from the EtcdGuard. */
function buildHandOffAdvice(context: MessageContext): Advice {
  const { namespace, name } = context.situation.target;
  // The command runs in etcd-guard's pod, without a terminal for a confirmation prompt.
  const flags = context.guard?.podsFrom === 'addresses' ? '--guards FILE' : '--yes';
  const command = formatGuardCommand(`handoff ${name} -n ${namespace} ${flags}`, context.guard);
  return [`move leadership${formatRetrySuffix(context)}`, command];
}

/**
 * Suggests an eviction, which needs access only to pods, not to etcd. Returns null if an eviction
 * would be denied too.
 */
function buildEvictionAdvice(context: MessageContext): Advice | null {
  const { guard, targetReservation } = context;
  const { request, target } = context.situation;
  if (guard === null || targetReservation !== null) return null;
  const evictionGetsHandOff = isEligibleForHandOff(guard.policy, 'eviction', request.user);
  // If this request was already eligible for a hand-off, an eviction would fail in the same way.
  if (!evictionGetsHandOff || isEligibleForHandOff(guard.policy, request.operation, request.user)) return null;
  const { namespace, name } = target;
  // kubectl has no evict command, and drain affects the whole node.
  return [
    isAskedByMetrics(context)
      ? 'evict it, as kubectl drain does. etcd then transfers leadership while it shuts down'
      : 'evict it, which moves leadership first (kubectl drain does the same)',
    `echo '{"metadata":{"name":"${name}"}}' | kubectl create --raw /api/v1/namespaces/${namespace}/pods/${name}/eviction -f -`,
  ];
}
