import { oneLine } from '../../text/plain.ts';
import { refusalText, type Advice, type RefusalParts } from '../../text/refusal.ts';
import { isExempt } from '../../decision/callers.ts';
import {
  memberName,
  votersToKeep,
  type ClusterView,
  type MemberView,
} from '../../decision/cluster-view.ts';
import type { LastCopyRisk } from '../../decision/last-copy.ts';
import type { Caller, Guard, Reason } from '../../decision/situation.ts';
import type { Verdict } from '../../decision/verdict.ts';
import { names, ONE_GUARD_ONLY, suspendCommand, whyNoList } from '../../decision/words/wording.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';

/** A request that permanently removes pods from a StatefulSet. */
export interface Shrinking {
  /** The name of the StatefulSet. */
  readonly name: string;
  readonly operation: 'scale' | 'delete';
  /** The number of replicas before and after the request. */
  readonly from: number;
  readonly to: number;
  /** `spec.ordinals.start` before and after the request; absent if it does not change. */
  readonly firstOrdinals?: readonly [before: number, after: number];
  /** True if the retention policy deletes the claims along with the pods. */
  readonly takesClaims?: boolean;
  readonly user: Caller;
  /** The guards that select the pods. */
  readonly guards: readonly [Guard, ...Guard[]];
}

/** The observed state of the etcd cluster, when exactly one guard selects the pods. */
export interface SeenCluster {
  /** The pods that the request would remove. */
  readonly going: readonly string[];
  readonly view: ClusterView;
  /** Why etcd could not be queried; null if it was. */
  readonly fault: string | null;
  /** Why the claims that the request deletes may hold the last good copy; absent if nothing suggests that. */
  readonly lastCopyRisk?: LastCopyRisk | undefined;
  /** True if the failure to query etcd may go away by itself. */
  readonly isTransient?: boolean;
}

/** One verdict for all removed pods together. It uses the reasons of the decision table for pods. */
export type ShrinkingVerdict = Pick<Verdict, 'kind' | 'reason' | 'message' | 'warnings'>;

/** Returns the verdict if it does not depend on etcd's state. Otherwise returns null, and `judgeByCluster` decides. */
export function judgeEarly(s: Shrinking): ShrinkingVerdict | null {
  if (s.guards.every(({ suspended }) => suspended === true)) {
    return warned(s, 'Suspended', 'unchecked: its EtcdGuard is suspended (spec.suspend)');
  }
  if (s.to === 0 && s.guards.every(({ policy }) => policy.shutdown === 'Allow')) {
    const lost = s.takesClaims ? ', and its data is deleted with its claims' : '';
    return warned(s, 'Suspended', `(policy.shutdown: Allow): etcd stops${lost}`);
  }
  if (isExempt(s.user, s.guards)) {
    return warned(s, 'ExemptCaller', 'unchecked: policy.exempt names the caller');
  }
  if (s.guards.length === 1) return null;
  const all = names(s.guards.map(guardKey));
  const why = `${asked(s)} is refused: ${s.guards.length} EtcdGuards select its pods (${all}).`;
  return refused('AmbiguousGuard', { why: [why], next: [ONE_GUARD_ONLY] });
}

/**
 * Denies up front a change that the reviews of the individual pods would stop halfway (see "StatefulSets" in
 * docs/decision.md). Those reviews still follow and are the real protection, so this one needs no proof and writes no
 * reservation.
 */
export function judgeByCluster(s: Shrinking, seen: SeenCluster): ShrinkingVerdict {
  const { going, view, fault, lastCopyRisk } = seen;
  const cluster = `etcd cluster ${guardKey(s.guards[0])}`;
  // Claims hold data even while their pods don't run.
  const mayTakeData = s.takesClaims === true && s.guards[0].neverSeen !== true;
  if (fault === null && going.length === 0 && !mayTakeData) {
    return allowed('NotRunningHere', `${asked(s)} takes no pod.`);
  }
  const unknown = fault ?? whyNoList(view.list) ?? whyNoLeader(view);
  if (unknown !== null) return unjudged(s, seen, `${cluster} can't be judged (${unknown})`);
  if (lastCopyRisk !== undefined) {
    const why = `${asked(s)} may delete the last good copy of ${cluster}: ${lastCopyRisk.cause}.`;
    return refused('Unverifiable', {
      why: [why, claimsAtStake(s)],
      next: lastCopyRisk.next(s.guards[0]),
    });
  }
  const taken = votersIn(going, view);
  if (taken.length === 0) {
    return allowed('NotAMember', `${asked(s)} takes no voter of ${cluster}.`);
  }
  const staying = view.members.filter((member) => isLeft(member, taken));
  // As in pod reviews, members whose volume is being deleted don't count towards the quorum.
  const losing = staying.filter((member) => member.losing !== null).map(memberName);
  const left = staying.length - losing.length;
  const needed = Math.max(...taken.map((member) => votersToKeep(view, member)));
  if (left < needed) {
    const besides =
      losing.length === 0 ? '' : ` besides ${names(losing)}, whose data is about to go`;
    const numbers = `${left} of ${view.voters} voters would stay healthy${besides}; it needs ${needed}`;
    return tooFew(
      s,
      left < view.quorum ? `would stop ${cluster}` : `would leave ${cluster} too few voters`,
      numbers,
    );
  }
  const still = names(taken.map((member) => `${memberName(member)} (${member.id})`));
  return {
    ...allowed('Spared', `${asked(s)} leaves ${cluster} its quorum.`),
    warnings: [
      `${cluster} still counts ${still} among its voters, so it can spare fewer. Next: etcdctl member remove ID`,
    ],
  };
}

function unjudged(s: Shrinking, seen: SeenCluster, why: string): ShrinkingVerdict {
  if (mayGoUnjudged(s, seen)) return warned(s, 'Unverifiable', `by policy, although ${why}`);
  return refused('Unverifiable', {
    why: [`${asked(s)} is refused: ${why}.`, claimsAtStake(s)],
    next: [['retry once etcd can be judged'], ...advice(s)],
  });
}

function mayGoUnjudged(
  { guards: [{ policy, neverSeen }], takesClaims }: Shrinking,
  { view, isTransient }: SeenCluster,
): boolean {
  if (policy.unknown === 'Allow') return !takesClaims;
  // Neither survivors without a leader nor a failure of the guard's own show that there is no data.
  if (takesClaims && (isTransient === true || view.leader.kind === 'leaderless')) return false;
  return policy.unknown === 'AllowUntilSeen' && neverSeen === true;
}

/** Returns the voters that run, or may run, in these pods. */
function votersIn(going: readonly string[], view: ClusterView): readonly MemberView[] {
  const ids = new Set(going.flatMap((pod) => view.readingsOf(pod)));
  return view.members.filter(({ id, learner }) => !learner && ids.has(id));
}

/** True if the member remains as a healthy voter. A lagging one counts: the pod reviews check that it has caught up. */
function isLeft(member: MemberView, taken: readonly MemberView[]): boolean {
  const counts = !member.learner && (member.health === 'Healthy' || member.onlyLags);
  return counts && !taken.includes(member);
}

function whyNoLeader({ leader }: ClusterView): string | null {
  return leader.kind === 'confirmed' ? null : 'no quorum of voters agrees on a leader';
}

/**
 * Denies a change that leaves too few voters. `quorum: Warn` allows it unless claims would be deleted, because that
 * policy accepts downtime but not data loss.
 */
function tooFew(s: Shrinking, effect: string, numbers: string): ShrinkingVerdict {
  if (s.guards[0].policy.quorum === 'Warn' && !s.takesClaims) {
    return warned(s, 'QuorumAtRisk', `by policy, although it ${effect} (${numbers})`);
  }
  const why = [`${asked(s)} ${effect}.`, claimsAtStake(s)];
  return refused('QuorumAtRisk', { why, next: advice(s), numbers });
}

function claimsAtStake({ takesClaims }: Shrinking): string {
  return takesClaims
    ? 'The claims of its pods would go with them (persistentVolumeClaimRetentionPolicy).'
    : '';
}

/** Returns advice on how to reduce the number of members safely, or to stop etcd. */
function advice({ operation, to, firstOrdinals, guards }: Shrinking): readonly Advice[] {
  const stop = [
    'if you mean to stop etcd, suspend its guard, then retry',
    suspendCommand(guards[0]),
  ] as const;
  if (operation === 'delete') return [['to keep the pods, add --cascade=orphan'], stop];
  if (to === 0) return [stop];
  const fewer =
    firstOrdinals === undefined
      ? 'for fewer members, remove them'
      : 'take one pod at a time, and remove its member';
  return [[`${fewer} from etcd first`, 'etcdctl member remove ID'], stop];
}

/** Builds a verdict that allows the request and shows the reason to the caller as a warning. */
function warned(s: Shrinking, reason: Reason, why: string): ShrinkingVerdict {
  const verdict = allowed(reason, `${asked(s)} is allowed ${why}.`);
  return { ...verdict, warnings: [verdict.message] };
}

function allowed(reason: Reason, message: string): ShrinkingVerdict {
  return { kind: 'allow', reason, message: oneLine(message), warnings: [] };
}

function refused(reason: Reason, refusal: RefusalParts): ShrinkingVerdict {
  return { kind: 'deny', reason, message: refusalText(refusal), warnings: [] };
}

function asked({ operation, name, from, to, firstOrdinals }: Shrinking): string {
  if (operation === 'delete') return `Deleting StatefulSet ${name} with its pods`;
  if (firstOrdinals === undefined || to === 0) {
    return `Scaling StatefulSet ${name} from ${from} to ${to}`;
  }
  const [before, after] = firstOrdinals;
  return `Changing the ordinals of StatefulSet ${name} from ${ordinals(before, from)} to ${ordinals(after, to)}`;
}

function ordinals(first: number, replicas: number): string {
  return replicas === 1 ? `${first}` : `${first}-${first + replicas - 1}`;
}
