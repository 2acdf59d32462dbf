import { mayBeGarbageCollector } from '../decision/callers.ts';
import {
  buildUnprotectAdvice,
  findDeletedOwnerAdvice,
  buildRemoveOwnersAdvice,
  REMOVAL_PAGE,
  UNPROTECTED_IN_AUDIT_MODE,
} from '../decision/messages/deletion-protection.ts';
import { findRemainingVoters, getMemberName, type MemberView } from '../decision/cluster-view.ts';
import {
  BREAK_GLASS_ANNOTATION,
  describeInactiveBreakGlass,
  formatBreakGlassCommand,
} from '../decision/rules/break-glass.ts';
import { RESTORE_ADVICE, formatRepairLink } from '../decision/messages/repair-page.ts';
import { findRemovedMemberAdvice } from '../decision/messages/pod-without-member.ts';
import { describeRemovedMember, formatStartEmptyStep } from '../decision/messages/removed-member.ts';
import {
  buildReplaceAdvice,
  findFinishAdvice,
  findReplaceAdvice,
  pointToReplacement,
} from '../decision/messages/replace-command.ts';
import { describeSeveralClusters, describeVolumesOfAnotherCluster } from '../decision/messages/several-clusters.ts';
import { describeSurplusMembers } from '../decision/messages/surplus-members.ts';
import {
  formatHealthyVoterCount,
  formatNames,
  SINGLE_GUARD_ADVICE,
  describeMissingMemberList,
  UNLESS_RETAINED,
} from '../decision/messages/format.ts';
import { describeOperatorCheck, formatOperatorWarning } from '../decision/operator.ts';
import { toObjectKey } from '../kubernetes/guards/names.ts';
import { toSingleLine } from '../text/sanitize.ts';
import { formatDenial, type Advice, type DenialParts } from '../text/denial.ts';
import { MAX_WARNING_UNITS } from '../webhook/admission/response.ts';
import { isPodReady, type ClaimDecision, type ClaimReason, type ClaimEvaluation } from './table.ts';
import { describeHealthProblem, describeProofFailure } from '../decision/messages/causes.ts';
import { findOutOfReachAdvice, listElsewhereAdvice } from '../decision/messages/out-of-reach.ts';
import { buildObstacleAdvice } from '../decision/messages/obstacle.ts';
import { listPodsThatMayHaveLostNodes, withLostNodeRepair } from '../decision/messages/lost-node-repair.ts';
import { buildAddMembersAdvice } from '../decision/messages/advice.ts';

/**
 * Formats the message and warnings of a decision. A denial says what would be lost and what to do next. An allowed
 * deletion of a claim that holds data gets a warning about the loss.
 */
export function formatVerdict({ kind, reason, evaluation, overriddenReason }: ClaimDecision) {
  if (reason === 'DeletionProtected' || (kind === 'deny' && isProtectedAndStopping(evaluation))) {
    const denial = describeProtection(evaluation, overriddenReason);
    const content = evaluation.situation.isAuditMode
      ? { ...denial, why: [`${describeClaimData(evaluation)}. ${UNPROTECTED_IN_AUDIT_MODE}`] }
      : denial;
    return { message: formatContent(content, evaluation), warnings: [] };
  }
  return formatRowVerdict(kind, reason, evaluation, overriddenReason);
}

/** Formats the verdict of a row of the table. */
function formatRowVerdict(
  kind: ClaimDecision['kind'],
  reason: ClaimReason,
  evaluation: ClaimEvaluation,
  overriddenReason?: ClaimReason,
) {
  // etcd's operator is not denied, but gets the denial as a warning.
  if (overriddenReason !== undefined) {
    const warning = formatOperatorWarning(formatContent(MESSAGES[overriddenReason](evaluation), evaluation));
    return { message: warning, warnings: [warning] };
  }
  const isAllowedUnverified = kind === 'allow' && reason === 'Unverifiable';
  const content = isAllowedUnverified
    ? describeUncheckedAllow(evaluation, NEVER_REACHED_QUORUM)
    : ((kind === 'deny' ? describeShutdown(evaluation) : null) ?? describeRow(reason, evaluation));
  const message = formatContent(content, evaluation);
  const hadVolume = reason === 'NotRunningHere' && !evaluation.situation.claim.hasNoVolume;
  const losesData = kind === 'allow' && (DATA_LOSS_REASONS.has(reason) || hadVolume);
  return { message, warnings: losesData ? [message] : [] };
}

/** Whoever deletes a PVC that is in use, such as an operator's finalizer, may mean the whole etcd cluster. */
function describeRow(reason: ClaimReason, evaluation: ClaimEvaluation): string | DenialParts {
  const content = MESSAGES[reason](evaluation);
  if (reason !== 'DataInUse' || typeof content === 'string') return content;
  return { ...content, next: [...content.next, [`to delete etcd with all its data, see ${REMOVAL_PAGE}`]] };
}

function formatContent(content: string | DenialParts, { situation }: ClaimEvaluation): string {
  if (typeof content === 'string') return toSingleLine(content);
  const lostVolumeNote = situation.claim.isVolumeLost ? LOST_VOLUME_NOTE : '';
  const breakGlassProblem = describeInactiveBreakGlass(situation.claim.breakGlass, situation.nowMs) ?? '';
  const why = [...content.why, lostVolumeNote, breakGlassProblem, describeOperatorCheck(situation)];
  const override = content.next.includes(SINGLE_GUARD_ADVICE) ? [] : [buildOverrideAdvice(situation)];
  return formatDenial({ ...content, why, next: [...content.next, ...override] });
}

const LOST_VOLUME_NOTE = `Its PersistentVolume is gone, but the member may still run on that disk: save a snapshot while it does (${formatRepairLink('save-a-snapshot')}).`;

/*
 * Claims reuse the reason codes of pod deletions, so two codes don't read literally. `NotRunningHere` means that no
 * running etcd uses the claim. `NothingToLose` means that the other voters have all of the claim's data.
 */

const NEVER_REACHED_QUORUM = 'its EtcdGuard has never reached a quorum of this etcd';

/** A deletion that is allowed for one of these reasons destroys a member's data, so the caller gets a warning. */
const DATA_LOSS_REASONS: ReadonlySet<ClaimReason> = new Set([
  'Unverifiable',
  'Suspended',
  'BreakGlass',
  'ExemptCaller',
  'NothingToLose',
]);

const MESSAGES: Readonly<Record<ClaimReason, (evaluation: ClaimEvaluation) => string | DenialParts>> = {
  NotGuarded: (evaluation) => `${formatClaim(evaluation)} holds no data of a protected etcd.`,
  AlreadyGoing: (evaluation) => `${describeClaimData(evaluation)}. That data is already being deleted.`,
  NotRunningHere: (evaluation) =>
    evaluation.situation.claim.hasNoVolume
      ? `${formatClaim(evaluation)} has no volume.`
      : describeUncheckedAllow(
          evaluation,
          evaluation.situation.claim.isVolumeLost ? 'its volume is lost' : 'its etcd is scaled to 0 or deleted',
        ),
  NotAMember: (evaluation) =>
    evaluation.situation.claim.unused
      ? `${formatClaim(evaluation)} is not used by any member that etcd lists.`
      : `${formatClaim(evaluation)} belongs to ${evaluation.view?.memberListState === 'agreed' ? 'no member that etcd lists' : 'pods without a sign of etcd'}.`,
  Learner: (evaluation) => `${formatClaim(evaluation)} belongs to a learner, which gets its data from the others.`,
  Suspended: (evaluation) => describeUncheckedAllow(evaluation, 'its EtcdGuard is suspended (spec.suspend)'),
  BreakGlass: (evaluation) => describeUncheckedAllow(evaluation, `${BREAK_GLASS_ANNOTATION} is set`),
  ExemptCaller: (evaluation) => describeUncheckedAllow(evaluation, 'policy.exempt names the caller'),
  NothingToLose: describeEmptyReturn,
  AmbiguousGuard: (evaluation) => {
    const guardNames = formatNames(evaluation.situation.guards.map(toObjectKey));
    const why = `${describeClaimData(evaluation)}, and ${evaluation.situation.guards.length} EtcdGuards select its pod (${guardNames}).`;
    return { why: [why], next: [SINGLE_GUARD_ADVICE] };
  },
  Unverifiable: (evaluation) =>
    describeLastCopy(evaluation) ??
    describePausedEtcd(evaluation) ??
    describeSplitCluster(evaluation) ?? {
      why: [
        `${describeClaimData(evaluation)}, and the others may not have all of it (${describeUnverifiable(evaluation)}).`,
      ],
      next: withRepair(
        [findOutOfReachAdvice(evaluation.situation) ?? buildObstacleAdvice(evaluation.situation.obstacle)],
        evaluation,
      ),
    },
  QuorumLost: (evaluation) =>
    describeClaimOfRemovedMember(evaluation) ?? {
      why: [`${describeClaimData(evaluation)}, which has no leader: this may be the last copy.`],
      next: withRepair([["bring back the members that don't answer"], RESTORE_ADVICE], evaluation),
    },
  QuorumAtRisk: (evaluation) => ({
    why: [`${describeClaimData(evaluation)}, which needs it.`],
    next: withRepair(buildRepairAdvice(evaluation), evaluation),
    details: `${formatHealthyVoterCount(evaluation.remainingHealthyVoters.length)} would keep the data, quorum ${evaluation.view?.quorum ?? '?'}`,
  }),
  DataInUse: (evaluation) => ({
    why: [
      `${describeClaimData(evaluation)}: it would be lost as soon as the pod ends.`,
      describeUnreachable(evaluation),
    ],
    next: buildReplacementSteps(evaluation),
  }),
};

function withRepair(steps: readonly Advice[], { situation, view }: ClaimEvaluation): readonly Advice[] {
  return withLostNodeRepair(steps, situation, view);
}

function describeEmptyReturn(evaluation: ClaimEvaluation): string {
  const { pods } = evaluation.situation.claim;
  const outcome = `${formatNames(pods)} comes back empty; the others have all data.`;
  const advice = findReplaceAdvice(`${outcome} Next: replace its member`, pods[0], evaluation)?.join(': ');
  // A longer warning would be cut off in the middle of the command.
  if (advice !== undefined && advice.length <= MAX_WARNING_UNITS) return advice;
  return `${outcome} Next: remove its member from etcd and add it again: ${pointToReplacement(pods[0], evaluation.situation)}`;
}

/** A node that seems lost may only be rebooting, so its member is not replaced without a check. */
function buildReplacementSteps(evaluation: ClaimEvaluation): readonly Advice[] {
  const { situation, view, members } = evaluation;
  const { namespace, pods } = situation.claim;
  const pod = view && listPodsThatMayHaveLostNodes(situation, view).find((name) => pods.includes(name));
  if (!pod) return [buildReplaceAdvice('to replace the member and its volume', members[0]?.pods[0], evaluation)];
  return withRepair(
    [[`check the node and the network of ${pod}`, `kubectl get pod ${pod} -n ${namespace} -o wide`]],
    evaluation,
  );
}

function formatClaim({ situation: { claim } }: ClaimEvaluation): string {
  return `PersistentVolumeClaim ${claim.name}`;
}

/** For example: `PersistentVolumeClaim data-etcd-2 holds the data of etcd-2 in etcd cluster default/etcd`. */
function describeClaimData(evaluation: ClaimEvaluation): string {
  const { claim, guards } = evaluation.situation;
  const [guard] = guards;
  const cluster = guard === undefined ? '' : ` in etcd cluster ${toObjectKey(guard)}`;
  return `${formatClaim(evaluation)} holds the data of ${formatNames(claim.pods)}${cluster}`;
}

function describeUncheckedAllow(evaluation: ClaimEvaluation, why: string): string {
  const { pods, isVolumeLost } = evaluation.situation.claim;
  return `etcd-guard allows deleting ${formatClaim(evaluation)} unchecked: ${why}. The data of ${formatNames(pods)} is lost with it${isVolumeLost ? '' : UNLESS_RETAINED}.`;
}

function isScaledToZero({ situation: { guards } }: ClaimEvaluation): boolean {
  const sets = guards[0]?.statefulSets ?? [];
  return sets.length > 0 && sets.every(({ replicas }) => replicas === 0);
}

/** True if deletion protection keeps the claim, and etcd is shut down or about to be. No wait ends such a denial. */
function isProtectedAndStopping(evaluation: ClaimEvaluation): boolean {
  const { protectedBy, shutDown } = evaluation.situation.claim;
  return protectedBy !== undefined && (shutDown === true || isScaledToZero(evaluation));
}

/** Describes a denial by deletion protection. `rowReason` is why the rules for a running etcd keep the claim. */
function describeProtection(evaluation: ClaimEvaluation, rowReason?: ClaimReason): DenialParts {
  const { claim, request, guards } = evaluation.situation;
  const suspends = !isProtectedAndStopping(evaluation);
  const unprotect = claim.protectedBy === undefined ? [] : [buildUnprotectAdvice(claim.protectedBy, { suspends })];
  const keep = mayBeGarbageCollector(request.user) ? [buildRemoveOwnersAdvice(claim.namespace, [claim.name])] : [];
  const denial = rowReason === undefined || isProtectedAndStopping(evaluation) ? null : MESSAGES[rowReason](evaluation);
  if (denial === null || typeof denial === 'string') {
    const rule =
      rowReason === undefined && !isProtectedAndStopping(evaluation)
        ? 'the garbage collector gets it only once its member is removed from etcd'
        : 'its data stays when etcd is stopped or deleted';
    const why = `${describeClaimData(evaluation)}, which has deletion protection: ${rule}.`;
    return { why: [why], next: [...keep, ...unprotect] };
  }
  const exception = guards.every(({ suspended }) => suspended === true)
    ? 'also under spec.suspend'
    : 'whoever deletes it';
  const why = [...denial.why, `Deletion protection keeps it, ${exception}.`];
  return { ...denial, why, next: [...keep, ...denial.next, ...unprotect] };
}

/** Describes a denial while etcd is being shut down, when there is nothing to repair. Returns null otherwise. */
function describeShutdown(evaluation: ClaimEvaluation): DenialParts | null {
  const { pods, claim } = evaluation.situation;
  if (!isScaledToZero(evaluation) || evaluation.lastCopyRisk !== null) return null;
  const podNames = pods.map(({ name }) => `pod/${name}`).join(' ');
  return {
    why: [`${describeClaimData(evaluation)}, which is being shut down but still has pods.`],
    next: [
      ['retry once the pods are gone', `kubectl -n ${claim.namespace} wait --for=delete --timeout=5m ${podNames}`],
    ],
  };
}

/** Describes the denial if etcd has no pods and a custom resource owns the claim. Returns null otherwise. */
function describePausedEtcd(evaluation: ClaimEvaluation): DenialParts | null {
  const { shutDown, customOwner } = evaluation.situation.claim;
  if (shutDown !== true || customOwner === undefined) return null;
  const why = `${describeClaimData(evaluation)}, and the others may not have all of it: etcd has no pods, and ${customOwner.kind} ${customOwner.name} may need the PVC again.`;
  return {
    why: [why],
    next: [["to delete etcd with its data, delete the operator's resource for it"]],
  };
}

/** Describes the denial if etcd has no leader, and the claim's member was removed earlier. Returns null otherwise. */
function describeClaimOfRemovedMember(evaluation: ClaimEvaluation): DenialParts | null {
  const { dataRecord, pods, unused } = evaluation.situation.claim;
  const removed = describeRemovedMember(dataRecord, evaluation.situation);
  if (removed === null) return null;
  return {
    why: [`${describeClaimData(evaluation)}, which has no leader.`, `That data ${removed}.`],
    next: [[unused ? 'retry once etcd has a leader again' : formatStartEmptyStep(formatNames(pods))]],
  };
}

function describeSplitCluster(evaluation: ClaimEvaluation): DenialParts | null {
  if (evaluation.view?.memberListState !== 'conflicting') return null;
  const { cause, advice } = describeSeveralClusters(evaluation.situation.answers);
  return {
    why: [`${describeClaimData(evaluation)}, and the others may not have all of it: ${cause}.`],
    next: [[advice]],
  };
}

function describeLastCopy(evaluation: ClaimEvaluation): DenialParts | null {
  const [guard] = evaluation.situation.guards;
  if (evaluation.lastCopyRisk === null || guard === undefined) return null;
  return {
    why: [`${describeClaimData(evaluation)}, and may be the last good copy: ${evaluation.lastCopyRisk.cause}.`],
    next: evaluation.lastCopyRisk.buildAdvice(guard, evaluation.situation.claim.protectedBy !== undefined),
  };
}

/** Explains why the claim counts as in use if its member gives no status but the pod is Ready. Otherwise empty. */
function describeUnreachable(evaluation: ClaimEvaluation): string {
  const [member] = evaluation.members;
  // `lag` is null if the member did not answer.
  if (member?.lag !== null || !isPodReady(evaluation)) return '';
  return `etcd-guard can't talk to it (${describeHealthProblem(member)}), but its pod is Ready, so it may be serving clients.`;
}

function describeUnverifiable({ view, proofFailure, situation: { obstacle } }: ClaimEvaluation): string {
  if (obstacle !== null) return obstacle.kind === 'OutOfTime' ? 'time ran out' : obstacle.cause;
  if (proofFailure !== null) return describeProofFailure(proofFailure);
  return describeMissingMemberList(view?.memberListState ?? 'no-quorum') ?? 'no quorum of voters agrees on a leader';
}

/** Advises repairing the other voters that are unhealthy or about to lose their data. */
function buildRepairAdvice(evaluation: ClaimEvaluation): readonly Advice[] {
  const { view, members } = evaluation;
  const otherCluster = describeVolumesOfAnotherCluster(view, evaluation.situation);
  if (otherCluster !== null) return [[otherCluster.advice]];
  const finish = findFinishAdvice(evaluation.situation.guards[0]);
  if (finish !== null) return [finish];
  const others = (view?.members ?? []).filter((member) => !member.learner && !members.includes(member));
  const surplus = describeSurplusMembers(others, evaluation);
  if (surplus !== null) return surplus.next;
  const unread = evaluation.situation.pods.filter(({ isClaimUnread }) => isClaimUnread);
  if (unread.length > 0)
    return [[`retry once etcd-guard can read the PVCs of ${formatNames(unread.map(({ name }) => name))}`]];
  const keep = findDeletedOwnerAdvice(evaluation.situation);
  return [...(keep ? [keep] : buildVoterAdvice(others, evaluation)), ...listElsewhereAdvice(evaluation.situation)];
}

function buildVoterAdvice(others: readonly MemberView[], evaluation: ClaimEvaluation): readonly Advice[] {
  const { view, situation } = evaluation;
  const { healthy, losingData } = findRemainingVoters(view);
  const losing = losingData.map(getMemberName);
  const [first] = losing;
  const text = `replace ${formatNames(losing)} ${losing.length > 1 ? 'one at a time' : 'first'}`;
  const replace = findReplaceAdvice(text, first, evaluation);
  if (replace !== null) return [replace];
  // If all voters work, the claims of the others are refused like this one, so none of them can be repaired first.
  if (losing.length > 1 && healthy.length + losing.length === view?.voters)
    return [[`${text}, each by removing its member first: ${pointToReplacement(first, situation)}`]];
  const descriptions = others.flatMap((member) => {
    const why =
      member.health === 'Healthy'
        ? member.dataAtRisk && `its data is ${member.dataAtRisk}`
        : describeHealthProblem(member);
    return why === null ? [] : `${getMemberName(member)} (${why})`;
  });
  const isStarting = others.filter(({ problem }) => problem?.kind === 'Starting').length === descriptions.length;
  if (descriptions.length > 0) return [[`first ${isStarting ? 'wait for' : 'repair'} ${formatNames(descriptions)}`]];
  return [findRemovedMemberAdvice(evaluation) ?? buildMoreVotersAdvice(evaluation)];
}

function buildMoreVotersAdvice({ view, situation }: ClaimEvaluation): Advice {
  const hasLostVoters = view !== null && view.voters < view.expectedVoters;
  return hasLostVoters
    ? ['wait for the members that restart, or add members']
    : buildAddMembersAdvice('add members first', situation.pods);
}

function buildOverrideAdvice({ claim, nowMs }: ClaimEvaluation['situation']): Advice {
  return [
    'override (its data is lost): annotate the PVC, then delete it again',
    formatBreakGlassCommand('pvc', claim, nowMs),
  ];
}
