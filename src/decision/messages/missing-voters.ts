import type { Advice } from '../../text/denial.ts';
import { countRequiredVoters, type MessageContext } from '../rule-context.ts';
import { isLeader, getMemberName, type MemberView } from '../cluster-view.ts';
import { describeHealthProblem } from './causes.ts';
import { buildSuspendWithWarning, formatGuardCommand, formatSuspendCommand } from './guard-command.ts';
import {
  formatReservationAge,
  formatGuardName,
  formatNames,
  MAX_NAMES_SHOWN,
  formatReservationExpiry,
  describeSharedAddress,
  formatRetrySuffix,
} from './format.ts';
import { findDeletedOwnerAdvice } from './deletion-protection.ts';
import { mayAnswerSoon } from './lost-node-repair.ts';
import { listElsewhereAdvice } from './out-of-reach.ts';
import { listProxyAdvice } from './proxy.ts';
import { formatRepairLink } from './repair-page.ts';
import { buildReplaceAdvice, findReplaceAdvice, pointToReplacement } from './replace-command.ts';
import { describeSurplusMembers } from './surplus-members.ts';
import { describeTlsSwitch } from './tls-switch.ts';
import { buildEndedLogAdvice, buildOutdatedPodAdvice, buildUnhealthyAdvice } from './unhealthy-member.ts';
import { describeUnseenMember, listUnseenMembers } from './unstarted-member.ts';

/** A clause that explains why a voter does not count towards the quorum, and the suggested steps. */
interface MissingVoter {
  readonly cause: string;
  readonly next: readonly [Advice, ...Advice[]];
  /** Set if the voter was taken down on purpose and will come back by itself. */
  readonly isTransient?: true;
  /** Set if the first step in `next` says no more than that the voter has to come back. */
  readonly hasGenericAdvice?: true;
}

/** The combined explanation for all voters that don't count towards the quorum. */
interface MissingVoters {
  readonly causes: readonly string[];
  readonly next: readonly Advice[];
  readonly isTransient: boolean;
}

/** Describes the voters, other than the one to be deleted, that don't count towards the quorum. */
export function describeMissingVoters(context: MessageContext): MissingVoters {
  const members = (context.view?.members ?? []).filter(
    (item) => !item.learner && item.id !== context.memberId && !context.remainingHealthyVoters.includes(item),
  );
  const tlsSwitch = describeTlsSwitch(context);
  if (tlsSwitch !== null && members.every(({ pods }) => pods.some((pod) => tlsSwitch.pods.includes(pod)))) {
    const cause = `only some members serve TLS, so ${formatNames(tlsSwitch.pods)} can't be checked`;
    return { causes: [cause], next: tlsSwitch.next, isTransient: false };
  }
  const surplus = describeSurplusMembers(members, context);
  const others = members.filter((member) => !surplus?.members.includes(member));
  const { causes, next, isTransient } = describeVoters(others, context);
  if (surplus !== null)
    return { causes: [surplus.cause, ...causes], next: [...surplus.next, ...next.slice(0, 1)], isTransient: false };
  const elsewhere = [...listElsewhereAdvice(context.situation), ...listRemovalAdvice(context)].slice(0, 1);
  return describeStalledRecreate(members, context) ?? { causes, next: [...next, ...elsewhere], isTransient };
}

/** Offers a way out while a tool removes etcd pod by pod: the pod that went first will never be healthy again. */
function listRemovalAdvice({ guard, situation }: MessageContext): readonly Advice[] {
  if (guard?.wasJustHealthy === true) return [];
  const pod = situation.pods.find(({ goesForGood }) => goesForGood);
  const text = `no controller makes ${pod?.name} anew. If etcd is being removed, suspend the EtcdGuard`;
  return guard === null || pod === undefined ? [] : [buildSuspendWithWarning(text, guard)];
}

/** Describes a StatefulSet's `Recreate` update that is stuck halfway, so waiting won't help. Null if there is none. */
function describeStalledRecreate(members: readonly MemberView[], { guard }: MessageContext): MissingVoters | null {
  const set = guard?.statefulSets?.find(({ isRecreating }) => isRecreating);
  if (guard === null || set === undefined || members.length === 0) return null;
  const patch = `'{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}'`;
  return {
    causes: [
      `StatefulSet ${set.name} has updateStrategy Recreate, and brings no member back while an outdated pod is left`,
    ],
    next: [
      [
        `replace one pod at a time (change the chart or the manifests too: see ${formatRepairLink('update-the-chart-or-the-manifests')})`,
        `kubectl patch statefulset ${set.name} -n ${guard.namespace} -p ${patch}`,
      ],
      ['if you mean to stop etcd, suspend its EtcdGuard until all pods are new', formatSuspendCommand(guard)],
    ],
    isTransient: false,
  };
}

function describeVoters(members: readonly MemberView[], context: MessageContext): MissingVoters {
  const descriptions = members
    .slice(0, MAX_NAMES_SHOWN)
    .map(
      (item) =>
        describeDrainedMember(item, context) ??
        describeDisruptedMember(item, context) ??
        describeMemberWithoutPod(item, context) ??
        describeUnhealthyMember(item, context),
    );
  const causes = descriptions.map((item) => item.cause);
  const isTransient = descriptions.every((item) => item.isTransient === true);
  if (descriptions.length <= 1) return { causes, isTransient, next: descriptions.flatMap((item) => item.next) };
  // For several voters, say how many of those that are down are needed, then add each first step unless it is generic.
  const neededCount = countRequiredVoters(context) - context.remainingHealthyVoters.length;
  const canComeBack = (member: MemberView) =>
    member.problem?.kind === 'NoPod' ? describeDeletedMember(member, context) !== null : member.problem !== null;
  const down = members.filter(canComeBack).map(getMemberName);
  const voterNames = `${neededCount < down.length ? `${neededCount} of ` : ''}${formatNames(down)}`;
  const retry = neededCount <= down.length ? formatRetrySuffix(context) : '';
  const comeBack: Advice = [`${isTransient ? 'wait for' : 'bring back'} ${voterNames}${retry}`];
  const firstSteps = descriptions
    .filter((item) => !(item.isTransient ?? item.hasGenericAdvice))
    .map(({ next }) => next[0]);
  const distinctSteps = new Map(firstSteps.map((item) => [item.join(), item])).values();
  return { causes, isTransient, next: [...(down.length > 0 ? [comeBack] : []), ...distinctSteps] };
}

/** Describes a member whose stand-in was evicted by a drain. Returns null for any other member. */
function describeDrainedMember(member: MemberView, context: MessageContext): MissingVoter | null {
  if (context.guard?.membersRunOnNodes !== true) return null;
  const standIns = context.situation.pods.filter(({ name }) => getCandidatePods(member, context).includes(name));
  if (standIns.some(({ pending, terminating }) => pending !== true && !terminating)) return null;
  const node = `the node of ${member.name || member.id}`;
  return {
    cause: `${node} is still drained, or down`,
    next: [[`uncordon ${node} once it is back${formatRetrySuffix(context)}`]],
  };
}

/** Describes a member whose pod is terminating or reserved. Returns null for any other member. */
function describeDisruptedMember(member: MemberView, { situation }: MessageContext): MissingVoter | null {
  if (!member.isDisrupted) return null;
  const name = getMemberName(member);
  const retry = `retry once ${name} is healthy again`;
  const isTerminating = situation.pods.some((podFacts) => podFacts.terminating && member.pods.includes(podFacts.name));
  const reservation = situation.reservations.find(({ pod }) => member.pods.includes(pod));
  if (isTerminating || reservation === undefined) {
    // A pod on a lost node stays Terminating for good.
    const isOutOfReach = member.problem?.kind === 'Timeout' || member.problem?.kind === 'NoRoute';
    const text = isOutOfReach ? `${retry}; if its pod stays Terminating, check its node` : retry;
    return { cause: `${name} is being deleted`, next: [[text]], isTransient: true };
  }
  if (reservation.hypothetical) return { cause: `${name} would be evicted first`, next: [[retry]], isTransient: true };
  return {
    cause: `the deletion of ${name} was allowed ${formatReservationAge(reservation)}`,
    next: [[`${retry}, or ${formatReservationExpiry(reservation)} if it was never deleted`]],
    isTransient: true,
  };
}

function describeMemberWithoutPod(member: MemberView, context: MessageContext): MissingVoter | null {
  if (member.pods.length > 0) return null;
  if (listUnseenMembers(context).includes(member.id)) return describeUnseenMember(member.id, context);
  const name = getMemberName(member);
  const candidatePods = getCandidatePods(member, context);
  const addressConflict = describeSharedAddress(
    context.situation.pods.filter((pod) => candidatePods.includes(pod.name)),
  );
  if (addressConflict !== null) {
    const next = [[`give each pod an address of its own${formatRetrySuffix(context)}`]] as const;
    return { cause: `${name} can't be asked (${addressConflict})`, next };
  }
  if (candidatePods.length === 0)
    return describeDeletedMember(member, context) ?? describeUnselectedMember(member, context);
  const cause = `${name} doesn't answer (its pod may be ${formatNames(candidatePods)})`;
  return { cause, next: [buildBringBackAdvice(member, context)], hasGenericAdvice: true };
}

/** Describes a voter whose pod was there a moment ago. Returns null for any other voter without a pod. */
function describeDeletedMember({ id, name }: MemberView, { guard, view }: MessageContext): MissingVoter | null {
  // The leader is running somewhere, and a member without a name has never started.
  if (guard?.wasJustHealthy !== true || isLeader(view, id) || name === '') return null;
  return {
    cause: `${name} was just deleted, and has no new pod yet`,
    next: [[`retry once ${name} is healthy again`]],
    isTransient: true,
  };
}

/**
 * Describes a voter that matches none of the EtcdGuard's pods. Only the user can know whether its pod will be
 * recreated.
 */
function describeUnselectedMember(member: MemberView, context: MessageContext): MissingVoter {
  const name = getMemberName(member);
  const [verb, settings] =
    context.guard?.podsFrom === 'addresses' ? ['names', 'addresses'] : ['selects', "selector and the pods' labels"];
  const cause = `${name} has no pod that EtcdGuard ${formatGuardName(context)} ${verb}`;
  const check = `check the EtcdGuard's ${settings}`;
  if (isLeader(context.view, member.id)) return { cause: `the leader ${cause}`, next: [[check]] };
  // Don't print `member remove ID`: if the pod is only being recreated, that would remove the member for good.
  const remove = `only if it is permanently lost, remove it from etcd: see ${formatRepairLink('a-member-will-never-come-back')}`;
  return { cause, next: [[`unless a pod is about to be created, ${check}, or undo a scale-down`], [remove]] };
}

/**
 * Returns a warning if the leader matches none of the EtcdGuard's pods, and otherwise an empty string. The likely cause
 * is that the leader's pod exists but the EtcdGuard does not select it.
 */
export function describeLeaderWithoutPod(context: MessageContext): string {
  const leader = context.view?.members.find(({ id }) => isLeader(context.view, id));
  if (leader === undefined || getCandidatePods(leader, context).length > 0) return '';
  const { cause, next } = describeUnselectedMember(leader, context);
  return `${cause}: ${next[0][0]}.`;
}

/** Returns the member's pods or, if it has none, the silent pods that could be running it. */
function getCandidatePods({ id, pods }: MemberView, { situation, view }: MessageContext): readonly string[] {
  if (pods.length > 0) return pods;
  const podNames = situation.pods.map(({ name }) => name);
  return podNames.filter((name) => view?.candidateMemberIds(name).includes(id));
}

/** Describes a member that is silent or unhealthy, or that is healthy but would lose its data with its pod. */
function describeUnhealthyMember(member: MemberView, context: MessageContext): MissingVoter {
  const name = getMemberName(member);
  if (member.health === 'Unknown') return describeUnheardMember(member, context);
  if (member.health === 'Unhealthy') {
    const cause = `${name} is not healthy (${describeHealthProblem(member)})`;
    const advice = buildUnhealthyAdvice(member, context);
    if (advice === null) return { cause, next: [[`retry once ${name} is healthy again`]], hasGenericAdvice: true };
    const outdated = buildOutdatedPodAdvice(name, context);
    return { cause, next: outdated === null ? [advice] : [advice, outdated] };
  }
  return describeMemberLosingData(member, context);
}

function describeMemberLosingData(member: MemberView, context: MessageContext): MissingVoter {
  const { guard, situation } = context;
  const name = getMemberName(member);
  const { isClaimUnread, claimsOfDeletedOwner, setup } = { ...situation.pods.find((pod) => pod.name === name) };
  if (isClaimUnread)
    return { cause: `the PVC of ${name} can't be read`, next: [['retry once etcd-guard can read it']] };
  const pointer: Advice =
    setup?.customOwner === undefined
      ? [`replace ${name} first. The steps`, formatGuardCommand('explain ClaimTerminating', guard)]
      : [`replace ${name} first: ${pointToReplacement(name, situation)}`];
  const advice = findReplaceAdvice(`replace ${name} first`, name, context) ?? pointer;
  const cause = `${name} would lose its data with its pod (${member.dataAtRisk})`;
  return { cause, next: [(claimsOfDeletedOwner && findDeletedOwnerAdvice(situation)) ?? advice] };
}

/** A rollout begins at the highest ordinal, so it never reaches a pod that its new template would fix. */
function describeUnheardMember(member: MemberView, context: MessageContext): MissingVoter {
  const pod = getMemberName(member);
  const voter = describeDownMember(member, context) ?? describeSilentMember(member, context);
  const advice = member.problem?.kind === 'NodeCordoned' ? null : buildOutdatedPodAdvice(pod, context);
  return advice === null ? voter : { cause: voter.cause, next: [advice, ...voter.next] };
}

/** Describes a silent member whose pod status shows the cause. Returns null if it does not. */
function describeDownMember(member: MemberView, context: MessageContext): MissingVoter | null {
  const name = getMemberName(member);
  const { problem } = member;
  const cause = `${name} is down (${describeHealthProblem(member)})`;
  if (problem?.kind === 'NodeCordoned' && context.guard !== null) {
    const uncordon = `wait for the maintenance of that node to end, then uncordon it (any pod can then start on that node). Until then, ${name} stays down`;
    const suspend = 'override (etcd stops until the node is back): suspend the EtcdGuard';
    return {
      cause,
      next: [
        [uncordon, 'kubectl uncordon NODE'],
        [suspend, formatSuspendCommand(context.guard)],
      ],
    };
  }
  const next = buildContainerAdvice(member, context);
  return next === null ? null : { cause, next };
}

/** Advises on a member whose container is down. Returns null for any other member. */
function buildContainerAdvice(member: MemberView, context: MessageContext): MissingVoter['next'] | null {
  const name = getMemberName(member);
  const { problem } = member;
  if (problem?.kind === 'ContainerIdle') {
    const restore = `restore etcd's command in the pod template, for example by turning off the chart's diagnosticMode`;
    return [[restore], buildDeleteInsteadAdvice(name, context)];
  }
  // A container that never ran has no log.
  if (problem?.kind === 'ContainerWaiting') {
    return [
      [`see why ${name} has not started`, `kubectl describe pod ${name} -n ${context.situation.target.namespace}`],
    ];
  }
  if (problem?.kind !== 'ContainerEnded') return null;
  const fallbackAdvice = problem.isStuck
    ? buildReplaceAdvice(
        "replacing it deletes its data. Only if the log says that it can't rejoin, replace it",
        name,
        context,
      )
    : buildDeleteInsteadAdvice(name, context);
  return [buildEndedLogAdvice(name, problem.container, context.situation.target.namespace), fallbackAdvice];
}

function describeSilentMember(member: MemberView, context: MessageContext): MissingVoter {
  const name = getMemberName(member);
  if (member.problem?.kind === 'Starting') {
    return { cause: `${name} is starting`, next: [buildWaitAdvice(name, context)], isTransient: true };
  }
  const pod = context.situation.pods.find((candidate) => candidate.name === name);
  const address = pod?.address ?? null;
  const cause = `${name} doesn't answer (${address === null ? '' : `${address}: `}${describeHealthProblem(member)})`;
  // A member that refuses connections may have stopped permanently.
  const extraAdvice =
    member.problem?.kind === 'ConnectionRefused'
      ? [buildDeleteInsteadAdvice(name, context)]
      : listProxyAdvice(context.situation, name);
  return pod !== undefined && mayAnswerSoon(pod, context.situation)
    ? { cause, next: [buildWaitAdvice(name, context), ...extraAdvice], isTransient: true }
    : { cause, next: [buildBringBackAdvice(member, context), ...extraAdvice], hasGenericAdvice: true };
}

function buildWaitAdvice(pod: string, context: MessageContext): Advice {
  return [
    `wait for it${formatRetrySuffix(context)}. If it takes minutes, see why`,
    `kubectl describe pod ${pod} -n ${context.situation.target.namespace}`,
  ];
}

function buildBringBackAdvice(member: MemberView, context: MessageContext): Advice {
  return [`bring ${getMemberName(member)} back${formatRetrySuffix(context)}`];
}

function buildDeleteInsteadAdvice(pod: string, { situation: { target } }: MessageContext): Advice {
  const command = `kubectl delete pod ${pod} -n ${target.namespace} --dry-run=server`;
  return [`to see whether ${pod} may be deleted instead`, command];
}
