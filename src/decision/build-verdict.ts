import { toSingleLine } from '../text/sanitize.ts';
import { hasNeverSeenQuorum, hasStaleReservation, losesVolume, type MessageContext } from './rule-context.ts';
import { formatOperatorWarning, isAllowedAsOperator } from './operator.ts';
import { allow, type AllowOutcome, type RuleResult } from './rules/rule.ts';
import { MESSAGES } from './table.ts';
import type { Allow, Verdict } from './verdict.ts';
import { describeLeaderWithoutPod } from './messages/missing-voters.ts';
import {
  formatClusterName,
  formatGuardName,
  formatNames,
  getTargetName,
  describeSharedAddress,
  UNLESS_RETAINED,
} from './messages/format.ts';
import { formatRepairLink } from './messages/repair-page.ts';

/** Builds the verdict for a rule's result by adding the message and warnings. */
export function buildVerdict(context: MessageContext, outcome: RuleResult): Verdict {
  if (outcome.kind === 'allow') return buildAllowVerdict(context, outcome);
  const message = MESSAGES[outcome.reason].message(context);
  if (isAllowedAsOperator(context.situation)) return buildOperatorVerdict(context, message);
  return { ...outcome, member: context.memberId, message, warnings: buildClusterWarnings(context) };
}

/** Overrides a denial because the caller is etcd's operator. The reservation makes other deletions wait. */
function buildOperatorVerdict(context: MessageContext, denial: string): Allow {
  const message = formatOperatorWarning(denial);
  return {
    ...buildAllowVerdict(context, allow('ExemptCaller', { reserve: 'ifPossible' })),
    message,
    warnings: [message, ...buildClusterWarnings(context)],
  };
}

function buildAllowVerdict(context: MessageContext, outcome: AllowOutcome): Allow {
  const { reason, reserve } = outcome;
  const { message, allowedByPolicyMessage } = MESSAGES[reason];
  const formatMessage = allowedByPolicyMessage ?? message;
  // Don't reuse the target's reservation if it might expire before this deletion happens. Don't reuse it either if the
  // request is allowed only because no quorum was ever seen. In that case, the compare-and-swap that writes a new
  // reservation has to confirm that no other review has seen a quorum meanwhile.
  const needsNewReservation = hasStaleReservation(context) || (reserve === 'required' && hasNeverSeenQuorum(context));
  const reusedReservation = needsNewReservation ? null : context.targetReservation;
  return {
    ...outcome,
    reason: reserve === 'required' ? (reusedReservation?.reason ?? reason) : reason,
    member: context.memberId,
    message: toSingleLine(formatMessage(context)),
    warnings: buildAllowWarnings(context, outcome),
    reserve: context.situation.request.dryRun || reusedReservation !== null ? 'no' : reserve,
  };
}

function buildAllowWarnings(context: MessageContext, { reason, reserve, successor }: AllowOutcome): readonly string[] {
  const { data } = context.situation.target;
  const warnings = [
    ...(MESSAGES[reason].warnings?.(context) ?? []),
    ...buildClusterWarnings(context),
    describeCorruptAlarm(context),
    describeLeaderWithoutPod(context),
  ];
  // The rule `only-voter-warned` has its own warning about data loss. Its `reserve` is 'ifPossible', so this warning is
  // not added as well.
  const mayWarnOfDataLoss = reason !== 'NotAMember' && (reserve === 'required' || losesVolume(context));
  if (data.kind === 'lost' && mayWarnOfDataLoss) {
    const exception = data.viaClaimDeletion ? UNLESS_RETAINED : '';
    warnings.push(
      `${getTargetName(context)} keeps its data ${data.where}: the data is deleted with the pod${exception}.`,
    );
  }
  if (successor !== undefined) warnings.push(describeTransfer(context, successor));
  return warnings.map(toSingleLine).filter((text) => text !== '');
}

function describeTransfer(context: MessageContext, successor: string): string {
  const transfer = `of ${formatClusterName(context)} would be moved from ${getTargetName(context)} to ${successor} first`;
  return context.situation.isAuditMode
    ? `Audit mode transfers no leadership. When enforcing, leadership ${transfer}.`
    : `Leadership ${transfer}.`;
}

/** Returns the warning about a CORRUPT alarm, or an empty string if there is none. */
function describeCorruptAlarm(context: MessageContext): string {
  const { corrupt = [], hasCorruptAlarmWithoutMember = false } = context.view ?? {};
  if (corrupt.length === 0 && !hasCorruptAlarmWithoutMember) return '';
  const whose = corrupt.length === 0 ? 'that names no member' : `(member ${formatNames(corrupt)})`;
  return `${formatClusterName(context)} has a CORRUPT alarm ${whose}, and refuses writes: see ${formatRepairLink('an-alarm-is-raised')}.`;
}

/** Returns the warnings about the cluster that both allows and denials carry. */
function buildClusterWarnings(context: MessageContext): readonly string[] {
  if (context.view === null) return [];
  const warnings: string[] = [];
  // The decision is about the member that answers, so a wrong address would protect the wrong pod.
  const otherPodName = findMismatchedMemberName(context);
  if (otherPodName !== null) {
    warnings.push(
      `The member that answers for pod ${getTargetName(context)} calls itself ${otherPodName}: check the addresses of EtcdGuard ${formatGuardName(context)}.`,
    );
  }
  const addressConflict = describeSharedAddress(context.situation.pods);
  if (addressConflict !== null) warnings.push(`${addressConflict}: only one member can be asked there.`);
  const noSpaceMembers = context.view.noSpace;
  if (noSpaceMembers.length > 0) {
    warnings.push(
      `${formatClusterName(context)} has a NOSPACE alarm (member ${formatNames(noSpaceMembers)}): it refuses writes until it is defragmented and disarmed.`,
    );
  }
  return warnings;
}

/**
 * Returns the name of the member that answers at the target pod's address, if that name belongs to
 * another guarded pod. Otherwise returns null.
 */
function findMismatchedMemberName({ answer, situation }: MessageContext): string | null {
  if (answer?.kind !== 'status') return null;
  const name = answer.memberList?.find(({ id }) => id === answer.id)?.name;
  if (name === undefined || name === situation.target.name) return null;
  return situation.pods.some((guardedPod) => guardedPod.name === name) ? name : null;
}
