import type { Advice } from '../../text/denial.ts';
import { hasQuorum, isClusterOfOne } from '../cluster-view.ts';
import {
  findLastCopyRisk,
  hasNeverSeenQuorum,
  isAskedByMetrics,
  isOfAnotherCluster,
  losesVolume,
  type MessageContext,
  type RuleContext,
} from '../rule-context.ts';
import { canMoveFromLostNode } from '../lost-node.ts';
import { findProofFailure, buildProofStep } from '../proof.ts';
import {
  buildFailedProofAdvice,
  describeDataAtRisk,
  formatPodDenial,
  type PodDenial,
  isHangingWithData,
} from '../messages/advice.ts';
import {
  describeSilentPods,
  formatClusterName,
  formatComeBackStep,
  formatGuardName,
  formatNames,
  getTargetName,
  describeMissingMemberList,
  listSilentPods,
  formatRetrySuffix,
  formatSilentPodsSuffix,
} from '../messages/format.ts';
import { buildSilentMetricsAdvice, describeUnnamedLeader } from '../messages/by-metrics.ts';
import { describeChangedCredentials } from '../messages/rejected-credentials.ts';
import { formatRepairLink } from '../messages/repair-page.ts';
import { describeSeveralClusters, describeVolumesOfAnotherCluster } from '../messages/several-clusters.ts';
import { describeOnlyVoterLoss } from './quorum-at-risk.ts';
import { evaluateAfterQuery, allow, deny, type RuleResult, type Rule, type RuleMessages } from './rule.ts';
import { describeCause, describeProofFailure } from '../messages/causes.ts';
import { buildLogAdvice } from '../messages/unhealthy-member.ts';
import { findOutOfReachAdvice, listElsewhereAdvice } from '../messages/out-of-reach.ts';
import { findMissingPodsAdvice } from '../messages/missing-pods.ts';
import { listAdmitAdvice } from '../messages/network-policy.ts';
import { findNotStartedAdvice } from '../messages/not-started.ts';
import { buildPeerNetworkAdvice, findCutOffAdvice } from '../messages/peer-network.ts';
import { listProxyAdvice } from '../messages/proxy.ts';
import { adviseFollowerOfStuckLeader, describeStuckLeader, findStuckLeader } from '../messages/stuck-leader.ts';
import { describeTlsSwitch } from '../messages/tls-switch.ts';
import { describeUnseenMember, listUnseenMembers } from '../messages/unstarted-member.ts';
import { buildObstacleAdvice, describeObstacle } from '../messages/obstacle.ts';

/*
 * The rules for deletions whose safety can't be verified, and their messages. An obstacle is something that keeps the
 * review from gathering more information, such as a timeout or an unavailable ledger.
 */

export const notQueried: Rule = {
  id: 'not-asked',
  reason: 'Unverifiable',
  description: 'time ran out, or the reservations were unavailable, before etcd could be queried',
  applies: ({ situation, view }) => situation.obstacle !== null && view === null,
  outcome: applyUnknownPolicy,
};

export const lastCopy: Rule = {
  id: 'last-copy',
  reason: 'Unverifiable',
  description:
    'its data is lost with it, and the other voters have another cluster id or a lower raft index, or a CORRUPT alarm names no member; denied under every policy',
  applies: (context) => evaluateAfterQuery(context, () => findLastCopyRisk(context) !== null),
  outcome: () => deny('Unverifiable'),
};

export const onlyVoterHangs: Rule = {
  id: 'only-voter-hangs',
  reason: 'Unverifiable',
  description:
    'it is the only pod of a cluster of one voter and shows no quorum, its data outlives it, and the policy is to warn',
  applies: isHangingOnlyVoter,
  outcome: () => allow('Unverifiable', { reserve: 'ifPossible' }),
};

/**
 * True if the target is the single voter, no quorum is confirmed, and deleting it risks only downtime that the
 * policy accepts. There might be no member list, so all other evidence must agree that there is one voter.
 */
function isHangingOnlyVoter({ guard, view, answer, situation }: RuleContext): boolean {
  if (guard?.policy.quorum !== 'Warn' || view === null || hasQuorum(view)) return false;
  const { target, pods, obstacle: currentObstacle, handOff } = situation;
  const memberList = answer?.kind === 'status' ? answer.memberList : null;
  return [
    guard.hadOneVoter === true,
    (guard.voters ?? 1) === 1,
    pods.every(({ name }) => name === target.name),
    memberList === null || memberList.length === 1,
    target.data.kind === 'retained',
    // After an obstacle the list of pods may be incomplete.
    currentObstacle === null && handOff.kind === 'not-attempted',
  ].every(Boolean);
}

export const ownCluster: Rule = {
  id: 'own-cluster',
  reason: 'Unverifiable',
  description:
    'the pods are in several clusters, and the policy is to warn; it answers and its data outlives it, or its node is lost and its data moves with it',
  applies: mayLeaveOneOfSeveralClusters,
  outcome: () => allow('Unverifiable', { reserve: 'ifPossible' }),
};

/**
 * It doesn't ask which cluster is the real one: both the larger one and the one on record may be empty. A pod whose
 * cluster has no quorum counts too, or the last pod of an unwanted cluster could never be deleted. So does a pod
 * on a lost node: the other clusters always name a leader, so the rule for lost nodes would never release it.
 */
function mayLeaveOneOfSeveralClusters(context: RuleContext): boolean {
  const { guard, view, answer, situation } = context;
  if (guard?.policy.quorum !== 'Warn') return false;
  const hasSeveralClusters = view?.memberListState === 'conflicting' || isOfAnotherCluster(context);
  const isUndisturbed = situation.obstacle === null && situation.handOff.kind === 'not-attempted';
  const keepsData =
    answer?.kind === 'status' ? situation.target.data.kind === 'retained' : canMoveFromLostNode(context);
  return [hasSeveralClusters, keepsData, isUndisturbed].every(Boolean);
}

export const noAgreedMemberList: Rule = {
  id: 'no-list',
  reason: 'Unverifiable',
  description: 'no member list is confirmed by a quorum of its own voters, or more than one is',
  applies: (context) =>
    evaluateAfterQuery(context, ({ view }) => view.memberListState !== 'agreed' && view.leader.kind !== 'leaderless'),
  outcome: applyUnknownPolicy,
};

export const foreignCluster: Rule = {
  id: 'foreign-cluster',
  reason: 'Unverifiable',
  description: 'the pod answers for another cluster, or by metrics may belong to another',
  applies: (context) => evaluateAfterQuery(context, isOfAnotherCluster),
  outcome: applyUnknownPolicy,
};

export const leaderUnclear: Rule = {
  id: 'leader-unclear',
  reason: 'Unverifiable',
  description: 'voters answer, but no quorum of them names one leader',
  applies: ({ view }) => view?.leader.kind === 'unclear',
  outcome: applyUnknownPolicy,
};

export const obstacle: Rule = {
  id: 'obstacle',
  reason: 'Unverifiable',
  description: 'time ran out or the reservations are unavailable, and allowing the deletion needs both',
  applies: ({ situation }) => situation.obstacle !== null,
  outcome: applyUnknownPolicy,
};

export const unproven: Rule = {
  id: 'unproven',
  reason: 'Unverifiable',
  description: 'deleting a voter requires a quorum check, which has not passed',
  applies: (context) => {
    const hasVoterToProve = context.remainingHealthyVoters.length + context.laggingVoters.length > 0;
    return context.situation.proof === null && hasVoterToProve
      ? buildProofStep(context)
      : findProofFailure(context) !== null;
  },
  outcome: applyUnknownPolicy,
};

/**
 * Applies `policy.unknown`. A review that has attempted a hand-off is always denied, because the target was the leader
 * and may still be. `Allow` does not cover a pod whose claim might be deleted with it, because the claim may hold the
 * last good copy. `AllowUntilSeen` does cover such a pod, as long as no quorum has ever been seen.
 */
export function applyUnknownPolicy(context: RuleContext): RuleResult {
  const { guard, situation } = context;
  if (guard === null || situation.handOff.kind !== 'not-attempted') return deny('Unverifiable');
  const { unknown } = guard.policy;
  if (unknown === 'Allow' && !losesVolume(context)) return allow('Unverifiable', { reserve: 'ifPossible' });
  if (unknown === 'AllowUntilSeen' && hasNeverSeenQuorum(context))
    return allow('Unverifiable', { reserve: 'required' });
  return deny('Unverifiable');
}

export const messages: RuleMessages = {
  message: (context) =>
    formatPodDenial(context, {
      offersOverride: true,
      ...(describeLastCopy(context) ??
        withCredentialsAdvice(describeUnreachable(context) ?? describeUnverifiedDenial(context), context)),
    }),
  allowedByPolicyMessage: describeAllowByPolicy,
  warnings: (context) => [describeUnverifiedAllow(context)],
};

function describeAllowByPolicy(context: MessageContext): string {
  const allowed = `${getTargetName(context)} is allowed by policy`;
  const doubt = describeDoubt(context);
  if (isHangingOnlyVoter(context))
    return `${allowed} (quorum: Warn) as the only voter of ${formatClusterName(context)}, although ${doubt}.`;
  if (mayLeaveOneOfSeveralClusters(context))
    return `${allowed} (quorum: Warn) because its data outlives it, although ${doubt}.`;
  return `${allowed} (unknown: ${context.guard?.policy.unknown}), although ${formatClusterName(context)} could not be checked: ${doubt}.${describeNotInForce(context)}`;
}

function describeUnverifiedAllow(context: MessageContext): string {
  const { name, data } = context.situation.target;
  const loss = describeOnlyVoterLoss(data);
  if (mayLeaveOneOfSeveralClusters(context)) {
    if (isClusterOfOne(context.answer)) return `${name} is a cluster of its own: that ${loss} (policy quorum: Warn).`;
    const fate = 'onHostPath' in data ? 'stays behind on a hostPath' : 'is kept';
    return `The pods of EtcdGuard ${formatGuardName(context)} are in different etcd clusters. The cluster of ${name} may stop without it. Its data ${fate} (policy quorum: Warn).`;
  }
  if (isHangingOnlyVoter(context)) {
    return `${getTargetName(context)} is the only voter of ${formatClusterName(context)}, and may be hanging: ${'onHostPath' in data ? loss : 'its data stays, and etcd is down until its pod is back'} (policy quorum: Warn).`;
  }
  return context.guard?.policy.unknown === 'Allow'
    ? `etcd-guard could not check ${formatClusterName(context)}, and allows deleting ${getTargetName(context)} by policy (unknown: Allow).`
    : `EtcdGuard ${formatGuardName(context)} is not enforcing yet: it has never reached a quorum, so ${getTargetName(context)} is deleted without a check. kubectl describe etcdguard -n ${context.guard?.namespace} ${context.guard?.name} says why.`;
}

function describeLastCopy(context: MessageContext): PodDenial | null {
  const risk = findLastCopyRisk(context);
  if (risk === null || context.guard === null) return null;
  const summary = `${getTargetName(context)} may hold the last good copy of ${formatClusterName(context)}: ${risk.cause}.`;
  const verb = context.situation.target.data.kind === 'lost' ? 'would' : 'may';
  return {
    why: [summary, describeDataAtRisk(context) || `That data ${verb} be deleted with the pod.`],
    next: risk.buildAdvice(context.guard),
  };
}

/**
 * Describes the case where no member answers etcd's Status RPC: etcd is down or the connection settings are wrong.
 * Returns null in any other case.
 */
function describeUnreachable(context: MessageContext): PodDenial | null {
  const { obstacle: currentObstacle, answers, pods } = context.situation;
  const allAnswers = [...(answers?.values() ?? [])];
  const causes = allAnswers.flatMap((answer) => (answer.kind === 'status' ? [] : describeCause(answer.cause)));
  if (currentObstacle !== null || causes.length === 0 || causes.length < allAnswers.length) return null;
  const hasSingleCause = new Set(causes).size === 1;
  const queriedPods = pods.map(({ name, address }) => (address === null ? name : `${name} at ${address}`));
  const cause = hasSingleCause ? causes[0] : 'no member answers';
  return {
    why: [
      `etcd-guard can't reach ${isAskedByMetrics(context) ? 'the metrics of ' : ''}${formatClusterName(context)} (${cause})${formatStaysSuffix(context)}.`,
      describeDataAtRisk(context),
    ],
    next: findNotStartedAdvice(context) ?? listUnreachableAdvice(context),
    details: hasSingleCause ? formatNames(queriedPods) : describeSilentPods(context),
  };
}

function listUnreachableAdvice(context: MessageContext): readonly Advice[] {
  const { situation } = context;
  const admit = listAdmitAdvice(situation);
  if (isAskedByMetrics(context))
    return [findMissingPodsAdvice(situation) ?? buildSilentMetricsAdvice(situation.target.namespace), ...admit];
  const check = `check etcd's pods. If they run, check port, addresses, tls and auth in spec.members of EtcdGuard ${formatGuardName(context)}`;
  return findHangingAdvice(context) ?? [findOutOfReachAdvice(situation) ?? [check], ...admit];
}

function formatStaysSuffix({ situation: { isAuditMode, target } }: MessageContext): string {
  return isAuditMode ? '' : `, so ${target.name} stays`;
}

function findHangingAdvice(context: MessageContext): readonly Advice[] | null {
  const { situation } = context;
  // A member that waits for missing peers looks like one that hangs.
  if (findMissingPodsAdvice(situation) !== undefined || !isHangingWithData(context)) return null;
  const override = 'a new pod would fix it, use the override on one pod. To see the log';
  const areAllStopped = [...(situation.answers?.values() ?? [])].every((one) => one.kind === 'silent' && one.isStopped);
  if (areAllStopped)
    return [buildLogAdvice(`no member runs, so the fault is in etcd. If ${override}`, getTargetName(context), context)];
  return [
    [
      "no pod is Ready, so either the fault is in etcd, or a NetworkPolicy cuts the pods off, as an upgrade's new policy can do to the old pods. Compare the policies with the pods' labels",
      `kubectl get pods,networkpolicies -n ${situation.target.namespace} --show-labels`,
    ],
    buildLogAdvice(`if ${override}`, getTargetName(context), context),
  ];
}

/** Replaces the advice if there is no member list because members reject etcd-guard's TLS settings or login. */
function withCredentialsAdvice(denial: PodDenial, context: MessageContext): PodDenial {
  const isMemberListMissing = context.view?.memberListState === 'no-quorum' && context.situation.obstacle === null;
  const change = isMemberListMissing ? (describeTlsSwitch(context) ?? describeChangedCredentials(context)) : null;
  return change === null ? denial : { ...denial, why: [...denial.why, change.why], next: change.next };
}

function describeUnverifiedDenial(context: MessageContext): PodDenial {
  const summary = `Can't tell whether ${formatClusterName(context)} can spare ${getTargetName(context)}: ${describeDoubt(context)}.`;
  const stuckLeader = context.situation.obstacle === null ? findStuckLeader(context) : null;
  const advice = stuckLeader ? adviseFollowerOfStuckLeader(stuckLeader, context) : { next: suggestNextSteps(context) };
  return { why: [summary, describeDataAtRisk(context)], ...advice };
}

function describeNotInForce(context: MessageContext): string {
  if (context.guard?.policy.unknown === 'Allow') return '';
  const isConnected = context.view?.memberListState === 'conflicting';
  const verb = context.situation.isAuditMode ? 'report' : 'deny';
  return ` EtcdGuard ${formatGuardName(context)} will ${verb} such requests once it has seen a quorum${isConnected ? '' : ': check spec.members'}.`;
}

function describeDoubt(context: MessageContext): string {
  return (
    describeObstacle(context) ??
    describeUnnamedLeader(context) ??
    describeUnclearCluster(context) ??
    describeStuckLeader(context) ??
    describeProofFailure(findProofFailure(context) ?? { kind: 'NoLeader' })
  );
}

function describeUnclearCluster(context: MessageContext): string | null {
  if (context.view?.memberListState === 'conflicting') return describeSeveralClusters(context.situation.answers).cause;
  const noAgreedList =
    context.view === null
      ? null
      : describeMissingMemberList(context.view.memberListState, formatSilentPodsSuffix(context));
  if (noAgreedList !== null) return noAgreedList;
  if (isOfAnotherCluster(context))
    return findOtherClusterByMetrics(context)?.cause ?? 'the pod answers for another cluster';
  if (context.view?.leader.kind === 'confirmed') return null;
  return `no quorum of voters agrees on a leader${formatSilentPodsSuffix(context)}`;
}

function findOtherClusterByMetrics({ view, situation }: MessageContext) {
  return view?.foreignPods === undefined ? null : describeVolumesOfAnotherCluster(view, situation);
}

/** Returns the suggested steps for the cause. */
function suggestNextSteps(context: MessageContext): readonly Advice[] {
  const { obstacle: currentObstacle } = context.situation;
  if (currentObstacle !== null) return [buildObstacleAdvice(currentObstacle)];
  if (context.view?.memberListState === 'conflicting')
    return [[describeSeveralClusters(context.situation.answers).advice]];
  if (isOfAnotherCluster(context)) {
    const otherCluster = findOtherClusterByMetrics(context);
    if (otherCluster !== null) return [[otherCluster.advice]];
    const link = formatRepairLink('a-member-has-bootstrapped-its-own-cluster');
    return [[`check what it runs, and which cluster it has joined: see ${link}`]];
  }
  return suggestStepsForMembers(context);
}

function suggestStepsForMembers(context: MessageContext): readonly Advice[] {
  if (findProofFailure(context)?.kind === 'NotConnected') return [buildPeerNetworkAdvice(context)];
  if (context.view?.leader.kind === 'confirmed') return buildFailedProofAdvice(context);
  const elsewhere = [...listProxyAdvice(context.situation), ...listElsewhereAdvice(context.situation)];
  const [unseen] = listUnseenMembers(context);
  if (unseen !== undefined) return [...describeUnseenMember(unseen, context).next, ...elsewhere];
  if (listSilentPods(context).length === 0)
    return elsewhere.length > 0 ? elsewhere : suggestStepsWhileAllAnswer(context);
  return [[`${formatComeBackStep(context)}${elsewhere.length > 0 ? '' : formatRetrySuffix(context)}`], ...elsewhere];
}

function suggestStepsWhileAllAnswer(context: MessageContext): readonly Advice[] {
  const cutOff = findCutOffAdvice(context);
  return cutOff === null ? buildFailedProofAdvice(context) : [cutOff];
}
