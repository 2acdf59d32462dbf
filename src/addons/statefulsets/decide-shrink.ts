import { toSingleLine } from '../../text/sanitize.ts';
import { formatDenial, type Advice, type DenialParts } from '../../text/denial.ts';
import { isExempt } from '../../decision/callers.ts';
import {
  getMemberName,
  countVotersToKeep,
  findRemainingVoters,
  type ClusterView,
  type MemberView,
} from '../../decision/cluster-view.ts';
import {
  buildUnprotectAdvice,
  UNPROTECTED_IN_AUDIT_MODE,
  type DeletionProtector,
} from '../../decision/messages/deletion-protection.ts';
import { formatSuspendCommand } from '../../decision/messages/guard-command.ts';
import { formatRepairLink } from '../../decision/messages/repair-page.ts';
import type { LastCopyRisk } from '../../decision/last-copy.ts';
import type { Caller, DataRetention, Guard, Reason } from '../../decision/situation.ts';
import type { Verdict } from '../../decision/verdict.ts';
import { formatNames, SINGLE_GUARD_ADVICE, describeMissingMemberList } from '../../decision/messages/format.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { buildObstacleAdvice } from '../../decision/messages/obstacle.ts';

const REMOVAL_LINK = formatRepairLink('a-member-will-never-come-back');

/** A request that removes pods from a StatefulSet: permanently, or all at once in order to recreate them. */
export interface Shrink {
  /** The name of the StatefulSet. */
  readonly name: string;
  readonly operation: 'scale' | 'delete' | 'recreate';
  /** The number of replicas before and after the request. */
  readonly from: number;
  readonly to: number;
  /** `spec.ordinals.start` before and after the request; absent if it does not change. */
  readonly firstOrdinals?: readonly [before: number, after: number];
  /** True if the retention policy deletes the PersistentVolumeClaims along with the pods or the StatefulSet. */
  readonly deletesClaims?: boolean;
  /** Set if `deletesClaims` is only assumed, because the claims could not be listed. */
  readonly areClaimsUnread?: true;
  /** Set if deletion protection keeps some of those claims. */
  readonly protectedBy?: DeletionProtector | undefined;
  /** Absent if the data of all removed pods is known to outlive them. */
  readonly dataLoss?: DataLoss | undefined;
  readonly user: Caller;
  /** The guards that select the pods. */
  readonly guards: readonly [Guard, ...Guard[]];
  /** The tool that applies the EtcdGuard, and would revert a patch; absent if none is known. */
  readonly guardManagedBy?: string | undefined;
  /** The step for voters that don't count although they may be healthy. */
  readonly voterAdvice?: Advice | null;
  /** Changes only the wording: in audit mode, no message may say that something is kept or denied. */
  readonly isAuditMode?: boolean;
}

/** The first of the removed pods whose data is, or may be, lost with it. */
export interface DataLoss {
  readonly pod: string;
  readonly data: Exclude<DataRetention, { readonly kind: 'retained' }>;
  /** True if the data of all of etcd's pods is known to be lost. */
  readonly isTotal: boolean;
}

/** The observed state of the etcd cluster, when exactly one guard selects the pods. */
export interface ClusterObservation {
  /** The pods that the request would remove. */
  readonly removedPods: readonly string[];
  readonly view: ClusterView;
  /** Why etcd could not be queried; null if it was. */
  readonly failure: string | null;
  /** Why the claims that the request deletes may hold the last good copy; absent if nothing suggests that. */
  readonly lastCopyRisk?: LastCopyRisk | undefined;
  /** The repair for voters that may have lost their nodes; null or absent if there are none. */
  readonly lostNodeRepair?: Advice | null;
  /** True if the failure to query etcd may go away by itself. */
  readonly isTransient?: boolean;
  /** True if the claim of some pod could not be read. */
  readonly hasUnreadClaim?: boolean;
  /** True if the pods form several clusters, and each removed pod answers or is already terminating. */
  readonly areInSeveralClusters?: boolean;
}

/** One verdict for all removed pods together. It uses the reasons of the decision table for pods. */
export interface ShrinkVerdict extends Pick<Verdict, 'kind' | 'message' | 'warnings'> {
  readonly reason: Reason | 'DeletionProtected';
}

/** Returns the verdict if it does not depend on etcd's state. Otherwise returns null, and `decideWithEtcd` decides. */
export function decideWithoutEtcd(shrink: Shrink): ShrinkVerdict | null {
  const verdict = isProtectedScaleDown(shrink) ? null : allowShutdown(shrink);
  return verdict ?? decideByCallerAndGuards(shrink);
}

/** True if a scale-down would delete protected claims. A deletion passes, so that no uninstall stops halfway. */
function isProtectedScaleDown(shrink: Shrink): shrink is Shrink & { readonly protectedBy: DeletionProtector } {
  return shrink.operation === 'scale' && shrink.protectedBy !== undefined;
}

/** Allows the request if its guards are suspended, or allow this shutdown. Returns null otherwise. */
function allowShutdown(shrink: Shrink): ShrinkVerdict | null {
  if (shrink.guards.every(({ suspended }) => suspended === true)) {
    return allowWithWarning(shrink, 'Suspended', 'unchecked: its EtcdGuard is suspended (spec.suspend)');
  }
  if (isShutdown(shrink) && shrink.guards.every(({ policy }) => policy.shutdown === 'Allow')) {
    const dataLossNote =
      shrink.deletesClaims && shrink.protectedBy === undefined
        ? `, and its data ${shrink.areClaimsUnread ? 'may be' : 'is'} deleted with its PVCs`
        : '';
    return allowWithWarning(
      shrink,
      'Suspended',
      `(policy.shutdown: Allow): etcd ${shrink.operation === 'recreate' ? 'may stop until the new pods run' : 'stops'}${dataLossNote}`,
    );
  }
  return null;
}

function decideByCallerAndGuards(shrink: Shrink): ShrinkVerdict | null {
  if (isExempt(shrink.user, shrink.guards)) {
    const note =
      shrink.operation === 'recreate' && !shrink.isAuditMode
        ? ". The controller's deletions are still checked: suspend the EtcdGuard, or they stop halfway"
        : '';
    return allowWithWarning(shrink, 'ExemptCaller', `unchecked: policy.exempt names the caller${note}`);
  }
  if (shrink.guards.length === 1) return null;
  const guardNames = formatNames(shrink.guards.map(toObjectKey));
  const why = `${describeShrink(shrink)} ${formatDenied(shrink)}: ${shrink.guards.length} EtcdGuards select its pods (${guardNames}).`;
  return deny('AmbiguousGuard', { why: [why], next: [SINGLE_GUARD_ADVICE] });
}

/**
 * Denies a StatefulSet change up front if it would stop halfway because a pod deletion is denied (see "StatefulSets" in
 * docs/dev/decision.md). Each pod deletion is still reviewed, and that is the real protection. So the review of the
 * StatefulSet needs no proof and writes no reservation.
 */
export function decideWithEtcd(shrink: Shrink, observation: ClusterObservation): ShrinkVerdict {
  return isProtectedScaleDown(shrink) && !removesOnlyFormerVoters(observation)
    ? denyProtectedScaleDown(shrink, shrink.protectedBy)
    : decideByCluster(shrink, observation);
}

/** True if etcd has a leader, and lists no voter in the pods that the request removes. */
function removesOnlyFormerVoters({ removedPods, view, lastCopyRisk }: ClusterObservation): boolean {
  return (
    view.memberListState === 'agreed' &&
    view.leader.kind === 'confirmed' &&
    lastCopyRisk === undefined &&
    getVotersInPods(removedPods, view).length === 0
  );
}

function denyProtectedScaleDown(shrink: Shrink, protector: DeletionProtector): ShrinkVerdict {
  const policy = '{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}';
  const removeMembers: Advice = [`for fewer members, remove them from a healthy etcd first: see ${REMOVAL_LINK}`];
  const claims = `PVCs of etcd cluster ${toObjectKey(protector)}`;
  const why = shrink.isAuditMode
    ? `${describeShrink(shrink)} deletes ${claims} (whenScaled: Delete). ${UNPROTECTED_IN_AUDIT_MODE}`
    : `${describeShrink(shrink)} would delete ${claims}, which has deletion protection (whenScaled: Delete).`;
  return deny('DeletionProtected', {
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

function decideByCluster(shrink: Shrink, observation: ClusterObservation): ShrinkVerdict {
  const { removedPods, view, failure, lastCopyRisk } = observation;
  const cluster = `etcd cluster ${toObjectKey(shrink.guards[0])}`;
  if (failure === null && removedPods.length === 0 && !mayDeleteData(shrink, view)) {
    return allow('NotRunningHere', `${describeShrink(shrink)} removes no pod.`);
  }
  const unverifiableCause = failure ?? describeMissingMemberList(view.memberListState) ?? describeMissingLeader(view);
  if (unverifiableCause !== null)
    return decideUnverifiable(shrink, observation, `${cluster} can't be checked (${unverifiableCause})`);
  if (lastCopyRisk !== undefined) {
    const why = `${describeShrink(shrink)} may delete the last good copy of ${cluster}: ${lastCopyRisk.cause}.`;
    return deny('Unverifiable', {
      why: [why, describeDataLoss(shrink)],
      next: lastCopyRisk.buildAdvice(shrink.guards[0]),
    });
  }
  return decideByVoters(shrink, getVotersInPods(removedPods, view), observation);
}

/**
 * True if the request deletes claims that might hold data. A claim holds data even while its pod does not run.
 * `whenScaled` deletes a claim only with its pod, so it takes none from a StatefulSet without replicas.
 */
function mayDeleteData({ operation, deletesClaims, from, guards }: Shrink, view: ClusterView): boolean {
  const hasSeenEtcd = guards[0].neverSawQuorum !== true || view.leader.kind === 'leaderless';
  return deletesClaims === true && (from > 0 || operation === 'delete') && hasSeenEtcd;
}

/** Decides by the number of healthy voters that would remain. */
function decideByVoters(
  shrink: Shrink,
  removedVoters: readonly MemberView[],
  observation: ClusterObservation,
): ShrinkVerdict {
  const { view, hasUnreadClaim } = observation;
  const cluster = `etcd cluster ${toObjectKey(shrink.guards[0])}`;
  if (removedVoters.length === 0) {
    return allow('NotAMember', `${describeShrink(shrink)} removes no voter of ${cluster}.`);
  }
  const removedIds = removedVoters.map(({ id }) => id);
  const { healthy, lagging, losingData } = findRemainingVoters(view, removedIds);
  // Lag is ignored here, because the review of each pod checks it.
  const remainingCount = healthy.length + lagging.length;
  const requiredCount = Math.max(...removedVoters.map((member) => countVotersToKeep(view, member)));
  if (remainingCount < requiredCount) {
    const dataLossNote =
      losingData.length === 0
        ? ''
        : ` besides ${formatNames(losingData.map(getMemberName))}, whose ${hasUnreadClaim ? "PVCs can't all be read" : 'data is about to be deleted'}`;
    const voterSummary = `${remainingCount} of ${view.voters} voters would stay healthy${dataLossNote}; it needs ${requiredCount}`;
    return decideTooFewVoters(
      shrink,
      observation,
      { removedCount: removedVoters.length, remainingCount },
      voterSummary,
    );
  }
  const verdict = allow('Spared', `${describeShrink(shrink)} leaves ${cluster} its quorum.`);
  if (shrink.operation === 'recreate') return verdict;
  const removedNames = formatNames(removedVoters.map((member) => `${getMemberName(member)} (${member.id})`));
  return {
    ...verdict,
    warnings: [
      `${cluster} still counts ${removedNames} among its voters, so it can spare fewer. Next: etcdctl member remove ID (${REMOVAL_LINK})`,
    ],
  };
}

/** True if the change stops etcd on purpose. A Recreate update that may lose data is assumed to be a mistake. */
function isShutdown({ operation, to, dataLoss }: Shrink): boolean {
  return operation === 'recreate' ? dataLoss === undefined : to === 0;
}

/** Decides by the policy when etcd's health can't be determined. */
function decideUnverifiable(shrink: Shrink, observation: ClusterObservation, why: string): ShrinkVerdict {
  if (canAllowUnverified(shrink, observation) || risksOnlyDowntime(shrink, observation))
    return allowWithWarning(shrink, 'Unverifiable', `by policy, although ${why}`);
  if (shrink.from === 0 && shrink.deletesClaims) return denyClaimsOfStoppedSet(shrink);
  const repair = observation.lostNodeRepair && shrink.to > 0 ? [observation.lostNodeRepair] : [];
  return deny('Unverifiable', {
    why: [`${describeShrink(shrink)} ${formatDenied(shrink)}: ${why}.`, describeDataLoss(shrink)],
    next: [shrink.voterAdvice ?? buildRetryAdvice(observation), ...repair, ...buildAdvice(shrink)],
  });
}

function buildRetryAdvice({ failure, isTransient }: ClusterObservation): Advice {
  if (failure === null) return buildObstacleAdvice(null);
  return buildObstacleAdvice({ kind: isTransient ? 'ReadFailed' : 'Misconfigured' });
}

/** Denies the deletion of a StatefulSet that has no replicas but owns claims. No retry would find its members. */
function denyClaimsOfStoppedSet(shrink: Shrink): ShrinkVerdict {
  const { name, guards, areClaimsUnread } = shrink;
  const fate = areClaimsUnread ? "can't be listed, and may be" : 'would be';
  const retry = areClaimsUnread ? [buildObstacleAdvice({ kind: 'ReadFailed' })] : [];
  return deny('Unverifiable', {
    why: [
      `Deleting StatefulSet ${name} ${formatDenied(shrink)}: it has no replicas, but its PVCs ${fate} deleted with it (persistentVolumeClaimRetentionPolicy).`,
      `They may hold the only data of etcd cluster ${toObjectKey(guards[0])}.`,
    ],
    next: [...retry, ['to keep the PVCs, add --cascade=orphan'], buildSuspendAdvice(shrink, 'delete the data')],
  });
}

/** True if the policy accepts downtime, and the request removes an only voter or pods of several clusters, not their data. */
function risksOnlyDowntime(
  { guards: [guard], operation, from, deletesClaims, dataLoss }: Shrink,
  { failure, areInSeveralClusters = false }: ClusterObservation,
): boolean {
  const isOnlyVoter = from === 1 && guard.hadOneVoter === true && (guard.voters ?? 1) === 1;
  const isRepair = isOnlyVoter || (operation === 'scale' && areInSeveralClusters);
  const keepsData = deletesClaims !== true && dataLoss === undefined;
  return [guard.policy.quorum === 'Warn', failure === null, isRepair, keepsData].every(Boolean);
}

/** True if `policy.unknown` allows the request although etcd's health can't be determined. */
function canAllowUnverified(
  { guards: [{ policy, neverSawQuorum }], deletesClaims }: Shrink,
  { view, isTransient }: ClusterObservation,
): boolean {
  if (policy.unknown === 'Allow') return !deletesClaims;
  // `AllowUntilSeen` assumes that an etcd whose quorum was never seen has no data. But data might exist if members
  // answer without a leader, or if etcd-guard itself failed to query them.
  if (deletesClaims && (isTransient === true || view.leader.kind === 'leaderless')) return false;
  return policy.unknown === 'AllowUntilSeen' && neverSawQuorum === true;
}

/** Returns the voters that run, or may run, in these pods. */
function getVotersInPods(pods: readonly string[], view: ClusterView): readonly MemberView[] {
  const ids = new Set(pods.flatMap((pod) => view.candidateMemberIds(pod)));
  return view.members.filter(({ id, learner }) => !learner && ids.has(id));
}

function describeMissingLeader({ leader }: ClusterView): string | null {
  return leader.kind === 'confirmed' ? null : 'no quorum of voters agrees on a leader';
}

/**
 * Denies a change that leaves too few voters. `quorum: Warn` allows it unless claims would be deleted, because that
 * policy accepts downtime but not data loss.
 */
function decideTooFewVoters(
  shrink: Shrink,
  { view, lostNodeRepair }: ClusterObservation,
  { removedCount, remainingCount }: Readonly<Record<'removedCount' | 'remainingCount', number>>,
  voterSummary: string,
): ShrinkVerdict {
  const cluster = `etcd cluster ${toObjectKey(shrink.guards[0])}`;
  const effect = remainingCount < view.quorum ? `would stop ${cluster}` : `would leave ${cluster} too few voters`;
  // Once the quorum is lost, the remaining deletions are denied. Recreate creates no pod until all old ones are gone,
  // so the update would never finish.
  const wouldStall = shrink.operation === 'recreate' && removedCount > 1;
  if (shrink.guards[0].policy.quorum === 'Warn' && !shrink.deletesClaims && !wouldStall) {
    return allowWithWarning(shrink, 'QuorumAtRisk', `by policy, although it ${effect} (${voterSummary})`);
  }
  const why = [`${describeShrink(shrink)} ${effect}.`, describeDataLoss(shrink)];
  // No repair helps if the change leaves too few voters even when all are healthy.
  const repair = view.voters - removedCount >= view.quorum ? lostNodeRepair : null;
  const voterSteps = shrink.to > 0 ? [shrink.voterAdvice, repair].flatMap((step) => (step ? [step] : [])) : [];
  const next = [...voterSteps, ...buildAdvice(shrink)];
  return deny('QuorumAtRisk', { why, next, details: voterSummary });
}

function describeDataLoss(shrink: Shrink): string {
  const { deletesClaims, dataLoss } = shrink;
  if (dataLoss?.isTotal) return `All of its data would be lost: ${describeLocation(dataLoss)}.`;
  return deletesClaims
    ? 'The PVCs of its pods would be deleted with them (persistentVolumeClaimRetentionPolicy).'
    : describeLossByRecreation(shrink);
}

/** Says why a Recreate update does not count as a shutdown. Empty for any other request. */
function describeLossByRecreation({ operation, dataLoss }: Shrink): string {
  if (operation !== 'recreate' || dataLoss === undefined) return '';
  const verb = dataLoss.data.kind === 'lost' ? 'is' : 'may be';
  return `The data of ${dataLoss.pod} ${verb} lost with its pod: ${describeLocation(dataLoss)}.`;
}

function describeLocation({ data }: DataLoss): string {
  return data.kind === 'lost' ? `it is ${data.where}` : data.why;
}

/** Returns advice on how to reduce the number of members safely, or to stop etcd. */
function buildAdvice(shrink: Shrink): readonly Advice[] {
  const { operation, to, firstOrdinals } = shrink;
  const stopAdvice = buildSuspendAdvice(shrink, describeUncheckedShrink(shrink));
  if (operation === 'delete') return [['to keep the pods, add --cascade=orphan'], stopAdvice];
  if (operation === 'recreate')
    return [['to replace one pod at a time, set updateStrategy to RollingUpdate'], stopAdvice];
  if (to === 0) return [stopAdvice];
  const removalStep =
    firstOrdinals === undefined ? 'for fewer members, remove them' : 'remove one pod at a time, and remove its member';
  return [[`${removalStep} from etcd first: see ${REMOVAL_LINK}`], stopAdvice];
}

/** Says what the request does once the EtcdGuard is suspended. */
function describeUncheckedShrink({ dataLoss, deletesClaims, protectedBy }: Shrink): string {
  if (dataLoss?.isTotal) return 'stop etcd and lose its data';
  const mayLoseData = dataLoss !== undefined || (deletesClaims === true && protectedBy === undefined);
  return mayLoseData ? 'stop etcd, and can afford to lose the data of these pods' : 'stop etcd';
}

/** Flux applies nothing of a commit whose dry run is refused, so `suspend` has to be in place before the shrink. */
function buildSuspendAdvice({ guards: [guard], guardManagedBy }: Shrink, intent: string): Advice {
  const how =
    guardManagedBy === undefined
      ? ''
      : ` (${guardManagedBy} manages the EtcdGuard: set spec.suspend there, in an earlier commit)`;
  return [`if you mean to ${intent}, suspend its EtcdGuard, then retry${how}`, formatSuspendCommand(guard)];
}

/** Builds a verdict that allows the request and shows the reason to the caller as a warning. */
function allowWithWarning(shrink: Shrink, reason: Reason, why: string): ShrinkVerdict {
  const verdict = allow(reason, `${describeShrink(shrink)} is allowed ${why}.`);
  const { dataLoss } = shrink;
  const lossWarning = dataLoss?.isTotal
    ? `All data of etcd cluster ${toObjectKey(shrink.guards[0])} is lost with its pods: ${describeLocation(dataLoss)}.`
    : describeLossByRecreation(shrink);
  return {
    ...verdict,
    warnings: [verdict.message, toSingleLine(lossWarning), describeProtection(shrink)].filter((text) => text !== ''),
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

function allow(reason: Reason, message: string): ShrinkVerdict {
  return { kind: 'allow', reason, message: toSingleLine(message), warnings: [] };
}

function deny(reason: ShrinkVerdict['reason'], denial: DenialParts): ShrinkVerdict {
  return { kind: 'deny', reason, message: formatDenial(denial), warnings: [] };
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
