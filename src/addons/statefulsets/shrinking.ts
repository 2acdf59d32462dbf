import { oneLine } from '../../text/plain.ts';
import { isExempt } from '../../decision/callers.ts';
import {
  memberName,
  votersToKeep,
  type ClusterView,
  type MemberView,
} from '../../decision/cluster-view.ts';
import type { Caller, Guard, Reason } from '../../decision/situation.ts';
import type { Verdict } from '../../decision/verdict.ts';
import { names, suspendCommand, whyNoList } from '../../decision/words/wording.ts';

/** A request that takes pods of a StatefulSet away for good. */
export interface Shrinking {
  /** Of the StatefulSet. */
  readonly name: string;
  readonly operation: 'scale' | 'delete';
  /** Replicas before and after it. */
  readonly from: number;
  readonly to: number;
  /** `spec.ordinals.start` before and after it; absent: it stays. */
  readonly firstOrdinals?: readonly [before: number, after: number];
  /** By its retention policy the claims of the pods go with them. */
  readonly takesClaims?: boolean;
  readonly user: Caller;
  /** Those that select the pods. */
  readonly guards: readonly [Guard, ...Guard[]];
}

/** The etcd of the one guard. */
export interface SeenCluster {
  /** Pods that would go. */
  readonly going: readonly string[];
  readonly view: ClusterView;
  /** Why it can't be asked; null: it was. */
  readonly fault: string | null;
}

/** The reasons of the decision table, for all of the pods together. */
export type ShrinkingVerdict = Pick<Verdict, 'kind' | 'reason' | 'message' | 'warnings'>;

/** What needs no etcd; null: `judgeByCluster` decides. */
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
  const all = names(s.guards.map(nameOf));
  return verdict(
    'deny',
    'AmbiguousGuard',
    `${asked(s)} is refused: ${s.guards.length} EtcdGuards select its pods (${all}). Only one may: change the selectors of the others, or delete them.`,
  );
}

/**
 * Refuses at once what the reviews of the single pods would stop halfway: docs/decision.md, "StatefulSets".
 * Those reviews follow and remain the protection, so no proof is asked for here and nothing is reserved.
 */
export function judgeByCluster(
  s: Shrinking,
  { going, view, fault }: SeenCluster,
): ShrinkingVerdict {
  const [{ policy }] = s.guards;
  const cluster = `etcd cluster ${nameOf(s.guards[0])}`;
  if (fault === null && going.length === 0) {
    return verdict('allow', 'NotRunningHere', `${asked(s)} takes no pod.`);
  }
  const unknown = fault ?? whyNoList(view.list) ?? whyNoLeader(view);
  if (unknown !== null) {
    const why = `${cluster} can't be judged (${unknown})`;
    return byPolicy(s, mayGoUnjudged(s), 'Unverifiable', why);
  }
  const taken = votersIn(going, view);
  if (taken.length === 0) {
    return verdict('allow', 'NotAMember', `${asked(s)} takes no voter of ${cluster}.`);
  }
  const staying = view.members.filter((member) => isLeft(member, taken));
  // As in the reviews of the pods, who may lose its data at any moment is not one to rely on.
  const losing = staying.filter((member) => member.losing !== null).map(memberName);
  const left = staying.length - losing.length;
  const needed = Math.max(...taken.map((member) => votersToKeep(view, member)));
  if (left < needed) {
    const besides =
      losing.length === 0 ? '' : ` besides ${names(losing)}, whose data is about to go`;
    const why = `${cluster} would be left with ${left} of its ${view.voters} voters healthy${besides}, and needs ${needed}`;
    return byPolicy(s, policy.quorum === 'Warn' && !s.takesClaims, 'QuorumAtRisk', why);
  }
  const still = names(taken.map((member) => `${memberName(member)} (${member.id})`));
  return {
    ...verdict('allow', 'Spared', `${asked(s)} leaves ${cluster} its quorum.`),
    warnings: [
      `${cluster} still counts ${still} among its voters, and can spare fewer until that is removed: etcdctl member remove ID.`,
    ],
  };
}

function mayGoUnjudged({ guards: [{ policy, neverSeen }], takesClaims }: Shrinking): boolean {
  if (policy.unknown === 'Allow') return !takesClaims;
  return policy.unknown === 'AllowUntilSeen' && neverSeen === true;
}

/** Voters that run in these pods, or may. */
function votersIn(going: readonly string[], view: ClusterView): readonly MemberView[] {
  const ids = new Set(going.flatMap((pod) => view.readingsOf(pod)));
  return view.members.filter(({ id, learner }) => !learner && ids.has(id));
}

/** One that lags catches up; the reviews of the pods see whether it has. */
function isLeft(member: MemberView, taken: readonly MemberView[]): boolean {
  const counts = !member.learner && (member.health === 'Healthy' || member.onlyLags);
  return counts && !taken.includes(member);
}

function whyNoLeader({ leader }: ClusterView): string | null {
  return leader.kind === 'confirmed' ? null : 'no quorum of voters agrees on a leader';
}

/** Refused, unless the policy is to warn: that accepts downtime, and no loss of data. */
function byPolicy(s: Shrinking, warns: boolean, reason: Reason, why: string): ShrinkingVerdict {
  if (warns) return warned(s, reason, `by policy, although ${why}`);
  const lost = s.takesClaims
    ? '; the claims of its pods would go with them (persistentVolumeClaimRetentionPolicy)'
    : '';
  return verdict('deny', reason, `${asked(s)} is refused: ${why}${lost}; ${advice(s)}`);
}

/** What leads to fewer members, and to none. */
function advice(s: Shrinking): string {
  const { operation, to, firstOrdinals } = s;
  const shutDown = `to shut etcd down, suspend its guard first: ${suspendCommand(s.guards[0])}`;
  if (operation === 'delete') return `to keep the pods, add --cascade=orphan; ${shutDown}`;
  if (to === 0) return shutDown;
  if (firstOrdinals !== undefined) {
    return `take one pod at a time, and remove its member from etcd first (etcdctl member remove ID); ${shutDown}`;
  }
  return `for fewer members, remove them from etcd first (etcdctl member remove ID); ${shutDown}`;
}

/** Allowed, and the caller reads why. */
function warned(s: Shrinking, reason: Reason, why: string): ShrinkingVerdict {
  const allowed = verdict('allow', reason, `${asked(s)} is allowed ${why}.`);
  return { ...allowed, warnings: [allowed.message] };
}

function verdict(kind: Verdict['kind'], reason: Reason, message: string): ShrinkingVerdict {
  return { kind, reason, message: oneLine(message), warnings: [] };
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

function nameOf({ namespace, name }: Guard): string {
  return `${namespace}/${name}`;
}
