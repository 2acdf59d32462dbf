import type { MemberId } from '../../src/decision/member-id.ts';
import type {
  Answer,
  DataRecord,
  Guard,
  ListedMember,
  PodFacts,
  Reason,
  Situation,
  StatusAnswer,
} from '../../src/decision/situation.ts';

/** The part of a Decision that two implementations have to agree on. */
export type Core =
  | {
      readonly kind: 'allow';
      readonly reason: Reason;
      readonly member: MemberId | null;
      readonly reserve: 'required' | 'ifPossible' | 'no';
    }
  | { readonly kind: 'deny'; readonly reason: Reason; readonly member: MemberId | null }
  | { readonly kind: 'ask' }
  | { readonly kind: 'prove'; readonly pods: readonly string[] }
  | { readonly kind: 'handOff'; readonly reason: Reason; readonly to: MemberId };

/** A member that the target may be, or null for none. */
type Reading = MemberId | null;

export interface World {
  readonly s: Situation;
  readonly guard: Guard;
  readonly heard: readonly { readonly pod: string; readonly status: StatusAnswer }[];
  readonly clusterId: string | null;
  /** The agreed list, null without one. */
  readonly list: readonly ListedMember[] | null;
  readonly leader: MemberId | null;
  readonly leaderless: boolean;
}

/**
 * The decision once more, written down clause by clause from the documentation, without regard for
 * speed and without a look at the other one: it exists to be compared with.
 */
export function decideNaively(s: Situation): Core {
  const early = decideWithoutEtcd(s);
  if (early !== null) return warnOperator(s, early);
  const [guard] = s.guards;
  if (guard === undefined) throw new Error('row `not-guarded` covers this');
  if (s.answers === null) return warnOperator(s, decideWithoutAnswers(s, guard));
  const world = observe(s, guard, s.answers);
  return combine(listReadings(world).map((id, _, all) => warnOperator(s, judge(world, id, all.length === 1))));
}

function warnOperator(s: Situation, core: Core): Core {
  if (core.kind !== 'deny' || !isOperator(s)) return core;
  return allow(s, 'ExemptCaller', core.member, 'ifPossible');
}

/** Clause "etcd's own operator". */
export function isOperator({ guards, request, operatorCheck }: Situation): boolean {
  const { name } = request.user;
  if (guards.some(({ policy }) => policy.shutdown !== 'Allow')) return false;
  if (!name.startsWith('system:serviceaccount:') || isController(name) || isCollector(name)) return false;
  return operatorCheck?.kind === 'operator';
}

function isCollector(user: string): boolean {
  return /^system:serviceaccount:kube-system:(namespace-controller|(generic|pod)-garbage-collector)$/.test(user);
}

/**
 * Row `not-running` needs etcd for an ended pod. Rows `stale-precondition`, `break-glass` and `exempt-caller` do
 * not, but come after it.
 */
function decideWithoutAnswers(s: Situation, guard: Guard): Core {
  const later = decideWithoutEtcdOrPhase(s);
  const mayHaveEnded = s.target.finished && !guard.membersRunOnNodes && !isVolumeLost(s);
  if (later !== null && (s.obstacle !== null || !mayHaveEnded)) return later;
  if (s.obstacle === null) return { kind: 'ask' };
  return judgeNonMember(s, guard, null) ?? judgeUnverifiable(s, guard, null, null);
}

function isShutDown({ target, request }: Situation): boolean {
  if (!target.recreated) return target.shutDown === true;
  return !request.restart && !['lost', 'unknown'].includes(target.data.kind);
}

function decideWithoutEtcd(s: Situation): Core | null {
  if (s.guards.length === 0) return allow(s, 'NotGuarded', null, 'no');
  if (s.target.terminating) return allow(s, 'AlreadyGoing', null, 'no');
  if (s.guards.filter(({ suspended }) => suspended).length === s.guards.length)
    return allow(s, 'Suspended', null, 'no');
  if (isShutDown(s) && !s.guards.some(({ policy }) => policy.shutdown !== 'Allow'))
    return allow(s, 'Suspended', null, 'ifPossible');
  if (s.target.mirror || s.target.unscheduled) return allow(s, 'NotRunningHere', null, 'ifPossible');
  if (s.guards.length > 1)
    return decideWithoutEtcdOrPhase(s) ?? { kind: 'deny', reason: 'AmbiguousGuard', member: null };
  return null;
}

export function decideWithoutEtcdOrPhase(s: Situation, id: Reading = null): Core | null {
  const { preconditionUid } = s.request;
  if (preconditionUid !== null && s.target.uid !== null && preconditionUid !== s.target.uid)
    return allow(s, 'PreconditionStale', id, 'no');
  if (isGlassBroken(s)) return allow(s, 'BreakGlass', id, 'ifPossible');
  if (isAlwaysAllowed(s)) return allow(s, 'ExemptCaller', id, 'ifPossible');
  return null;
}

/** With several EtcdGuards, all have to agree. */
function isVolumeLost({ target: { data } }: Situation): boolean {
  return 'viaClaimDeletion' in data;
}

function isAlwaysAllowed({ guards, request }: Situation): boolean {
  const { name: user, groups } = request.user;
  const isNamed = (entry: string): boolean =>
    entry.startsWith('group:') ? groups.some((group) => entry === `group:${group}`) : entry === user;
  return !guards.some(({ policy }) => !policy.exempt?.some(isNamed));
}

function isGlassBroken(s: Situation): boolean {
  const glass = s.target.breakGlass;
  if (glass === null || glass.reason === null || glass.reason.trim() === '') return false;
  return glass.until === null || isToCome(glass.until, s.nowMs);
}

function isToCome(text: string, nowMs: number): boolean {
  const rfc3339 = /^\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/;
  if (!rfc3339.test(text)) return false;
  const [year = 0, month = 0, day = 0] = text.slice(0, 10).split('-').map(Number);
  if (day > new Date(Date.UTC(year, month, 0)).getUTCDate()) return false;
  const until = Date.parse(text.toUpperCase());
  return !Number.isNaN(until) && until > nowMs;
}

// ---- what the answers say ----

export function observe(s: Situation, guard: Guard, answers: ReadonlyMap<string, Answer>): World {
  const heard = s.pods.flatMap(({ name }) => {
    const answer = answers.get(name);
    return answer?.kind === 'status' ? [{ pod: name, status: answer }] : [];
  });
  const agreed = listAgreedLists(heard);
  const [only] = agreed;
  if (agreed.length !== 1 || only === undefined) {
    // An answer without a list may be a voter's; only a learner by its own list is none.
    const voters = heard.filter(({ status: { id, memberList } }) => !isLearnerIn(memberList ?? [], id));
    const leaderless = agreed.length === 0 && isLeaderless(voters);
    return { s, guard, heard, clusterId: null, list: null, leader: null, leaderless };
  }
  const { clusterId, list } = only;
  const voters = listVoters(list);
  const named = voters.map((id) => nameGivenBy(heard, clusterId, id));
  const leader = voters.find((id) => named.filter((name) => name === id).length >= majority(voters.length));
  const leaderless = isLeaderless(
    heard.filter(({ status }) => status.clusterId === clusterId && voters.includes(status.id)),
  );
  return { s, guard, heard, clusterId, list, leader: leader ?? null, leaderless };
}

function isLeaderless(voters: World['heard']): boolean {
  return voters.length > 0 && voters.every(({ status }) => status.leader === null);
}

function isLearnerIn(list: readonly ListedMember[], id: MemberId): boolean {
  return list.some((member) => member.id === id && member.learner);
}

/** Every list, with its cluster id, that a quorum of its own voters gives: tried one by one. */
function listAgreedLists(
  heard: World['heard'],
): readonly { readonly clusterId: string; readonly list: readonly ListedMember[] }[] {
  const found = new Map<string, { clusterId: string; list: readonly ListedMember[] }>();
  for (const {
    status: { clusterId, memberList },
  } of heard) {
    if (memberList === null) continue;
    const print = fingerprint(clusterId, memberList);
    const givers = listVoters(memberList).filter((id) =>
      heard.some(
        ({ status }) =>
          status.id === id && status.memberList !== null && fingerprint(status.clusterId, status.memberList) === print,
      ),
    );
    if (givers.length >= majority(listVoters(memberList).length) && !found.has(print))
      found.set(print, { clusterId, list: memberList });
  }
  return [...found.values()];
}

function nameGivenBy(heard: World['heard'], clusterId: string, id: MemberId): MemberId | null | 'silent' {
  const names = heard
    .filter(({ status }) => status.id === id && status.clusterId === clusterId)
    .map(({ status }) => status.leader);
  const [first] = names;
  if (first === undefined) return 'silent';
  return names.every((name) => name === first) ? first : null;
}

function fingerprint(clusterId: string, list: readonly ListedMember[]): string {
  return [clusterId, ...list.map(({ id, learner }) => `${id}${learner ? 'L' : ''}`).sort()].join();
}

export function listVoters(list: readonly ListedMember[]): MemberId[] {
  return [...new Set(list.filter(({ learner }) => !learner).map(({ id }) => id))];
}

export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

// ---- which member a pod is ----

function getTargetPod(s: Situation): PodFacts {
  return (
    s.pods.find(({ name }) => name === s.target.name) ?? {
      name: s.target.name,
      address: null,
      hosts: [],
      terminating: false,
      cordoned: false,
    }
  );
}

function getStatus(w: World, pod: string): StatusAnswer | null {
  return w.heard.find((one) => one.pod === pod)?.status ?? null;
}

/** The members that a pod which gives no Status matches: by URL or host, and by name. */
function listMatchingIds(w: World, pod: PodFacts): MemberId[] {
  const list = w.list ?? [];
  const byAddress = list.filter(({ clientAddresses }) => pod.address !== null && clientAddresses.includes(pod.address));
  const byHost = list.filter((member) => isHostOf(pod, member));
  const [sole] = byHost;
  const hostIsClear =
    byHost.length === 1 &&
    sole !== undefined &&
    !w.s.pods.some((other) => other.name !== pod.name && isHostOf(other, sole));
  const byUrl = byAddress.length === 1 ? byAddress : hostIsClear ? byHost : [];
  const byName = list.filter(({ name }) => name === pod.name);
  return [...new Set([...byUrl, ...byName].map(({ id }) => id))];
}

/** A host name also goes by its longer forms in DNS, an address only by itself. */
function isHostOf(pod: PodFacts, member: ListedMember): boolean {
  return member.hosts.some(
    (host) =>
      pod.hosts.includes(host) || (/[^0-9.]/.test(host) && pod.hosts.some((short) => host.startsWith(`${short}.`))),
  );
}

/** Returns the members that a pod claims to be. */
export function listClaimedIds(w: World, pod: PodFacts): MemberId[] {
  const status = getStatus(w, pod.name);
  if (status === null) return listMatchingIds(w, pod);
  const listed = (w.list ?? []).some(({ id }) => id === status.id);
  return listed && status.clusterId === w.clusterId ? [status.id] : [];
}

export function listReadings(w: World): Reading[] {
  if (w.list === null) return [null];
  const others = w.s.pods.filter(({ name }) => name !== w.s.target.name);
  const claimed = new Set(others.flatMap((pod) => listClaimedIds(w, pod)));
  const unclaimed = w.list.map(({ id }) => id).filter((id) => !claimed.has(id));
  const status = getStatus(w, w.s.target.name);
  if (status !== null) {
    const [own] = listClaimedIds(w, getTargetPod(w.s));
    if (own === undefined) return [null];
    return claimed.has(own) ? deduplicate([own, ...unclaimed, null]) : [own];
  }
  const found = listMatchingIds(w, getTargetPod(w.s));
  const [sole] = found;
  if (found.length === 1 && sole !== undefined && !claimed.has(sole)) return [sole];
  return deduplicate([...found, ...unclaimed, null]);
}

function deduplicate(all: readonly Reading[]): Reading[] {
  return [...new Set(all)];
}

// ---- who is healthy ----

type Flaw = 'lag' | 'other';

export function findFlaw(w: World, id: MemberId): Flaw | null {
  const answers = w.heard.filter(({ status }) => status.id === id && status.clusterId === w.clusterId);
  if (answers.length === 0 || !isSound(w, id)) return 'other';
  const going = w.s.pods.some(
    (pod) =>
      listClaimedIds(w, pod).includes(id) && (pod.terminating || pod.pending === true || isReserved(w.s, pod.name)),
  );
  if (going) return 'other';
  const lags =
    answers.some(({ status }) => getLag(w, status) >= BigInt(w.guard.policy.maxRaftLag)) &&
    !answers.every(({ pod }) => w.s.proof?.get(pod)?.served === true);
  return lags ? 'lag' : null;
}

/** It answers, follows the leader, and has a list and data like the others'. */
export function isSound(w: World, id: MemberId): boolean {
  const answers = w.heard.filter(({ status }) => status.id === id && status.clusterId === w.clusterId);
  const print = w.list === null ? '' : fingerprint(w.clusterId ?? '', w.list);
  const sound = answers.every(
    ({ status }) =>
      status.memberList !== null &&
      fingerprint(status.clusterId, status.memberList) === print &&
      status.leader === w.leader,
  );
  const corrupt = w.heard.some(({ status }) => status.clusterId === w.clusterId && status.corrupt.includes(id));
  return answers.length > 0 && sound && !corrupt;
}

function getLag(w: World, status: StatusAnswer): bigint {
  const voters = listVoters(w.list ?? []);
  let highest = 0n;
  for (const one of w.heard) {
    const counts = one.status.clusterId === w.clusterId && voters.includes(one.status.id);
    if (counts && one.status.raftIndex > highest) highest = one.status.raftIndex;
  }
  return highest - status.appliedIndex;
}

function isReserved(s: Situation, pod: string): boolean {
  return s.reservations.some((entry) => entry.pod === pod && !entry.isForTarget);
}

interface After {
  readonly members: readonly MemberId[];
  readonly laggards: readonly MemberId[];
  readonly quorum: number;
}

/** Clause "A lost node": the member is unreachable there, and its data follows the pod. */
function leavesNodeWithData(w: World): boolean {
  const { onLostNode, data, writesOnlyToClaims } = w.s.target;
  const follows = {
    retained: !('onHostPath' in data),
    unknown: writesOnlyToClaims === true && !isVolumeLost(w.s),
    lost: false,
  };
  return onLostNode === true && isTargetSilent(w) && follows[data.kind];
}

function listPodsThatMayForget(w: World): readonly PodFacts[] {
  const atRisk = w.s.pods.filter(({ dataAtRisk }) => dataAtRisk !== undefined);
  if (!leavesNodeWithData(w)) return atRisk;
  return atRisk.filter((pod) => !pod.isKeptFromCollector);
}

function computeAfter(w: World, id: Reading): After {
  const voters = listVoters(w.list ?? []);
  const mayForget = listPodsThatMayForget(w);
  const others = voters.filter(
    (voter) => voter !== id && !mayForget.some((pod) => listClaimedIds(w, pod).includes(voter)),
  );
  const isHealthy = id !== null && voters.includes(id) && findFlaw(w, id) === null;
  const expected = isHealthy ? (w.guard.voters ?? 0) : 0;
  return {
    members: others.filter((voter) => findFlaw(w, voter) === null),
    laggards: others.filter((voter) => findFlaw(w, voter) === 'lag'),
    quorum: majority(Math.max(voters.length, expected)),
  };
}

// ---- the proof ----

/** Everybody that may count is asked at once; those that lag are among them. */
function askForProof(w: World, after: After): Core | null {
  if (w.s.proof !== null || w.s.obstacle !== null) return null;
  const members = [...after.members, ...after.laggards];
  if (members.length === 0) return null;
  const pods = members.flatMap((id) => listPodsAnsweringAs(w, id));
  return { kind: 'prove', pods };
}

export function listPodsAnsweringAs(w: World, id: MemberId): string[] {
  return w.heard.filter(({ status }) => status.id === id && status.clusterId === w.clusterId).map(({ pod }) => pod);
}

function listProven(w: World, after: After): readonly MemberId[] {
  return after.members.filter((id) =>
    listPodsAnsweringAs(w, id).every((pod) => {
      const given = w.s.proof?.get(pod);
      return (
        given?.served === true &&
        given.statusAfterRead?.id === id &&
        given.statusAfterRead.clusterId === w.clusterId &&
        given.statusAfterRead.leader === w.leader
      );
    }),
  );
}

export function isProofValid(w: World, target: MemberId, after: After): boolean {
  const going = w.s.pods.some(
    (pod) =>
      w.leader !== null && listClaimedIds(w, pod).includes(w.leader) && (pod.terminating || isReserved(w.s, pod.name)),
  );
  const proven = listProven(w, after);
  const need = Math.min(majority(listVoters(w.list ?? []).length), after.members.length);
  const words = [...(w.s.proof?.values() ?? [])].map((given) => given.statusAfterRead);
  const elected =
    target !== w.leader && words.some((word) => word?.leader === target && word.clusterId === w.clusterId);
  return !going && !elected && proven.length > 0 && proven.length >= need;
}

// ---- the rows, for one reading ----

function judge(w: World, id: Reading, alone: boolean): Core {
  return (
    judgeFinished(w, id) ??
    decideWithoutEtcdOrPhase(w.s, id) ??
    judgeKnownDown(w, id) ??
    judgeLostNode(w, id) ??
    judgeNonMember(w.s, w.guard, w) ??
    (isLastCopy(w, id) ? { kind: 'deny', reason: 'Unverifiable', member: id } : null) ??
    judgeHungMember(w, id) ??
    judgeByAnswers(w, id, alone)
  );
}

function judgeByAnswers(w: World, id: Reading, alone: boolean): Core {
  return judgeFounder(w) ?? judgeUnclear(w, id) ?? decideAsMember(w, id, alone);
}

function isTargetSilent({ s }: World): boolean {
  return (s.answers?.get(s.target.name)?.kind ?? 'silent') === 'silent';
}

function judgeFinished(w: World, id: Reading): Core | null {
  // What stands for a member can't tell of its end.
  if (w.guard.membersRunOnNodes) return null;
  const applies = w.s.target.finished && !isVolumeLost(w.s) && isTargetSilent(w) && !isNamedLeader(w);
  return applies ? allow(w.s, 'NotRunningHere', id, 'ifPossible') : null;
}

function judgeKnownDown(w: World, id: Reading): Core | null {
  const { downCause, data } = w.s.target;
  const { members, quorum } = computeAfter(w, id);
  const lasting = w.s.target.keepsMounts ? ['retained', 'unknown'] : ['retained'];
  const kept = lasting.includes(data.kind) || (w.leader !== null && members.length >= quorum && !isLastCopy(w, id));
  const evidence = w.guard.membersRunOnNodes ? ['NodeOutOfService'] : ['NodeOutOfService', 'ContainersEnded'];
  const mayGo = [isTargetSilent(w), kept, !isVolumeLost(w.s)].every(Boolean) || isLeftByPause(w);
  return evidence.includes(downCause ?? '') && mayGo ? allow(w.s, 'KnownDown', id, 'ifPossible') : null;
}

/** Clause "A lost node". */
function judgeLostNode(w: World, id: Reading): Core | null {
  const { proof, obstacle } = w.s;
  const naming = w.heard.filter(({ status }) => status.leader !== null).map(({ pod }) => pod);
  const conditions = [leavesNodeWithData(w), !w.guard.membersRunOnNodes, w.leader === null];
  if (conditions.includes(false)) return null;
  if (naming.length > 0 && proof === null) return obstacle === null ? { kind: 'prove', pods: naming } : null;
  const mayRun = naming.some((pod) => proof?.get(pod)?.served !== false);
  return mayRun ? null : allow(w.s, 'KnownDown', id, 'ifPossible');
}

/** Clause "etcd's own operator": what the garbage collector finds when etcd has stopped. */
function isLeftByPause({ s, guard }: World): boolean {
  if (s.request.user.name !== 'system:serviceaccount:kube-system:generic-garbage-collector') return false;
  if (!s.target.customOwner || guard.policy.shutdown !== 'Allow') return false;
  const answering = [...(s.answers ?? [])].filter(([, { kind }]) => kind !== 'silent');
  return answering.length === 0 && !s.pods.some(({ ready }) => ready);
}

/** The last good copy: data that would be lost with the pod, and that the others can't be shown to have. */
function isLastCopy(w: World, id: Reading): boolean {
  if (w.s.target.data.kind === 'retained' || leavesNodeWithData(w) || w.list === null) return false;
  if (id !== null && listVoters(w.list ?? []).includes(id) && hasUnnamedAlarm(w)) return true;
  return isAheadOfOthers(w, [w.s.target.name], getTargetPod(w.s).dataRecord);
}

export function hasUnnamedAlarm(w: World): boolean {
  return w.heard.some(({ status }) => status.clusterId === w.clusterId && status.hasCorruptAlarmWithoutMember);
}

/** True unless some other voter has got as far as the volume of these pods, by their answer or else by its record. */
export function isAheadOfOthers(w: World, pods: readonly string[], recorded?: DataRecord): boolean {
  const answers = pods.flatMap((pod) => getStatus(w, pod) ?? []);
  return answers.length === 0 ? isAhead(w, pods, undefined, recorded) : answers.some((live) => isAhead(w, pods, live));
}

function isAhead(w: World, pods: readonly string[], live?: StatusAnswer, recorded?: DataRecord): boolean {
  const isFollowing = (status: StatusAnswer): boolean => w.leader === null || status.leader === w.leader;
  if (live?.clusterId === w.clusterId && isFollowing(live)) {
    const leaders = [...(w.s.proof?.values() ?? [])]
      .flatMap(({ served, statusAfterRead }) => (served ? (statusAfterRead ?? []) : []))
      .filter(({ id, clusterId }) => id === w.leader && clusterId === w.clusterId);
    return leaders.some(({ raftIndex }) => raftIndex < live.raftIndex);
  }
  const known = live ?? recorded;
  if (known === undefined) return false;
  return !w.heard.some(
    ({ pod, status }) =>
      !pods.includes(pod) &&
      isFollowing(status) &&
      status.clusterId === w.clusterId &&
      listVoters(w.list ?? []).includes(status.id) &&
      known.clusterId === status.clusterId &&
      known.raftIndex <= status.raftIndex,
  );
}

/** True if no quorum was ever seen and none is seen now. A transient failure is no reason to rely on that. */
function wasNeverSeen(s: Situation, guard: Guard, w: World | null): boolean {
  const isSeenNow = w !== null && w.list !== null && w.leader !== null;
  const passes = ['OutOfTime', 'LedgerUnavailable', 'ReadFailed'].includes(s.obstacle?.kind ?? '');
  return guard.neverSawQuorum === true && !isSeenNow && !passes;
}

/** Row `no-sign-of-etcd`: no sign of etcd in the pod, nor from any other. */
function judgeNonMember(s: Situation, guard: Guard, w: World | null): Core | null {
  const isHeard = [...(s.answers?.values() ?? [])].some(({ kind }) => kind !== 'silent');
  const applies = s.target.noSignOfEtcd && !guard.membersRunOnNodes && !isHeard && wasNeverSeen(s, guard, w);
  return applies ? allowWithNewEntry(s, 'NotAMember') : null;
}

/** Row `unverifiable`: an only voter that hangs. */
function judgeHungMember(w: World, id: Reading): Core | null {
  const { s, guard } = w;
  if (w.leader !== null || guard.policy.quorum !== 'Warn' || s.target.data.kind !== 'retained') return null;
  const hasCompany = s.pods.length > 1 || w.heard.some(({ status }) => (status.memberList ?? []).length > 1);
  const isOfOne = guard.hadOneVoter === true && [undefined, 1].includes(guard.voters);
  const isUndisturbed = s.obstacle === null && s.handOff.kind === 'not-attempted';
  return [!hasCompany, isOfOne, isUndisturbed].includes(false) ? null : allow(s, 'Unverifiable', id, 'ifPossible');
}

/** Clause "A cluster of its own". */
function judgeFounder(w: World): Core | null {
  const { s, guard } = w;
  const own = getStatus(w, s.target.name);
  const conditions = [
    guard.policy.quorum === 'Warn',
    own === null ? leavesNodeWithData(w) && !guard.membersRunOnNodes : s.target.data.kind === 'retained',
    listAgreedLists(w.heard).length > 1 || (own !== null && w.list !== null && own.clusterId !== w.clusterId),
    s.obstacle === null && s.handOff.kind === 'not-attempted',
  ];
  return conditions.includes(false) ? null : allow(s, 'Unverifiable', null, 'ifPossible');
}

/** Row `unverifiable`, and row `quorum-lost` where it stands for it. */
function judgeUnclear(w: World, id: Reading): Core | null {
  const lost = w.leader === null && w.leaderless;
  if (w.list === null)
    return lost ? { kind: 'deny', reason: 'QuorumLost', member: null } : judgeUnverifiable(w.s, w.guard, null, w);
  const own = getStatus(w, w.s.target.name);
  const foreign = own !== null && own.clusterId !== w.clusterId;
  return foreign || (w.leader === null && !lost) ? judgeUnverifiable(w.s, w.guard, id, w) : null;
}

function decideAsMember(w: World, id: Reading, alone: boolean): Core {
  if (id === null) return allow(w.s, 'NotAMember', null, 'no');
  if (!listVoters(w.list ?? []).includes(id)) return allow(w.s, 'Learner', id, 'ifPossible');
  const after = computeAfter(w, id);
  if (isAloneAndWarned(w, id)) return allow(w.s, 'QuorumAtRisk', id, 'ifPossible');
  if (w.leader === id) return judgeLeader(w, id, after, alone);
  if (isCandidate(w, id)) return { kind: 'deny', reason: 'LeaderProtected', member: id };
  return judgeSelfNamed(w, id, after) ?? decideAsFollower(w, id, after);
}

function isAloneAndWarned(w: World, id: MemberId): boolean {
  const isAlone = w.leader === id && listVoters(w.list ?? []).length === 1;
  return isAlone && w.guard.policy.quorum === 'Warn' && !isVolumeLost(w.s);
}

/** A member that names itself leader, refuted only by a full quorum's proof for another. */
function judgeSelfNamed(w: World, id: MemberId, after: After): Core | null {
  const names = w.heard.some(
    ({ status }) => status.clusterId === w.clusterId && status.id === id && status.leader === status.id,
  );
  if (!names) return null;
  const mayBeEnough = after.members.length + after.laggards.length >= after.quorum;
  const step = mayBeEnough ? askForProof(w, after) : null;
  if (step !== null) return step;
  const refuted = after.members.length >= after.quorum && isProofValid(w, id, after);
  return refuted ? null : { kind: 'deny', reason: 'LeaderProtected', member: id };
}

/** Any member's answer counts here: an ended pod that is still named as leader is checked more closely. */
function isNamedLeader(w: World): boolean {
  const named = w.heard.flatMap(({ status }) => (status.leader === null ? [] : [status.leader]));
  return w.list === null ? named.length > 0 : listReadings(w).some((id) => id !== null && named.includes(id));
}

function isCandidate(w: World, id: MemberId): boolean {
  return w.s.reservations.some(({ handOffTo }) => handOffTo === id);
}

function judgeLeader(w: World, id: MemberId, after: After, alone: boolean): Core {
  const refusal: Core = { kind: 'deny', reason: 'LeaderProtected', member: id };
  if (!canHandOff(w, id, alone)) return askDoubtful(w, after) ?? refusal;
  const step = askLaggards(w, after);
  if (step !== null) return step;
  if (mustRefuse(w, after) || after.members.length === 0) return refusal;
  return askForProof(w, after) ?? handOverIfProven(w, id, after) ?? refusal;
}

function handOverIfProven(w: World, id: MemberId, after: After): Core | null {
  const to = findCandidate(w, after);
  if (to === null || !isProofValid(w, id, after)) return null;
  if (w.s.request.dryRun) return decideAsFollower(w, id, after);
  return { kind: 'handOff', reason: getFollowerReason(w, id, after), to };
}

/** Clause "Members in doubt": before the leader is refused. */
function askDoubtful(w: World, after: After): Core | null {
  const isInDoubt = (id: MemberId): boolean =>
    w.s.pods.some((pod) => pod.unready === true && listClaimedIds(w, pod).includes(id)) ||
    w.heard.some(({ status }) => status.id === id && status.clusterId === w.clusterId && getLag(w, status) > 0n);
  const mayBeEnough = after.members.length + after.laggards.length >= after.quorum;
  return mayBeEnough && after.members.some(isInDoubt) ? askForProof(w, after) : null;
}

function canHandOff(w: World, id: MemberId, alone: boolean): boolean {
  const { s } = w;
  return (
    alone &&
    getStatus(w, s.target.name)?.id === id &&
    s.handOff.kind === 'not-attempted' &&
    s.obstacle === null &&
    !isOwnEntryUnused(s) &&
    !isCandidate(w, id) &&
    !hasUnnamedAlarm(w) &&
    isHandOffEnabled(s, w.guard)
  );
}

/** Clause "The successor": each criterion keeps the best of those that are left. */
function findCandidate(w: World, after: After): MemberId | null {
  const all = listProven(w, after).map((id) => {
    const [name = ''] = listPodsAnsweringAs(w, id);
    const answers = w.heard.filter(({ status }) => status.id === id && status.clusterId === w.clusterId);
    const lag = Math.max(0, ...answers.map(({ status }) => Number(getLag(w, status))));
    return { id, name, lag, pod: w.s.pods.find((pod) => pod.name === name) };
  });
  const ready = keepLowest(all, ({ pod }) => Number(pod?.unready === true));
  const uncordoned = keepLowest(ready, ({ pod }) => Number(pod?.cordoned === true));
  const updated = uncordoned.filter(({ pod }) => pod?.outdated !== true);
  const newest = keepLowest(updated, ({ pod }) => -(pod?.createdAtMs ?? 0));
  const best = updated.length === 0 ? uncordoned : keepLowest(newest, ({ lag }) => lag);
  return keepLowest(best, ({ name }) => Number(/\d+$/.exec(name)?.[0] ?? 0))[0]?.id ?? null;
}

function keepLowest<T>(items: readonly T[], score: (item: T) => number): readonly T[] {
  return items.filter((item) => score(item) === Math.min(...items.map(score)));
}

function isHandOffEnabled(s: Situation, guard: Guard): boolean {
  if (guard.policy.leader === 'HandOff' || isOperator(s)) return true;
  const { name: user, groups } = s.request.user;
  return guard.policy.handOff.some((who) => {
    if (who === 'Evictions') return s.request.operation === 'eviction';
    if (who === 'Controllers') return isController(user);
    if (who === 'group:system:serviceaccounts' && isCollector(user)) return false;
    if (who.startsWith('group:')) return groups.includes(who.slice('group:'.length));
    return who === user;
  });
}

/** True for controllers, which delete a pod in order to replace it. */
function isController(user: string): boolean {
  const [, account] = /^system:serviceaccount:kube-system:(.*)$/.exec(user) ?? [];
  if (account === undefined) {
    return user === 'system:kube-controller-manager' || user === 'system:kube-scheduler';
  }
  return [
    'daemon-set-controller',
    'device-taint-eviction-controller',
    'job-controller',
    'node-controller',
    'replicaset-controller',
    'replication-controller',
    'statefulset-controller',
  ].includes(account);
}

function getFollowerReason(w: World, id: MemberId, after: After): Reason {
  if (after.members.length < after.quorum) return 'QuorumAtRisk';
  return findFlaw(w, id) === null ? 'Spared' : 'NothingToLose';
}

function decideAsFollower(w: World, id: MemberId, after: After): Core {
  const { s, guard } = w;
  if (w.leaderless) return { kind: 'deny', reason: 'QuorumLost', member: id };
  const step = askLaggards(w, after);
  if (step !== null) return step;
  if (mustRefuse(w, after)) return { kind: 'deny', reason: 'QuorumAtRisk', member: id };
  if (s.obstacle !== null) return judgeUnverifiable(s, guard, id, w);
  const proof = askForProof(w, after);
  if (proof !== null) return proof;
  if (!isProofValid(w, id, after)) return judgeUnverifiable(s, guard, id, w);
  return allow(s, findReusedReason(s) ?? getFollowerReason(w, id, after), id, 'required');
}

/** Lag alone never leads to a refusal without asking the member. */
function askLaggards(w: World, after: After): Core | null {
  const short = after.members.length < after.quorum;
  const lagAlone = short && after.members.length + after.laggards.length >= after.quorum;
  return lagAlone ? askForProof(w, after) : null;
}

/** The refusals of row `quorum-at-risk`. */
function mustRefuse(w: World, after: After): boolean {
  const short = after.members.length < after.quorum;
  const refuses = w.guard.policy.quorum === 'Enforce' || isVolumeLost(w.s);
  return (short && refuses) || isOwnEntryUnused(w.s);
}

/** Clause "Unused reservations": stale, and no other pod has been Ready for a shorter time than it has stood. */
function isOwnEntryUnused(s: Situation): boolean {
  for (const { name, readySinceMs = -Infinity } of s.pods) {
    const readyForMs = s.nowMs - readySinceMs;
    if (name !== s.target.name && readyForMs >= 0 && readyForMs < (findOwnEntry(s)?.ageMs ?? 0)) return false;
  }
  return isOwnEntryStale(s);
}

function findReusedReason(s: Situation): Reason | undefined {
  return isOwnEntryStale(s) ? undefined : findOwnEntry(s)?.reason;
}

function isOwnEntryStale(s: Situation): boolean {
  return (findOwnEntry(s)?.ageMs ?? 0) > 60_000;
}

function findOwnEntry(s: Situation): { readonly ageMs: number; readonly reason: Reason } | null {
  return s.reservations.find((entry) => entry.isForTarget) ?? null;
}

// ---- answers ----

function allow(s: Situation, reason: Reason, member: MemberId | null, reserve: 'required' | 'ifPossible' | 'no'): Core {
  const nothing = s.request.dryRun || (findOwnEntry(s) !== null && !isOwnEntryStale(s));
  return { kind: 'allow', reason, member, reserve: nothing ? 'no' : reserve };
}

/** An existing reservation is older, and does not record what was seen since. */
function allowWithNewEntry(s: Situation, reason: Reason, member: MemberId | null = null): Core {
  return { kind: 'allow', reason, member, reserve: s.request.dryRun ? 'no' : 'required' };
}

function judgeUnverifiable(s: Situation, guard: Guard, member: MemberId | null, w: World | null): Core {
  const refused: Core = { kind: 'deny', reason: 'Unverifiable', member };
  // "If the move fails or is not confirmed in time, the request is refused", whatever the policy.
  if (s.handOff.kind !== 'not-attempted' || guard.policy.unknown === 'Deny') return refused;
  if (guard.policy.unknown === 'Allow')
    return isVolumeLost(s) ? refused : allow(s, 'Unverifiable', member, 'ifPossible');
  return wasNeverSeen(s, guard, w) ? allowWithNewEntry(s, 'Unverifiable', member) : refused;
}

/** A refusal in any reading wins, then any request for more facts, and only then an allow. */
function combine(verdicts: readonly Core[]): Core {
  const refusal = verdicts.find(({ kind }) => kind === 'deny');
  if (refusal !== undefined) return refusal;
  const asked = verdicts.flatMap((one) => (one.kind === 'prove' ? one.pods : []));
  if (asked.length > 0) return { kind: 'prove', pods: [...new Set(asked)] };
  const ranks = ['required', 'ifPossible', 'no'];
  const rank = (one: Core): number => (one.kind === 'allow' ? ranks.indexOf(one.reserve) : -1);
  const [verdict] = [...verdicts].sort((a, b) => rank(a) - rank(b));
  if (verdict === undefined) throw new Error('there is always a reading');
  return verdict;
}
