import { getMemberName, type MemberView } from '../decision/cluster-view.ts';
import {
  buildDisposableDataAdvice,
  buildUnprotectAdvice,
  SNAPSHOT_ADVICE,
  UNPROTECTED_IN_AUDIT_MODE,
  type DeletionProtector,
} from '../decision/messages/deletion-protection.ts';
import { formatNames, SINGLE_GUARD_ADVICE, describeMissingMemberList } from '../decision/messages/format.ts';
import { formatSuspendCommand } from '../decision/messages/guard-command.ts';
import { buildObstacleAdvice } from '../decision/messages/obstacle.ts';
import { formatRepairLink } from '../decision/messages/repair-page.ts';
import type { Verdict } from '../decision/verdict.ts';
import { toObjectKey } from '../kubernetes/guards/names.ts';
import { formatDenial, type Advice, type DenialParts } from '../text/denial.ts';
import { toSingleLine } from '../text/sanitize.ts';
import {
  losesDataByPausing,
  type ClusterOutcome,
  type RequestOutcome,
  type TooFewVoters,
  type Unverifiable,
} from './rules.ts';
import type { ClusterObservation, DataLoss, Shrink } from './shrink.ts';

const SHRINK_LINK = 'docs/repair/members.md#shrink-an-etcd-cluster';

type Explanation = Pick<Verdict, 'message' | 'warnings'>;

export function explainRequestOutcome(outcome: RequestOutcome, shrink: Shrink): Explanation {
  switch (outcome.reason) {
    case 'Suspended':
      return outcome.by === 'suspend'
        ? toWarning(shrink, 'unchecked: its EtcdGuard is suspended (spec.suspend)')
        : explainShutdown(shrink);
    case 'ExemptCaller':
      return explainExemptCaller(shrink);
    case 'AmbiguousGuard':
      return explainAmbiguousGuard(shrink);
  }
}

export function explainClusterOutcome(
  outcome: ClusterOutcome,
  shrink: Shrink,
  observation: ClusterObservation,
): Explanation {
  switch (outcome.reason) {
    case 'DeletionProtected':
      return explainProtectedScaleDown(shrink, outcome.protector);
    case 'NotRunningHere':
      return toMessage(`${describeShrink(shrink)} removes no pod.`);
    case 'NotAMember':
      return toMessage(`${describeShrink(shrink)} removes no voter of ${describeCluster(shrink)}.`);
    case 'Unverifiable':
      return explainUnverifiable(outcome, shrink, observation);
    case 'QuorumAtRisk':
      return explainTooFewVoters(outcome, shrink, observation);
    case 'Spared':
      return explainSpared(shrink, outcome.removedVoters, observation);
  }
}

function explainShutdown(shrink: Shrink): Explanation {
  const effect = shrink.operation === 'recreate' ? 'may stop until the new pods run' : 'stops';
  const dataLossNote =
    shrink.deletesClaims && shrink.protectedBy === undefined
      ? `, and its data ${shrink.areClaimsUnread ? 'may be' : 'is'} deleted with its PVCs`
      : '';
  return toWarning(shrink, `(policy.shutdown: Allow): etcd ${effect}${dataLossNote}`);
}

function explainExemptCaller(shrink: Shrink): Explanation {
  const note =
    shrink.operation === 'recreate' && !shrink.isAuditMode
      ? ". The controller's deletions are still checked, and stop halfway to keep etcd running. If etcd may stop, suspend the EtcdGuard"
      : '';
  return toWarning(shrink, `unchecked: policy.exempt names the caller${note}`);
}

function explainAmbiguousGuard(shrink: Shrink): Explanation {
  const guardNames = formatNames(shrink.guards.map(toObjectKey));
  const why = `${describeShrink(shrink)} ${formatDenied(shrink)}: ${shrink.guards.length} EtcdGuards select its pods (${guardNames}).`;
  return toDenial({ why: [why], next: [SINGLE_GUARD_ADVICE] });
}

function explainProtectedScaleDown(shrink: Shrink, protector: DeletionProtector): Explanation {
  const policy = '{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}';
  const removeMembers: Advice = [`for fewer members, remove them from a healthy etcd first: see ${SHRINK_LINK}`];
  const claims = `PVCs of etcd cluster ${toObjectKey(protector)}`;
  const why = shrink.isAuditMode
    ? `${describeShrink(shrink)} deletes ${claims} (whenScaled: Delete). ${UNPROTECTED_IN_AUDIT_MODE}`
    : `${describeShrink(shrink)} would delete ${claims}, which has deletion protection (whenScaled: Delete).`;
  return toDenial({
    why: [why],
    next: [
      ...(shrink.to === 0 ? [] : [removeMembers]),
      [
        `to keep the PVCs, change the retention policy, also in the chart (${formatRepairLink('update-the-chart-or-the-manifests')}), then retry`,
        `kubectl patch statefulset ${shrink.name} -n ${protector.namespace} --type=merge -p '${policy}'`,
      ],
      buildUnprotectAdvice(protector),
    ],
  });
}

function explainUnverifiable(
  { kind, lastCopyRisk }: Unverifiable,
  shrink: Shrink,
  observation: ClusterObservation,
): Explanation {
  const cluster = describeCluster(shrink);
  if (lastCopyRisk !== undefined) {
    const why = `${describeShrink(shrink)} may delete the last good copy of ${cluster}: ${lastCopyRisk.cause}.`;
    return toDenial({ why: [why, describeDataLoss(shrink)], next: lastCopyRisk.buildAdvice(shrink.guards[0]) });
  }
  const why = `${cluster} can't be checked (${describeUnverifiableCause(observation)})`;
  if (kind === 'allow') return toWarning(shrink, `by policy, although ${why}`);
  if (shrink.from === 0 && shrink.deletesClaims) return explainClaimsOfStoppedSet(shrink);
  const repair = observation.lostNodeRepair && shrink.to > 0 ? [observation.lostNodeRepair] : [];
  return toDenial({
    why: [`${describeShrink(shrink)} ${formatDenied(shrink)}: ${why}.`, describeDataLoss(shrink)],
    next: [shrink.voterAdvice ?? buildRetryAdvice(observation), ...repair, ...buildAdvice(shrink)],
  });
}

function describeUnverifiableCause({ failure, view }: ClusterObservation): string {
  return failure ?? describeMissingMemberList(view.memberListState) ?? 'no quorum of voters agrees on a leader';
}

function buildRetryAdvice({ failure, isTransient }: ClusterObservation): Advice {
  if (failure === null) return buildObstacleAdvice(null);
  return buildObstacleAdvice({ kind: isTransient ? 'ReadFailed' : 'Misconfigured' });
}

/** Explains the denied deletion of a StatefulSet that has no replicas but owns claims. No retry would find its members. */
function explainClaimsOfStoppedSet(shrink: Shrink): Explanation {
  const { name, guards, areClaimsUnread } = shrink;
  const fate = areClaimsUnread ? "can't be listed, and may be" : 'would be';
  const retry = areClaimsUnread ? [buildObstacleAdvice({ kind: 'ReadFailed' })] : [];
  return toDenial({
    why: [
      `Deleting StatefulSet ${name} ${formatDenied(shrink)}: it has no replicas, but its PVCs ${fate} deleted with it (persistentVolumeClaimRetentionPolicy).`,
      `They may hold the only data of etcd cluster ${toObjectKey(guards[0])}.`,
    ],
    next: [...retry, ['to keep the PVCs, add --cascade=orphan'], buildSuspendAdvice(shrink, 'delete the data')],
  });
}

function explainTooFewVoters(
  { kind, removedCount, remainingCount, requiredCount, losingData, isDataProtected }: TooFewVoters,
  shrink: Shrink,
  { view, lostNodeRepair, hasUnreadClaim }: ClusterObservation,
): Explanation {
  const dataLossNote =
    losingData.length === 0
      ? ''
      : ` besides ${formatNames(losingData.map(getMemberName))}, whose ${hasUnreadClaim ? "PVCs can't all be read" : 'data is about to be deleted'}`;
  const voterSummary = `${remainingCount} of ${view.voters} voters would stay healthy${dataLossNote}; it needs ${requiredCount}`;
  const cluster = describeCluster(shrink);
  const effect = remainingCount < view.quorum ? `would stop ${cluster}` : `would leave ${cluster} too few voters`;
  if (kind === 'allow') return toWarning(shrink, `by policy, although it ${effect} (${voterSummary})`);
  if (isDataProtected) return toDenial({ ...describeProtectedData(shrink, effect), details: voterSummary });
  const why = [`${describeShrink(shrink)} ${effect}.`, describeDataLoss(shrink)];
  const mayPassOnceRead = hasUnreadClaim && remainingCount + losingData.length >= requiredCount;
  const retry: readonly Advice[] = mayPassOnceRead ? [['retry once etcd-guard can read the PVCs']] : [];
  // No repair helps if the change leaves too few voters even when all are healthy.
  const repair = view.voters - removedCount >= view.quorum ? lostNodeRepair : null;
  const voterSteps = shrink.to > 0 ? [shrink.voterAdvice, repair].flatMap((step) => (step ? [step] : [])) : [];
  return toDenial({ why, next: [...retry, ...voterSteps, ...buildAdvice(shrink)], details: voterSummary });
}

/** Describes a request that `quorum: Warn` would allow if the data outlived the pods. */
function describeProtectedData(shrink: Shrink, effect: string): DenialParts {
  const { dataLoss, operation, to, guards } = shrink;
  const loss = dataLoss && `The data of ${dataLoss.pod} would be lost with its pod: ${describeLocation(dataLoss)}.`;
  const removal = operation === 'scale' && to > 0 ? [buildRemovalAdvice(shrink)] : [];
  return {
    why: [loss ?? '', `${describeShrink(shrink)} ${effect}.`],
    next: [...removal, SNAPSHOT_ADVICE, buildDisposableDataAdvice(guards[0])],
  };
}

function explainSpared(
  shrink: Shrink,
  removedVoters: readonly MemberView[],
  { view }: ClusterObservation,
): Explanation {
  const cluster = describeCluster(shrink);
  const explanation = toMessage(`${describeShrink(shrink)} leaves ${cluster} its quorum.`);
  if (shrink.operation === 'recreate') return explanation;
  const removedNames = formatNames(removedVoters.map((member) => `${getMemberName(member)} (${member.id})`));
  const next = `Next: etcdctl member remove ID (${formatRepairLink('a-member-will-never-come-back')})`;
  const warning = view.fromMetrics?.isListEstimated
    ? `Unless you have removed ${removedNames} from ${cluster}, it can spare fewer voters than etcd-guard assumes. ${next}`
    : `${cluster} still counts ${removedNames} among its voters, so it can spare fewer. ${next}`;
  return { ...explanation, warnings: [warning] };
}

function describeDataLoss(shrink: Shrink): string {
  const { deletesClaims, dataLoss } = shrink;
  if (dataLoss?.isTotal) return `All of its data would be lost: ${describeLocation(dataLoss)}.`;
  if (deletesClaims) return 'The PVCs of its pods would be deleted with them (persistentVolumeClaimRetentionPolicy).';
  return dataLoss && losesDataByPausing(shrink) ? describeLossOfPod(dataLoss) : describeLossByRecreation(shrink);
}

/** Says why a Recreate update does not count as a shutdown. Empty for any other request. */
function describeLossByRecreation({ operation, dataLoss }: Shrink): string {
  return operation === 'recreate' && dataLoss !== undefined ? describeLossOfPod(dataLoss) : '';
}

function describeLossOfPod(dataLoss: DataLoss): string {
  const verb = dataLoss.data.kind === 'lost' ? 'is' : 'may be';
  return `The data of ${dataLoss.pod} ${verb} lost with its pod: ${describeLocation(dataLoss)}.`;
}

function describeLocation({ data }: DataLoss): string {
  return data.kind === 'lost' ? `it is ${data.where}` : data.why;
}

/** Returns advice on how to reduce the number of members safely, or to stop etcd. */
function buildAdvice(shrink: Shrink): readonly Advice[] {
  const { operation, to } = shrink;
  const stopAdvice = buildSuspendAdvice(shrink, describeUncheckedShrink(shrink));
  if (operation === 'delete') return [['to keep the pods, add --cascade=orphan'], stopAdvice];
  if (operation === 'recreate')
    return [['to replace one pod at a time, set updateStrategy to RollingUpdate'], stopAdvice];
  return to === 0 ? [stopAdvice] : [buildRemovalAdvice(shrink), stopAdvice];
}

function buildRemovalAdvice({ firstOrdinals }: Shrink): Advice {
  const removalStep =
    firstOrdinals === undefined ? 'for fewer members, remove them' : 'remove one pod at a time, and remove its member';
  return [`${removalStep} from etcd first: see ${SHRINK_LINK}`];
}

/** Says what the request does once the EtcdGuard is suspended. */
function describeUncheckedShrink({ dataLoss, deletesClaims, protectedBy }: Shrink): string {
  if (dataLoss?.isTotal) return 'stop etcd and lose its data';
  const mayLoseData = dataLoss !== undefined || (deletesClaims === true && protectedBy === undefined);
  return mayLoseData ? 'stop etcd, and can afford to lose the data of these pods' : 'stop etcd';
}

/** Flux applies nothing of a commit whose dry run is refused, so `suspend` has to be in place before the shrink. */
function buildSuspendAdvice({ guards: [guard] }: Shrink, intent: string): Advice {
  const how =
    guard.managedBy === undefined
      ? ''
      : ` (${guard.managedBy} manages the EtcdGuard: set spec.suspend there, in an earlier commit)`;
  return [`if you mean to ${intent}, suspend its EtcdGuard, then retry${how}`, formatSuspendCommand(guard)];
}

/** Says why the request is allowed, in a warning that the caller sees. */
function toWarning(shrink: Shrink, why: string): Explanation {
  const message = toSingleLine(`${describeShrink(shrink)} is allowed ${why}.`);
  const { dataLoss } = shrink;
  const lossWarning = dataLoss?.isTotal
    ? `All data of ${describeCluster(shrink)} is lost with its pods: ${describeLocation(dataLoss)}.`
    : describeLossByRecreation(shrink);
  return {
    message,
    warnings: [message, toSingleLine(lossWarning), describeProtection(shrink)].filter((text) => text !== ''),
  };
}

/** Says what becomes of a deleted StatefulSet's claims. Empty if they have no deletion protection. */
function describeProtection({ protectedBy, operation, isAuditMode, areClaimsUnread }: Shrink): string {
  if (protectedBy === undefined || operation !== 'delete') return '';
  if (isAuditMode)
    return `Its data ${areClaimsUnread ? 'may be' : 'is'} deleted with its PVCs. ${UNPROTECTED_IN_AUDIT_MODE}`;
  const { name, namespace } = protectedBy;
  return `Deletion protection keeps its PVCs. To keep them permanently, or to delete them: kubectl describe etcdguard ${name} -n ${namespace}`;
}

function toMessage(text: string): Explanation {
  return { message: toSingleLine(text), warnings: [] };
}

function toDenial(denial: DenialParts): Explanation {
  return { message: formatDenial(denial), warnings: [] };
}

function describeCluster({ guards }: Shrink): string {
  return `etcd cluster ${toObjectKey(guards[0])}`;
}

function formatDenied({ isAuditMode }: Shrink): string {
  return isAuditMode ? 'would be denied' : 'is denied';
}

function describeShrink({ operation, name, from, to, firstOrdinals }: Shrink): string {
  if (operation === 'delete') return `Deleting StatefulSet ${name} with its pods`;
  if (operation === 'recreate') return `Updating StatefulSet ${name} with updateStrategy Recreate`;
  if (firstOrdinals === undefined || to === 0) {
    return `Scaling StatefulSet ${name} from ${from} to ${to}`;
  }
  const [before, after] = firstOrdinals;
  return `Changing the ordinals of StatefulSet ${name} from ${formatOrdinals(before, from)} to ${formatOrdinals(after, to)}`;
}

function formatOrdinals(first: number, replicas: number): string {
  return replicas === 1 ? `${first}` : `${first}-${first + replicas - 1}`;
}
