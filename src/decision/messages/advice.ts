import { formatDenial, type Advice, type DenialParts } from '../../text/denial.ts';
import {
  findLastCopyRisk,
  hasTooFewVoters,
  isBelowExpectedQuorum,
  losesVolume,
  mayVoteWithoutAddress,
  countRequiredVoters,
  type MessageContext,
} from '../rule-context.ts';
import { isSilentOnLostNode } from '../lost-node.ts';
import { describeOperatorCheck } from '../operator.ts';
import { formatBreakGlassCommand, describeInactiveBreakGlass } from '../rules/break-glass.ts';
import { type TargetFacts, type PodFacts } from '../situation.ts';
import { findAlarmAdvice, withSilenceAdvice } from './by-metrics.ts';
import { findDeletedOwnerAdvice } from './deletion-protection.ts';
import { formatSuspendCommand } from './guard-command.ts';
import { withLostNodeRepair } from './lost-node-repair.ts';
import { describeLostNode } from './lost-node.ts';
import { describeMissingVoters } from './missing-voters.ts';
import {
  formatExpectedVotersSuffix,
  formatGuardName,
  formatNames,
  formatHealthyVoterCount,
  formatClusterSummary,
  formatRetrySuffix,
} from './format.ts';
import { describeHeldShutdown } from './scaled-to-zero.ts';
import { describeVolumesOfAnotherCluster } from './several-clusters.ts';
import { buildLogAdvice } from './unhealthy-member.ts';
import { ADD_MEMBER_LINK } from './repair-page.ts';
import { findRemovedMemberAdvice } from './pod-without-member.ts';
import { findFinishAdvice } from './replace-command.ts';

/** The parts of the message that denies a pod's deletion or eviction. */
export interface PodDenial extends DenialParts {
  /**
   * Whether to show the break-glass command. Set it only if the user might have no alternative, because users copy
   * the commands they are shown.
   */
  readonly offersOverride?: boolean;
}

/**
 * Formats a denial message. If the pod has an invalid or expired break-glass annotation, the
 * message always explains the problem and shows the command that fixes it.
 */
export function formatPodDenial(context: MessageContext, denial: PodDenial): string {
  const { offersOverride = false, ...parts } = withSilenceAdvice(describeHeldShutdown(context) ?? denial, context);
  const breakGlassProblem = describeInactiveBreakGlass(context.situation.target.breakGlass, context.situation.nowMs);
  const lostNode = describeLostNode(context);
  const override = offersOverride || breakGlassProblem !== null ? [buildOverrideAdvice(context)] : [];
  const steps = parts.next.map((step) => withRiskOfSuspending(step, context));
  const next = mayBeCausedByLostNode(context) ? withLostNodeRepair(steps, context.situation, context.view) : steps;
  return formatDenial({
    why: [
      ...parts.why,

      ...lostNode.why,
      breakGlassProblem ?? '',
      describeOperatorCheck(context.situation),
    ],
    next: [...lostNode.next, ...next, ...override],
    details: parts.details ?? formatClusterSummary(context),
  });
}

/** False if the pod would be denied with all nodes up too, as a leader is. The last good copy has its own advice. */
function mayBeCausedByLostNode(context: MessageContext): boolean {
  if (findLastCopyRisk(context) !== null) return false;
  return context.view?.leader.kind !== 'confirmed' || hasTooFewVoters(context) || isSilentOnLostNode(context);
}

/** Returns a clause on the data that an unchecked deletion would destroy, or null if the data outlives the pod. */
function describeUncheckedLoss({ guard, situation: { target } }: MessageContext): string | null {
  // Stand-in pods hold no etcd data.
  if (target.data.kind === 'retained' || guard?.membersRunOnNodes === true) return null;
  return `the data of ${target.name} ${target.data.kind === 'lost' ? 'is' : 'may be'} lost with its pod`;
}

/** Adds the possible loss of data to a step that suspends the EtcdGuard. Returns any other step unchanged. */
function withRiskOfSuspending(step: Advice, context: MessageContext): Advice {
  const [text, command] = step;
  const loss = describeUncheckedLoss(context);
  if (loss === null || context.guard === null || command !== formatSuspendCommand(context.guard)) return step;
  return [`${text}. Note that ${loss}`, command];
}

function buildOverrideAdvice(context: MessageContext): Advice {
  const { request, target, nowMs } = context.situation;
  // A null uid means that only the pod's name is known. The review of an eviction then can't see the break-glass
  // annotation, whereas a DELETE request includes the pod with its annotations.
  const stepForEviction = target.uid === null ? 'delete it instead of evicting it' : 'retry';
  const retryStep = request.operation === 'delete' ? 'delete it again' : stepForEviction;
  const text = `override (${describeOverrideRisk(context)}): annotate the pod, then ${retryStep}`;
  return [text, formatBreakGlassCommand('pod', target, nowMs)];
}

function describeRiskWithoutLeader({ data }: TargetFacts): string {
  return data.kind === 'retained'
    ? 'its data stays, but it may not answer again until the quorum is back'
    : 'data may be lost';
}

/** True if no pod is Ready or answers, so that the EtcdGuard's settings are not the cause, and the target's data outlives its pod. */
export function isHangingWithData({ guard, situation: { target, pods, answers } }: MessageContext): boolean {
  if (guard?.membersRunOnNodes === true || target.onLostNode === true) return false;
  return (
    target.data.kind === 'retained' &&
    pods.length > 0 &&
    pods.every(({ name, unready }) => unready === true && answers?.get(name)?.kind === 'silent')
  );
}

function describeOverrideRisk(context: MessageContext): string {
  const { view, situation } = context;
  if (view?.leader.kind === 'leaderless') return describeRiskWithoutLeader(situation.target);
  if (findLastCopyRisk(context) !== null) return 'data may be lost';
  if (isHangingWithData(context)) return 'its data stays';
  const loss = describeUncheckedLoss(context);
  return `${describeRiskToQuorum(context)}${loss === null ? '' : `; ${loss}`}`;
}

function describeRiskToQuorum(context: MessageContext): string {
  const { view, situation } = context;
  if (view?.leader.kind !== 'confirmed' || !hasTooFewVoters(context)) return 'unchecked, etcd may stop';
  if (isBelowExpectedQuorum(context)) return 'etcd runs on with too few voters';
  if (view.voters > 2 || situation.target.data.kind !== 'lost') return 'etcd stops until it is back';
  // Re-adding the member needs a quorum, which a two-voter cluster lacks once that member's data is lost.
  return view.voters === 1 ? 'etcd starts empty' : 'etcd stops permanently';
}

/**
 * Returns a clause that explains why too few voters would remain, and the suggested steps. `isTransient`
 * is true if nothing is broken and waiting is enough.
 */
export function describeVoterShortage(context: MessageContext): VoterShortage {
  const shortage = describeShortageInCluster(context);
  const otherCluster = describeVolumesOfAnotherCluster(context.view, context.situation);
  const finish = findFinishAdvice(context.guard);
  if (otherCluster === null) return finish === null ? shortage : { ...shortage, next: [finish] };
  // The usual steps would add members to a cluster that may be empty, or replace those that have the data.
  return {
    ...shortage,
    cause: `${shortage.cause}; ${otherCluster.cause}`,
    next: [[otherCluster.advice]],
    isTransient: false,
  };
}

type VoterShortage = Omit<PodDenial, 'why'> & { readonly cause: string; readonly isTransient?: boolean };

function describeShortageInCluster(context: MessageContext): VoterShortage {
  const { voters = 0, expectedVoters = 0 } = context.view ?? {};
  const hasLostVoters = voters < expectedVoters;
  if (voters <= 2 && !hasLostVoters) return describeSmallCluster(voters, context);
  const { causes, next, isTransient } = describeMissingVoters(context);
  if (voters > 2 && !isBelowExpectedQuorum(context)) return { cause: causes.join('; '), next, isTransient };
  const tooFewMembers = `only ${voters} of ${expectedVoters} expected voters are members`;
  const lowerExpectedAdvice = `if there are to be fewer, lower the replicas of the StatefulSet or spec.members.voters of EtcdGuard ${formatGuardName(context)}`;
  return {
    cause: [...causes, tooFewMembers].join('; '),
    next: [...next, buildWaitForVotersAdvice(context), [lowerExpectedAdvice]],
    offersOverride: true,
  };
}

function describeSmallCluster(voters: number, context: MessageContext): VoterShortage {
  const cause = `a cluster of ${voters === 1 ? 'one voter' : 'two voters'} can spare none`;
  const cure = findDeletedOwnerAdvice(context.situation);
  // With that policy, only the risk to the PVC stands in the way.
  if (cure !== null && context.guard?.policy.quorum === 'Warn') return { cause, next: [cure] };
  const grow =
    findRemovedMemberAdvice(context) ??
    buildAddMembersAdvice('add members until there are three', context.situation.pods);
  return { cause, next: cure === null ? [grow] : [cure, grow], offersOverride: true };
}

/** Returns `text`, the advice to add members, unless the next start of a pod would drop them again. */
export function buildAddMembersAdvice(text: string, pods: readonly Pick<PodFacts, 'name' | 'setup'>[]): Advice {
  const forced = pods.find(({ setup }) => setup?.forcesNewCluster);
  if (forced === undefined)
    return [`${text}, as in ${ADD_MEMBER_LINK}. If you only add replicas, they may form a second cluster`];
  return [
    `add no members yet: ${forced.name} runs with --force-new-cluster (ETCD_FORCE_NEW_CLUSTER), so its next start drops them. Remove that from its template, and restart the pod first, with break-glass on it`,
  ];
}

/**
 * Advises waiting, because some Helm charts remove a member from etcd when its pod stops, and add the member again when
 * the next pod starts.
 */
function buildWaitForVotersAdvice({ situation, view }: MessageContext): Advice {
  const withCommand = findRemovedMemberAdvice({ situation, view });
  if (withCommand !== null) return withCommand;
  const voters = (view?.members ?? []).filter(({ learner }) => !learner);
  const podsWithoutVoter = situation.pods
    .map(({ name }) => name)
    .filter((name) => !voters.some(({ pods }) => pods.includes(name)));
  const awaitedNames = podsWithoutVoter.length === 0 ? 'the members that restart' : formatNames(podsWithoutVoter);
  return [`wait for ${awaitedNames} to join again. If that does not happen, add the missing voters to etcd`];
}

/** Advises on a proof that has failed. A member that answers but serves no read often waits for its disk. */
export function buildFailedProofAdvice(context: MessageContext): readonly Advice[] {
  const { proof } = context.situation;
  const alarmAdvice = findAlarmAdvice(context.situation);
  if (alarmAdvice !== null) return [alarmAdvice];
  const stalledPods = context.remainingHealthyVoters
    .flatMap(({ pods }) => pods)
    .filter((pod) => proof?.get(pod)?.served === false);
  const [first] = stalledPods;
  if (first === undefined) return [['retry in a few seconds; if that does not help, read the logs of etcd']];
  const text = `check the disk and the log of ${formatNames(stalledPods)}${formatRetrySuffix(context)}`;
  return [buildLogAdvice(text, first, context)];
}

/** Returns a clause that compares the healthy voters that would remain with the number that is required. */
export function describeRemainingAndRequiredVoters(context: MessageContext): string {
  return `would keep ${formatHealthyVoterCount(context.remainingHealthyVoters.length)} and needs ${countRequiredVoters(context)}${formatExpectedVotersSuffix(context)}`;
}

/**
 * Says what the deletion would risk if the pod seems to be down or its claim would be deleted too. Returns an empty
 * string for any other pod.
 */
export function describeDataAtRisk(context: MessageContext): string {
  if (!mayVoteWithoutAddress(context) || losesVolume(context)) return describeFateOfData(context);
  return `${context.situation.target.name} has no IP yet, but its member may already vote, as it can while a postStart hook runs.`;
}

function describeFateOfData(context: MessageContext): string {
  const { downCause, data } = context.situation.target;
  const isDown = downCause !== null && context.answer?.kind === 'silent';
  if (data.kind === 'retained' || !(isDown || losesVolume(context))) return '';
  const fate =
    data.kind === 'lost' ? `would be deleted with the pod (${data.where})` : `may be deleted with the pod: ${data.why}`;
  if (!isDown) return `Its data ${fate}.`;
  return mayHoldDataBeforeStart(context)
    ? `etcd has not started in ${context.situation.target.name}, but its volume may hold data, such as a restored snapshot. That data ${fate}.`
    : `It is down, but its data ${fate}.`;
}

/** True if etcd has never run in the target, and something else may have put data on its volume. */
function mayHoldDataBeforeStart(context: MessageContext): boolean {
  const { target, pods } = context.situation;
  const hasRecord = pods.some(({ name, dataRecord }) => name === target.name && dataRecord !== undefined);
  return target.hasEtcdNeverRun === true && !hasRecord && !losesVolume(context);
}
