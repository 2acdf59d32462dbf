import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import {
  leads,
  memberName,
  viewOf,
  type ClusterView,
  type MemberView,
} from '../../decision/cluster-view.ts';
import { UNNAMED_CORRUPTION } from '../../decision/last-copy.ts';
import { handOffCandidate } from '../../decision/rules/leader-protected.ts';
import type { Candidate } from '../../decision/verdict.ts';
import type { Answer } from '../../decision/situation.ts';
import { whyNoList } from '../../decision/words/wording.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { shownIn } from '../../cluster/guards/guard-resource.ts';
import { heardNobody } from '../../status/dry-run.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { CommandError } from '../command.ts';

/** A planned move of leadership between two members. */
export interface Move {
  readonly kind: 'move';
  readonly from: Candidate;
  readonly to: Candidate;
}

/** `done` means that the pod is not the leader, or that the requested successor already is. */
export type Plan = Move | { readonly kind: 'done'; readonly leader: string };

/**
 * The move that the user asked for. A null `pod` means the current leader; a null `to` lets the
 * guard choose.
 */
export interface WantedMove {
  readonly pod: string | null;
  readonly to: string | null;
}

/** A guard's cluster and its stored object. */
export type ChosenCluster = Pick<GuardSnapshot, 'cluster' | 'object'>;

/**
 * Plans the move from the members' answers. Throws a CommandError if leadership cannot be moved.
 */
export function planFor(
  { pod, to }: WantedMove,
  found: ChosenCluster,
  answers: ReadonlyMap<string, Answer>,
): Plan {
  const { cluster } = found;
  const title = guardKey(cluster.guard);
  const view = viewOf(cluster, answers);
  const leader = leaderIn(view, found, answers);
  const unknown = [pod, to].find((name) => name !== null && !has(name, cluster, view));
  if (typeof unknown === 'string') throw new CommandError([`${title} has no pod ${unknown}`], 4);
  if (pod !== null && !leader.pods.includes(pod)) return { kind: 'done', leader: leader.pod };
  if (to !== null && leader.pods.includes(to)) return { kind: 'done', leader: to };
  const hindrance = view.corruptUnnamed
    ? UNNAMED_CORRUPTION.cause
    : whyNot(leader.pod, cluster, answers);
  if (hindrance !== null) throw staying(cluster, hindrance);
  return { kind: 'move', from: leader, to: successorOf(leader, to, view, cluster) };
}

function staying({ guard }: GuardedCluster, why: string): CommandError {
  return new CommandError([`leadership of ${guardKey(guard)} stays where it is: ${why}`], 1);
}

/** Returns the confirmed leader and its pod. Throws a CommandError if either is unknown. */
function leaderIn(
  view: ClusterView,
  found: ChosenCluster,
  answers: ReadonlyMap<string, Answer>,
): MemberView & Candidate {
  const unclear = whyUnclear(view, answers);
  if (unclear !== null) {
    const title = guardKey(found.cluster.guard);
    const message = heardNobody(view)
      ? `${title} can't be asked from here: ${unclear}. ${byHand(found)}`
      : `leadership of ${title} is not moved, because the leader is not known: ${unclear}`;
    throw new CommandError([message], 3);
  }
  const leader = view.members.find(({ id }) => leads(view, id));
  const [pod] = leader?.pods ?? [];
  if (leader !== undefined && pod !== undefined) return { ...leader, pod };
  throw staying(found.cluster, 'the leader runs in no pod that is known');
}

function whyUnclear(view: ClusterView, answers: ReadonlyMap<string, Answer>): string | null {
  const silences = [...answers].flatMap(([pod, answer]) =>
    answer.kind === 'status' ? [] : [`${pod}: ${answer.cause}`],
  );
  const who = silences.length === 0 ? '' : ` (${silences.slice(0, 5).join(', ')})`;
  if (view.leader.kind === 'leaderless') return `voters answer, but none reports a leader${who}`;
  const noList = whyNoList(view.list, who);
  if (noList !== null) return noList;
  return view.leader.kind === 'confirmed' ? null : `no quorum agrees on a leader${who}`;
}

function has(pod: string, { pods }: GuardedCluster, { members }: ClusterView): boolean {
  return (
    pods.some(({ name }) => name === pod) || members.some((member) => member.pods.includes(pod))
  );
}

/** Returns the reason why no move is possible now, or null. */
function whyNot(
  leader: string,
  { pods, reservations }: GuardedCluster,
  answers: ReadonlyMap<string, Answer>,
): string | null {
  const underWay = reservations.find(({ handOffTo }) => handOffTo !== null);
  if (underWay !== undefined) {
    return `a hand-off from ${underWay.pod} is under way already (for ${Math.round(underWay.ageMs / 1_000)} s); try again later`;
  }
  if (pods.some(({ name, terminating }) => name === leader && terminating)) {
    return `${leader} leads but is being deleted already; once it has stopped, another member leads`;
  }
  const answer = answers.get(leader);
  if (answer?.kind === 'status') return null;
  const cause = answer?.cause ?? 'no answer';
  return `${leader} leads but does not answer (${cause}), and only the leader can hand over; if it is down, the others elect another within seconds`;
}

/**
 * Returns the requested successor, or the guard's choice. Throws a CommandError if it cannot lead.
 */
function successorOf(
  { id: leader }: Candidate,
  to: string | null,
  { members }: ClusterView,
  cluster: GuardedCluster,
): Candidate {
  const others = members.filter(({ id }) => id !== leader);
  const chosen = to === null ? others : others.filter(({ pods }) => pods.includes(to));
  const after = chosen.filter(({ learner, health }) => !learner && health === 'Healthy');
  const candidate = handOffCandidate({ remainingHealthyVoters: after, situation: cluster });
  if (candidate !== null) return candidate;
  throw staying(cluster, to === null ? whyNobody(chosen) : whyNotTo(to, chosen));
}

function whyNobody(others: readonly MemberView[]): string {
  if (others.length === 0) return 'it is the only member';
  return `no other member can lead: ${others.map(unfitness).join(', ')}`;
}

function whyNotTo(pod: string, [member]: readonly MemberView[]): string {
  if (member === undefined) return `${pod} runs no member of the cluster`;
  return `${unfitness(member)} is not fit to lead`;
}

/** `etcd-1 (connection refused)` */
function unfitness(member: MemberView): string {
  const { learner, health, why } = member;
  const reason = why === '' ? health.toLowerCase() : why;
  return `${memberName(member)} (${learner ? 'a learner' : reason})`;
}

/**
 * Returns advice for when no member is reachable from here, based on the guard's recorded status.
 */
export function byHand(found: ChosenCluster): string {
  const { cluster, object } = found;
  const { members: recorded = [] } = shownIn(object);
  const way = recordedWay(found);
  if (way !== '') return `Run this where its members can be reached, or ${way}`;
  const look = `kubectl get pods -n ${cluster.guard.namespace}`;
  if (recorded.length > 0 && !recorded.some(({ health }) => health === 'Healthy')) {
    return `Nor does the guard know of a healthy one: bring its members back first (${look}, and their logs).`;
  }
  return `Are its members running (${look})? If so, run this where they can be reached, such as in a pod of the cluster.`;
}

/**
 * Returns advice with an etcdctl command to run in the leader's pod. Empty if the recorded status
 * lacks a leader or a healthy follower.
 */
export function recordedWay({ cluster: { guard }, object }: ChosenCluster): string {
  const { members: recorded = [] } = shownIn(object);
  const leader = recorded.find(({ role }) => role === 'Leader')?.pod;
  const next = recorded.find(
    ({ role, health, pod, id }) => role === 'Follower' && health === 'Healthy' && pod && id,
  );
  if (!leader || !next?.id) return '';
  return (
    'in the pod of the leader, as the guard has recorded it ' +
    `(with the options for TLS and users that etcd wants): kubectl exec -n ${guard.namespace} ${leader} -- ` +
    `etcdctl move-leader ${next.id}, which is ${next.pod ?? next.id}.`
  );
}
