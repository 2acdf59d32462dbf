import {
  acceptsDowntime,
  isOnlyVoter,
  mustAwaitExpiry,
  hasTooFewVoters,
  isBelowExpectedQuorum,
  type MessageContext,
} from '../rule-context.ts';
import { dependsOnLaggingVoters, buildProofStep } from '../proof.ts';
import type { DataRetention, Reservation } from '../situation.ts';
import {
  describeDataAtRisk,
  formatPodDenial,
  describeVoterShortage,
  describeRemainingAndRequiredVoters,
  type PodDenial,
} from '../messages/advice.ts';
import { describeDataInPod } from '../messages/data-in-pod.ts';
import {
  formatReservationAge,
  describeRequest,
  describeRestriction,
  formatExpectedVotersSuffix,
  describeRemainingVoters,
  formatClusterSummary,
  formatReservationExpiry,
  formatClusterName,
  getTargetName,
} from '../messages/format.ts';
import { allow, deny, type Rule, type RuleMessages } from './rule.ts';

// The rules and messages for the reason QuorumAtRisk: too few healthy voters would remain without the target, or the
// target has an unused reservation.

export const onlyVoterWarned: Rule = {
  id: 'only-voter-warned',
  reason: 'QuorumAtRisk',
  description: 'it is the only voter, so no other member could lead or pass a quorum check, and the policy is to warn',
  applies: (context) => isOnlyVoter(context) && acceptsDowntime(context),
  outcome: () => allow('QuorumAtRisk', { reserve: 'ifPossible' }),
};

export const laggingVotersNeedProof: Rule = {
  id: 'lag-unproven',
  reason: 'QuorumAtRisk',
  description:
    'enough voters would remain if the lagging ones counted; a linearizable read tells whether they have caught up',
  applies: (context) => (dependsOnLaggingVoters(context) ? buildProofStep(context) : false),
  outcome: () => deny('QuorumAtRisk'),
};

export const tooFewVoters: Rule = {
  id: 'quorum-at-risk',
  reason: 'QuorumAtRisk',
  description: 'without it, fewer healthy voters than the quorum would be left',
  applies: (context) => hasTooFewVoters(context) && !acceptsDowntime(context),
  outcome: () => deny('QuorumAtRisk'),
};

export const reservationUnused: Rule = {
  id: 'reservation-unused',
  reason: 'QuorumAtRisk',
  description:
    'its deletion was allowed more than a minute ago and did not happen, and no other pod has become Ready since; the reservation has to expire first',
  applies: mustAwaitExpiry,
  outcome: () => deny('QuorumAtRisk'),
};

export const tooFewVotersWarned: Rule = {
  id: 'quorum-at-risk-warned',
  reason: 'QuorumAtRisk',
  description: 'fewer healthy voters than the quorum would be left, and the policy is to warn',
  applies: hasTooFewVoters,
  outcome: () => allow('QuorumAtRisk', { reserve: 'required' }),
};

export const messages: RuleMessages = {
  message: (context) =>
    formatPodDenial(
      context,
      context.targetReservation !== null && !hasTooFewVoters(context)
        ? describeUnusedReservation(context, context.targetReservation)
        : (describeDataInPod(context) ?? describeRequiredVoter(context)),
    ),
  allowedByPolicyMessage: (context) =>
    `${getTargetName(context)} is allowed by policy (quorum: Warn), although ${formatClusterName(context)} needs it: without it ${describeRemainingVoters(context)} (${formatClusterSummary(context)}).`,
  warnings: (context) => [`${describeQuorumLoss(context)} (policy quorum: Warn).`],
};

function describeRequiredVoter(context: MessageContext): PodDenial {
  const { subject, name } = describeRequest(context);
  const { cause, isTransient = false, ...advice } = describeVoterShortage(context);
  const summary = `${subject} ${describeRestriction(context, { isTransient })}: ${cause}.`;
  const consequence = `Without ${name}, ${formatClusterName(context)} ${describeRemainingAndRequiredVoters(context)}. ${describeDataAtRisk(context)}`;
  return { ...advice, why: [summary, consequence] };
}

function describeUnusedReservation(context: MessageContext, reservation: Reservation): PodDenial {
  const { request, target } = context.situation;
  const retry = `retry ${formatReservationExpiry(reservation)}`;
  if (request.restart === true) {
    const why = `${getTargetName(context)} ${describeRestriction(context, { isTransient: true })}: its restart or deletion was allowed ${formatReservationAge(reservation)}.`;
    return { why: [why], next: [[retry]] };
  }
  // A reservation with `handOffTo` may be left from an interrupted hand-off. In that case no deletion was allowed.
  const history =
    reservation.handOffTo === null
      ? `The deletion of ${getTargetName(context)} was allowed ${formatReservationAge(reservation)}, but`
      : `${getTargetName(context)} was to be deleted after a leadership transfer ${formatReservationAge(reservation)}, but that was interrupted, or`;
  return {
    why: [`${history} a PodDisruptionBudget or another webhook denied it.`],
    next: [[`look at the PDBs, and ${retry}`, `kubectl get pdb -n ${target.namespace}`]],
  };
}

function describeQuorumLoss(context: MessageContext): string {
  if (isOnlyVoter(context)) {
    return `${getTargetName(context)} is the only voter of ${formatClusterName(context)}: ${describeOnlyVoterLoss(context.situation.target.data)}`;
  }
  return isBelowExpectedQuorum(context)
    ? `${formatClusterName(context)} has lost voters already, and loses ${getTargetName(context)}: ${describeRemainingVoters(context)}, fewer than the quorum${formatExpectedVotersSuffix(context)}`
    : `${formatClusterName(context)} loses its quorum without ${getTargetName(context)}: ${describeRemainingVoters(context)}, quorum is ${context.view?.quorum ?? '?'}`;
}

/** Describes what happens to a cluster when its only voter is deleted. */
export function describeOnlyVoterLoss(data: DataRetention): string {
  const outage = 'etcd stops until its pod is back';
  if (data.kind === 'lost') return `etcd stops, and its data is lost with the pod, as it is ${data.where}`;
  if (data.kind === 'unknown') return `${outage}, and it can't be told whether its data outlives the pod: ${data.why}`;
  return data.onHostPath
    ? 'etcd stops, and starts empty on any other node: its data stays behind on a hostPath'
    : outage;
}
