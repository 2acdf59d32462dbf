import type { ClaimDecision, ClaimSituation } from '../../src/claims/table.ts';
import type { MemberId } from '../../src/decision/member-id.ts';
import type { Guard, ListedMember, Situation } from '../../src/decision/situation.ts';
import {
  listClaimedIds,
  findFlaw,
  hasUnnamedAlarm,
  isAheadOfOthers,
  isOperator,
  isSound,
  observe,
  majority,
  listPodsAnsweringAs,
  isProofValid,
  listReadings,
  listVoters,
  decideWithoutEtcdOrPhase,
  type ObservedSituation,
} from '../decision/naive.ts';

type ClaimReason = ClaimDecision['reason'];

/** What two implementations have to agree on. */
export type Core =
  | { readonly kind: 'allow' | 'deny'; readonly reason: ClaimReason; readonly reserve: boolean }
  | { readonly kind: 'ask' }
  | { readonly kind: 'prove'; readonly pods: readonly string[] };

/** A second implementation of the PVC table in docs/dev/decision.md, for comparison. */
export function decideClaimNaively(s: ClaimSituation): Core {
  if (isCollectedTooEarly(s)) return deny('DeletionProtected');
  const core = decideForAnybody(s);
  if (core.kind !== 'deny') return core;
  if (s.claim.protectedBy) {
    const unprotected = decideClaimNaively({ ...s, claim: { ...s.claim, protectedBy: undefined } });
    return s.claim.shutDown || unprotected.kind === 'allow' ? deny('DeletionProtected') : core;
  }
  if (!isOperator(toPodSituation(s, ''))) return core;
  return allow('ExemptCaller', !s.request.dryRun && s.obstacle === null);
}

const COLLECTOR = /^system:(serviceaccount:kube-system:generic-garbage-collector|kube-controller-manager)$/;

/**
 * "Protected PVCs": only rows `pvc-not-guarded`, `pvc-break-glass` and `pvc-exempt-caller` and a deletion that has begun
 * come before the garbage collector's refusal.
 */
function isCollectedTooEarly(s: ClaimSituation): boolean {
  const { protectedBy, memberRemoved, terminating } = s.claim;
  if (!protectedBy || memberRemoved || terminating || !COLLECTOR.test(s.request.user.name)) return false;
  return s.guards.length > 0 && findOverride(s) === null;
}

function decideForAnybody(s: ClaimSituation): Core {
  const [guard, another] = s.guards;
  if (guard === undefined) return allow('NotGuarded');
  const early = decideWithoutEtcd(s);
  if (early !== null) return early;
  if (another !== undefined) return deny('AmbiguousGuard');
  if (s.answers !== null) {
    return judge(s, observe(toPodSituation(s, s.claim.pods[0] ?? ''), guard, s.answers));
  }
  if (s.obstacle === null) return { kind: 'ask' };
  return judgeUnseen(s, guard) ?? deny('Unverifiable');
}

/** Its etcd is shut down, and no operator will want it again. */
function isLeftOver({ claim, guards, request }: ClaimSituation): boolean {
  const ownerIsGone = COLLECTOR.test(request.user.name) && !guards.some(({ policy }) => policy.shutdown !== 'Allow');
  return claim.shutDown === true && !claim.protectedBy && (!claim.customOwner || ownerIsGone);
}

function decideWithoutEtcd(s: ClaimSituation): Core | null {
  const { claim } = s;
  if (claim.terminating || claim.dataAlreadyLost) return allow('AlreadyGoing');
  if (claim.hasNoVolume || isLeftOver(s)) return allow('NotRunningHere');
  const lost = judgeLost(s);
  if (lost !== null) return lost;
  return isWatched(s) ? findOverride(s) : allow('Suspended');
}

function findOverride(s: ClaimSituation): Core | null {
  const guards = s.guards.map(({ suspended: _suspended, ...guard }) => guard);
  const early = decideWithoutEtcdOrPhase({ ...toPodSituation(s, ''), guards });
  if (early?.kind !== 'allow') return null;
  return allow(early.reason === 'BreakGlass' ? 'BreakGlass' : 'ExemptCaller');
}

function isWatched({ claim, guards }: ClaimSituation): boolean {
  return claim.protectedBy !== undefined || guards.some(({ suspended }) => !suspended);
}

/** Row `pvc-not-in-use`, for a claim in phase Lost. */
function judgeLost(s: ClaimSituation): Core | null {
  if (!s.claim.isVolumeLost || isServing(s)) return null;
  if (s.claim.unused) return allow('NotRunningHere');
  if (s.answers === null) {
    const isAskable = s.guards.length === 1 && isWatched(s);
    return isAskable && s.obstacle === null ? { kind: 'ask' } : null;
  }
  const responding = [...s.answers].filter(([, { kind }]) => kind !== 'silent');
  return responding.some(([pod]) => s.claim.pods.includes(pod)) ? null : allow('NotRunningHere');
}

function judge(s: ClaimSituation, o: ObservedSituation): Core {
  const seesQuorum = o.list !== null && o.leader !== null;
  const early = seesQuorum || o.leaderless ? null : judgeUnseen(s, o.guard);
  return early ?? judgeCluster(s, o, seesQuorum);
}

function judgeCluster(s: ClaimSituation, o: ObservedSituation, seesQuorum: boolean): Core {
  const users = s.claim.unused ? [] : s.claim.pods;
  if (o.list !== null && isAheadOfOthers(o, users, s.claim.dataRecord)) return deny('Unverifiable');
  const isForeign = o.heard.some(({ pod, status }) => users.includes(pod) && status.clusterId !== o.clusterId);
  if (!o.leaderless && (!seesQuorum || isForeign)) return deny('Unverifiable');
  if (o.list === null) return deny('QuorumLost');
  return judgeMembers(s, o, o.list);
}

function judgeMembers(s: ClaimSituation, o: ObservedSituation, list: readonly ListedMember[]): Core {
  const voters = listVoters(list);
  const ids = new Set(listOwners(s, o));
  const own = list.map(({ id }) => id).filter((id) => ids.has(id));
  if (own.length === 0) return allow('NotAMember');
  const losers = own.filter((id) => voters.includes(id));
  if (losers.length === 0) return allow('Learner');
  if (hasUnnamedAlarm(o)) return deny('Unverifiable');
  if (o.leaderless) return deny('QuorumLost');
  return judgeVoters(s, o, {
    own,
    losers,
    keepers: voters.filter((id) => isKeepingData(o, id) && !own.includes(id)),
  });
}

/** A claim without a pod belongs to its recorded member, unless that member answers from another volume. */
function listOwners(s: ClaimSituation, o: ObservedSituation): readonly (MemberId | null)[] {
  const { unused, dataRecord, pods } = s.claim;
  if (!unused) return pods.flatMap((pod) => listReadings({ ...o, s: toPodSituation(s, pod) }));
  return dataRecord && listPodsAnsweringAs(o, dataRecord.member).length === 0 ? [dataRecord.member] : [];
}

function isServing(s: ClaimSituation): boolean {
  return !s.claim.unused && s.claim.pods.some((name) => s.pods.find((pod) => pod.name === name)?.ready);
}

/** True if none of the member's PVCs is being deleted. */
function isKeepingData(o: ObservedSituation, id: MemberId): boolean {
  return !o.s.pods.some((pod) => pod.dataAtRisk !== undefined && listClaimedIds(o, pod).includes(id));
}

function judgeVoters(
  s: ClaimSituation,
  o: ObservedSituation,
  { own, losers, keepers }: Readonly<Record<'own' | 'losers' | 'keepers', readonly MemberId[]>>,
): Core {
  const quorum = majority(listVoters(o.list ?? []).length);
  const after = {
    members: keepers.filter((id) => findFlaw(o, id) === null),
    laggards: keepers.filter((id) => findFlaw(o, id) === 'lag'),
    quorum,
  };
  const isOpen = s.proof === null && s.obstacle === null;
  const pods = [...after.members, ...after.laggards].flatMap((id) => listPodsAnsweringAs(o, id));
  if (after.members.length < quorum) {
    const mayDo = isOpen && after.members.length + after.laggards.length >= quorum;
    return mayDo ? { kind: 'prove', pods } : deny('QuorumAtRisk');
  }
  if (losers.some((id) => isServing(s) || id === o.leader || isSound(o, id))) return deny('DataInUse');
  if (isOpen) return { kind: 'prove', pods };
  const stands = s.obstacle === null && own.every((id) => isProofValid(o, id, after));
  return stands ? allow('NothingToLose', !s.request.dryRun) : deny('Unverifiable');
}

function hasPassingObstacle({ obstacle }: ClaimSituation): boolean {
  return ['OutOfTime', 'LedgerUnavailable', 'ReadFailed'].includes(obstacle?.kind ?? '');
}

/** Rows `pvc-no-sign-of-etcd` and `pvc-quorum-never-seen`, where no quorum is seen now. */
function judgeUnseen(s: ClaimSituation, { access, policy }: Guard): Core | null {
  const neverSawQuorum = access.kind === 'none' || 'neverSawQuorum' in access;
  if (!neverSawQuorum || hasPassingObstacle(s) || s.claim.protectedBy) return null;
  const isHeard = [...(s.answers?.values() ?? [])].some(({ kind }) => kind !== 'silent');
  if (s.claim.noSignOfEtcd && !isHeard) return allow('NotAMember', !s.request.dryRun);
  return policy.unknown === 'AllowUntilSeen' ? allow('Unverifiable', !s.request.dryRun) : null;
}

/** Returns the situation as the decision table for pods would see it for one of the PVC's pods. */
function toPodSituation(s: ClaimSituation, name: string): Situation {
  const { namespace, breakGlass } = s.claim;
  const none = { terminating: false, mirror: false, unscheduled: false, finished: false };
  const data = { kind: 'retained' } as const;
  return {
    ...s,
    request: { ...s.request, operation: 'delete', preconditionUid: null },
    target: {
      namespace,
      name,
      uid: null,
      ...none,
      breakGlass,
      downCause: null,
      data,
      hasEtcdLabel: true,
    },
    handOff: { kind: 'not-attempted' },
  };
}

function allow(reason: ClaimReason, reserve = false): Core {
  return { kind: 'allow', reason, reserve };
}

function deny(reason: ClaimReason): Core {
  return { kind: 'deny', reason, reserve: false };
}
