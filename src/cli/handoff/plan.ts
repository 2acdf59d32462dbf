import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import {
  isLeader,
  getMemberName,
  findRemainingVoters,
  type ClusterView,
  type MemberView,
} from '../../decision/cluster-view.ts';
import { CORRUPT_ALARM_WITHOUT_MEMBER } from '../../decision/last-copy.ts';
import { chooseSuccessor } from '../../decision/successor.ts';
import type { LeaderRef } from '../../decision/verdict.ts';
import type { Answer } from '../../decision/situation.ts';
import { formatEtcdctl, formatShellNote } from '../../decision/messages/etcdctl.ts';
import { describeMissingMemberList } from '../../decision/messages/format.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import type { RoundResult } from '../../status/cluster-status.ts';
import { hasNoAnswers } from '../../status/dry-run.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { quoteForShell } from '../../text/shell.ts';
import { CommandError } from '../command.ts';
import { describeCause } from '../../decision/messages/causes.ts';
import { NO_ANSWER } from '../../decision/cause.ts';

/** A planned move of leadership between two members. */
export interface Move {
  readonly kind: 'move';
  readonly from: LeaderRef;
  readonly to: LeaderRef;
}

/** `done` means that no move is needed: the given pod is not the leader, or the requested successor already leads. */
export type Plan = Move | { readonly kind: 'done'; readonly leader: string };

/**
 * The move that the user asked for. `pod` is the pod that should give up leadership, and null means the current leader.
 * `to` is the pod of the successor, and null leaves the choice to `chooseSuccessor`.
 */
export interface MoveRequest {
  readonly pod: string | null;
  readonly to: string | null;
}

/** An EtcdGuard as it is stored, its etcd cluster, and the kubectl command that reaches them. */
export type SelectedCluster = Pick<GuardSnapshot, 'cluster' | 'object'> & { readonly kubectl: string };

/**
 * Plans the move of leadership from the members' answers. Throws a CommandError if leadership cannot be moved, with
 * exit code 1 (refused), 3 (the leader is not known) or 4 (no such pod).
 */
export function planMove(
  { pod, to }: MoveRequest,
  selectedCluster: SelectedCluster,
  { view, answers }: RoundResult,
): Plan {
  const { cluster } = selectedCluster;
  const guardKey = toObjectKey(cluster.guard);
  const leader = requireLeader(view, selectedCluster, answers);
  const unknownPod = [pod, to].find((name) => name !== null && !hasPod(name, cluster, view));
  if (typeof unknownPod === 'string') throw new CommandError([`${guardKey} has no pod ${unknownPod}`], 4);
  if (pod !== null && !leader.pods.includes(pod)) return { kind: 'done', leader: leader.pod };
  if (to !== null && leader.pods.includes(to)) return { kind: 'done', leader: to };
  const obstacle = view.hasCorruptAlarmWithoutMember
    ? CORRUPT_ALARM_WITHOUT_MEMBER.cause
    : findObstacle(leader.pod, cluster, answers);
  if (obstacle !== null) throw buildNotMovedError(cluster, obstacle);
  return { kind: 'move', from: leader, to: resolveSuccessor(leader, to, view, cluster) };
}

function buildNotMovedError({ guard }: GuardedCluster, reason: string): CommandError {
  return new CommandError([`leadership of ${toObjectKey(guard)} was not transferred: ${reason}`], 1);
}

/** Returns the confirmed leader and its pod. Throws a CommandError if either is unknown. */
function requireLeader(
  view: ClusterView,
  selectedCluster: SelectedCluster,
  answers: ReadonlyMap<string, Answer>,
): MemberView & LeaderRef {
  const unknownLeaderReason = describeUnknownLeader(view, answers);
  if (unknownLeaderReason !== null) {
    const guardKey = toObjectKey(selectedCluster.cluster.guard);
    const message = hasNoAnswers(view)
      ? `${guardKey} can't be reached from here: ${unknownLeaderReason}. ${describeManualSteps(selectedCluster)}`
      : `leadership of ${guardKey} is not moved, because the leader is not known: ${unknownLeaderReason}`;
    throw new CommandError([message], 3);
  }
  const leader = view.members.find(({ id }) => isLeader(view, id));
  const [pod] = leader?.pods ?? [];
  if (leader !== undefined && pod !== undefined) return { ...leader, pod };
  throw buildNotMovedError(selectedCluster.cluster, "the leader's pod is not known");
}

function describeUnknownLeader(view: ClusterView, answers: ReadonlyMap<string, Answer>): string | null {
  const failures = [...answers].flatMap(([pod, answer]) =>
    answer.kind === 'status' ? [] : [`${pod}: ${describeCause(answer.cause)}`],
  );
  const details = failures.length === 0 ? '' : ` (${failures.slice(0, 5).join(', ')})`;
  if (view.leader.kind === 'leaderless') return `voters answer, but none reports a leader${details}`;
  const missingListReason = describeMissingMemberList(view.memberListState, details);
  if (missingListReason !== null) return missingListReason;
  return view.leader.kind === 'confirmed' ? null : `no quorum agrees on a leader${details}`;
}

function hasPod(pod: string, { pods }: GuardedCluster, { members }: ClusterView): boolean {
  return pods.some(({ name }) => name === pod) || members.some((member) => member.pods.includes(pod));
}

/** Returns the reason why no move is possible now, or null. */
function findObstacle(
  leader: string,
  { pods, reservations }: GuardedCluster,
  answers: ReadonlyMap<string, Answer>,
): string | null {
  const activeHandOff = reservations.find(({ handOffTo }) => handOffTo !== null);
  if (activeHandOff !== undefined) {
    return `a leadership transfer from ${activeHandOff.pod} is already in progress (for ${Math.round(activeHandOff.ageMs / 1_000)} s); try again later`;
  }
  if (pods.some(({ name, terminating }) => name === leader && terminating)) {
    return `${leader} is the leader, but is already being deleted; when it has stopped, another member becomes the leader`;
  }
  const answer = answers.get(leader);
  if (answer?.kind === 'status') return null;
  const cause = describeCause(answer?.cause ?? NO_ANSWER);
  return `${leader} leads but does not answer (${cause}), and only the leader can transfer leadership; if it is down, the others elect another within seconds`;
}

/**
 * Returns the requested successor, or the one that the webhook would choose. Throws a CommandError if the requested
 * member cannot lead, or no member can.
 */
function resolveSuccessor(
  { id: leader }: LeaderRef,
  to: string | null,
  view: ClusterView,
  cluster: GuardedCluster,
): LeaderRef {
  const others = view.members.filter(({ id }) => id !== leader);
  const candidates = to === null ? others : others.filter(({ pods }) => pods.includes(to));
  const { healthy } = findRemainingVoters(view, [leader]);
  const healthyVoters = candidates.filter((member) => healthy.includes(member));
  const candidate = chooseSuccessor(healthyVoters, cluster.pods);
  if (candidate !== null) return candidate;
  throw buildNotMovedError(
    cluster,
    to === null ? describeNoSuccessor(candidates) : describeIneligibleTarget(to, candidates),
  );
}

function describeNoSuccessor(others: readonly MemberView[]): string {
  if (others.length === 0) return 'it is the only member';
  return `no other member can lead: ${others.map(describeIneligibleMember).join(', ')}`;
}

function describeIneligibleTarget(pod: string, [member]: readonly MemberView[]): string {
  if (member === undefined) return `${pod} runs no member of the cluster`;
  return `${describeIneligibleMember(member)} is not eligible to lead`;
}

/** Returns the member's name and why it cannot lead, as in `etcd-1 (connection refused)`. */
function describeIneligibleMember(member: MemberView): string {
  const { learner, health, problem, dataAtRisk } = member;
  const isLosingData = health === 'Healthy' && dataAtRisk !== null;
  const reason = isLosingData ? `its data is ${dataAtRisk}` : ((problem && describeCause(problem)) ?? 'healthy');
  return `${getMemberName(member)} (${learner ? 'a learner' : reason})`;
}

/** Returns advice for when this process can't reach any member. The advice is based on the EtcdGuard's status. */
export function describeManualSteps(selectedCluster: SelectedCluster): string {
  const { cluster, object, kubectl } = selectedCluster;
  const { members: recordedMembers = [] } = parseGuardStatus(object);
  const fallback = describeEtcdctlFallback(selectedCluster);
  if (fallback !== null) return `Run this where its members can be reached, or ${fallback}`;
  const listCommand = `${kubectl} get pods -n ${cluster.guard.namespace}`;
  if (recordedMembers.length > 0 && !recordedMembers.some(({ health }) => health === 'Healthy')) {
    return `The EtcdGuard's status lists no healthy member either: bring the members back first (${listCommand}, and their logs).`;
  }
  return `Are its members running (${listCommand})? If so, run this where they can be reached, such as in a pod of the cluster.`;
}

/**
 * Returns advice with an etcdctl command to run in the leader's pod. Null if the recorded status
 * lacks a leader, or a healthy follower whose data is not at risk.
 */
export function describeEtcdctlFallback({ cluster, object, kubectl }: SelectedCluster): string | null {
  const { members: recordedMembers = [] } = parseGuardStatus(object);
  const leader = recordedMembers.find(({ role }) => role === 'Leader')?.pod;
  const { guard, pods } = cluster;
  const successor = recordedMembers
    .filter(({ pod }) => pods.find(({ name }) => name === pod)?.dataAtRisk === undefined)
    .find(({ role, health, pod, id }) => role === 'Follower' && health === 'Healthy' && pod && id);
  if (!leader || !successor?.id) return null;
  const evidence = { guards: [guard], pods };
  const command = formatEtcdctl(evidence, leader, `move-leader ${quoteForShell(successor.id)}`, kubectl);
  return `in the pod of the last recorded leader${formatShellNote(evidence, leader)}: ${command}, which moves leadership to ${successor.pod ?? successor.id}.`;
}
