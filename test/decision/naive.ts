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

export interface ObservedSituation {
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
  const observed = observe(s, guard, s.answers);
  return combine(listReadings(observed).map((id, _, all) => warnOperator(s, judge(observed, id, all.length === 1))));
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

/** Clause "Data in the pod": what `quorum: Warn` covers. */
function isOnlyWarned(s: Situation, { policy, podsFrom }: Guard): boolean {
  if (policy.quorum === 'Enforce' || isVolumeLost(s)) return false;
  const { user, preconditionUid, hasPropagationPolicy } = s.request;
  return [
    s.target.data.kind !== 'lost',
    policy.deletionProtection === false,
    podsFrom === 'addresses',
    user.name === 'system:serviceaccount:kube-system:generic-garbage-collector',
    user.name === 'system:kube-controller-manager' && preconditionUid !== null && hasPropagationPolicy === true,
  ].includes(true);
}

function isShutDown(s: Situation): boolean {
  const { target, request, guards } = s;
  if (target.scaledToZero && target.data.kind === 'lost') return guards.every((guard) => isOnlyWarned(s, guard));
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

export function observe(s: Situation, guard: Guard, answers: ReadonlyMap<string, Answer>): ObservedSituation {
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

function isLeaderless(voters: ObservedSituation['heard']): boolean {
  return voters.length > 0 && voters.every(({ status }) => status.leader === null);
}

function isLearnerIn(list: readonly ListedMember[], id: MemberId): boolean {
  return list.some((member) => member.id === id && member.learner);
}

/** Every list, with its cluster id, that a quorum of its own voters gives: tried one by one. */
function listAgreedLists(
  heard: ObservedSituation['heard'],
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

function nameGivenBy(heard: ObservedSituation['heard'], clusterId: string, id: MemberId): MemberId | null | 'silent' {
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

function getStatus(o: ObservedSituation, pod: string): StatusAnswer | null {
  return o.heard.find((one) => one.pod === pod)?.status ?? null;
}

/** The members that a pod which gives no Status matches: by URL or host, and by name. */
function listMatchingIds(o: ObservedSituation, pod: PodFacts): MemberId[] {
  const list = o.list ?? [];
  const byAddress = list.filter(({ clientAddresses }) => pod.address !== null && clientAddresses.includes(pod.address));
  const byHost = list.filter((member) => isHostOf(pod, member));
  const [sole] = byHost;
  const hostIsClear =
    byHost.length === 1 &&
    sole !== undefined &&
    !o.s.pods.some((other) => other.name !== pod.name && isHostOf(other, sole));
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
export function listClaimedIds(o: ObservedSituation, pod: PodFacts): MemberId[] {
  const status = getStatus(o, pod.name);
  if (status === null) return listMatchingIds(o, pod);
  const listed = (o.list ?? []).some(({ id }) => id === status.id);
  return listed && status.clusterId === o.clusterId ? [status.id] : [];
}

export function listReadings(o: ObservedSituation): Reading[] {
  if (o.list === null) return [null];
  const others = o.s.pods.filter(({ name }) => name !== o.s.target.name);
  const claimed = new Set(others.flatMap((pod) => listClaimedIds(o, pod)));
  const unclaimed = o.list.map(({ id }) => id).filter((id) => !claimed.has(id));
  const status = getStatus(o, o.s.target.name);
  if (status !== null) {
    const [own] = listClaimedIds(o, getTargetPod(o.s));
    if (own === undefined) return [null];
    return claimed.has(own) ? deduplicate([own, ...unclaimed, null]) : [own];
  }
  const found = listMatchingIds(o, getTargetPod(o.s));
  const [sole] = found;
  if (found.length === 1 && sole !== undefined && !claimed.has(sole)) return [sole];
  return deduplicate([...found, ...unclaimed, null]);
}

function deduplicate(all: readonly Reading[]): Reading[] {
  return [...new Set(all)];
}

// ---- who is healthy ----

type Flaw = 'lag' | 'other';

export function findFlaw(o: ObservedSituation, id: MemberId): Flaw | null {
  const answers = o.heard.filter(({ status }) => status.id === id && status.clusterId === o.clusterId);
  if (answers.length === 0 || !isSound(o, id)) return 'other';
  const going = o.s.pods.some(
    (pod) =>
      listClaimedIds(o, pod).includes(id) && (pod.terminating || pod.pending === true || isReserved(o.s, pod.name)),
  );
  if (going) return 'other';
  const lags =
    answers.some(({ status }) => getLag(o, status) >= BigInt(o.guard.policy.maxRaftLag)) &&
    !answers.every(({ pod }) => o.s.proof?.get(pod)?.served === true);
  return lags ? 'lag' : null;
}

/** It answers, follows the leader, and has a list and data like the others'. */
export function isSound(o: ObservedSituation, id: MemberId): boolean {
  const answers = o.heard.filter(({ status }) => status.id === id && status.clusterId === o.clusterId);
  const print = o.list === null ? '' : fingerprint(o.clusterId ?? '', o.list);
  const sound = answers.every(
    ({ status }) =>
      status.memberList !== null &&
      fingerprint(status.clusterId, status.memberList) === print &&
      status.leader === o.leader,
  );
  const corrupt = o.heard.some(({ status }) => status.clusterId === o.clusterId && status.corrupt.includes(id));
  return answers.length > 0 && sound && !corrupt;
}

function getLag(o: ObservedSituation, status: StatusAnswer): bigint {
  const voters = listVoters(o.list ?? []);
  let highest = 0n;
  for (const one of o.heard) {
    const counts = one.status.clusterId === o.clusterId && voters.includes(one.status.id);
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
function leavesNodeWithData(o: ObservedSituation): boolean {
  const { onLostNode, data, writesOnlyToClaims } = o.s.target;
  const follows = {
    retained: !('onHostPath' in data),
    unknown: writesOnlyToClaims === true && !isVolumeLost(o.s),
    lost: false,
  };
  return onLostNode === true && isTargetSilent(o) && follows[data.kind];
}

function listPodsThatMayForget(o: ObservedSituation): readonly PodFacts[] {
  const atRisk = o.s.pods.filter(({ dataAtRisk }) => dataAtRisk !== undefined);
  if (!leavesNodeWithData(o)) return atRisk;
  return atRisk.filter((pod) => !pod.isKeptFromCollector);
}

function computeAfter(o: ObservedSituation, id: Reading): After {
  const voters = listVoters(o.list ?? []);
  const mayForget = listPodsThatMayForget(o);
  const others = voters.filter(
    (voter) => voter !== id && !mayForget.some((pod) => listClaimedIds(o, pod).includes(voter)),
  );
  const isHealthy = id !== null && voters.includes(id) && findFlaw(o, id) === null;
  const expected = isHealthy ? (o.guard.voters ?? 0) : 0;
  return {
    members: others.filter((voter) => findFlaw(o, voter) === null),
    laggards: others.filter((voter) => findFlaw(o, voter) === 'lag'),
    quorum: majority(Math.max(voters.length, expected)),
  };
}

// ---- the proof ----

/** Everybody that may count is asked at once; those that lag are among them. */
function askForProof(o: ObservedSituation, after: After): Core | null {
  if (o.s.proof !== null || o.s.obstacle !== null) return null;
  const members = [...after.members, ...after.laggards];
  if (members.length === 0) return null;
  const pods = members.flatMap((id) => listPodsAnsweringAs(o, id));
  return { kind: 'prove', pods };
}

export function listPodsAnsweringAs(o: ObservedSituation, id: MemberId): string[] {
  return o.heard.filter(({ status }) => status.id === id && status.clusterId === o.clusterId).map(({ pod }) => pod);
}

function listProven(o: ObservedSituation, after: After): readonly MemberId[] {
  return after.members.filter((id) =>
    listPodsAnsweringAs(o, id).every((pod) => {
      const given = o.s.proof?.get(pod);
      return (
        given?.served === true &&
        given.statusAfterRead?.id === id &&
        given.statusAfterRead.clusterId === o.clusterId &&
        given.statusAfterRead.leader === o.leader
      );
    }),
  );
}

export function isProofValid(o: ObservedSituation, target: MemberId, after: After): boolean {
  const proven = listProven(o, after);
  const need = Math.min(majority(listVoters(o.list ?? []).length), after.members.length);
  const words = [...(o.s.proof?.values() ?? [])].map((given) => given.statusAfterRead);
  const elected =
    target !== o.leader && words.some((word) => word?.leader === target && word.clusterId === o.clusterId);
  return isLeaderAcceptable(o, target, proven, need) && !elected && proven.length > 0 && proven.length >= need;
}

/** What the quorum check asks of the leader, with clause "A leader that leaves by metrics". */
function isLeaderAcceptable(
  o: ObservedSituation,
  target: MemberId,
  proven: readonly MemberId[],
  need: number,
): boolean {
  const pods = o.s.pods.filter((pod) => o.leader !== null && listClaimedIds(o, pod).includes(o.leader));
  if (pods.some(({ terminating }) => terminating)) return false;
  const hasReservation = pods.some(({ name }) => isReserved(o.s, name));
  if (!isByMetrics(o)) return !hasReservation;
  if (hasReservation && findFlaw(o, target) === null && !getTargetPod(o.s).unready) return false;
  return (!hasReservation && target !== o.leader) || proven.some((id) => countElectors(o, id, proven) >= need);
}

function countElectors(o: ObservedSituation, candidate: MemberId, proven: readonly MemberId[]): number {
  const links = proven.flatMap((id) =>
    listPodsAnsweringAs(o, id).flatMap((pod) => (o.s.proof?.get(pod)?.connectedPeers ?? []).map((peer) => [id, peer])),
  );
  const linked = new Set(links.filter((ends) => ends.includes(candidate)).flat());
  return proven.filter((id) => id === candidate || linked.has(id)).length;
}

function isByMetrics({ guard }: ObservedSituation): boolean {
  return guard.access.kind === 'metrics';
}

/** Clause "Another cluster by metrics". The answers say which pods look foreign to each member. */
function isForeign(o: ObservedSituation): boolean {
  if (o.list === null || !listReadings(o).includes(null)) return false;
  const print = fingerprint(o.clusterId ?? '', o.list);
  return o.heard
    .filter(({ status }) => listVoters(o.list ?? []).includes(status.id))
    .filter(({ status }) => status.memberList !== null && fingerprint(status.clusterId, status.memberList) === print)
    .every(({ status }) => status.foreignPods?.includes(o.s.target.name));
}

function isInOtherCluster(o: ObservedSituation, id: Reading): boolean {
  const own = getStatus(o, o.s.target.name);
  return (own !== null && o.list !== null && own.clusterId !== o.clusterId) || (id === null && isForeign(o));
}

// ---- the rows, for one reading ----

function judge(o: ObservedSituation, id: Reading, alone: boolean): Core {
  return (
    judgeFinished(o, id) ??
    decideWithoutEtcdOrPhase(o.s, id) ??
    judgeKnownDown(o, id) ??
    judgeNeverStarted(o, id) ??
    judgeLostNode(o, id) ??
    judgeNonMember(o.s, o.guard, o) ??
    (isLastCopy(o, id) ? { kind: 'deny', reason: 'Unverifiable', member: id } : null) ??
    judgeHungMember(o, id) ??
    judgeByAnswers(o, id, alone)
  );
}

function judgeByAnswers(o: ObservedSituation, id: Reading, alone: boolean): Core {
  return judgeFounder(o, id) ?? judgeUnclear(o, id) ?? decideAsMember(o, id, alone);
}

function isTargetSilent({ s }: ObservedSituation): boolean {
  return (s.answers?.get(s.target.name)?.kind ?? 'silent') === 'silent';
}

function judgeFinished(o: ObservedSituation, id: Reading): Core | null {
  // What stands for a member can't tell of its end.
  if (o.guard.membersRunOnNodes) return null;
  const applies = o.s.target.finished && !isVolumeLost(o.s) && isTargetSilent(o) && !isNamedLeader(o);
  return applies ? allow(o.s, 'NotRunningHere', id, 'ifPossible') : null;
}

function judgeKnownDown(o: ObservedSituation, id: Reading): Core | null {
  const { downCause, data } = o.s.target;
  const { members, quorum } = computeAfter(o, id);
  const lasting = o.s.target.keepsMounts ? ['retained', 'unknown'] : ['retained'];
  const kept = lasting.includes(data.kind) || (o.leader !== null && members.length >= quorum && !isLastCopy(o, id));
  const evidence = o.guard.membersRunOnNodes ? ['NodeOutOfService'] : ['NodeOutOfService', 'ContainersEnded'];
  const isDoubted = [isStatusDoubted(o), [null, id].includes(o.leader)].every(Boolean);
  const mayGo = [isTargetSilent(o), !isDoubted, kept, !isVolumeLost(o.s)].every(Boolean) || isLeftByPause(o);
  return evidence.includes(downCause ?? '') && mayGo ? allow(o.s, 'KnownDown', id, 'ifPossible') : null;
}

/** Clause "A pod without an address". */
function isStatusDoubted({ s, heard }: ObservedSituation): boolean {
  if (s.target.downCause !== 'ContainersEnded' || s.target.finished || getTargetPod(s).address) return false;
  return heard.some(({ status }) => status.leader !== null);
}

/** Clause "A pod that has never started", with a line for each row of its table. */
function judgeNeverStarted(o: ObservedSituation, id: Reading): Core | null {
  const { hasNothingEverRun, downCause, data, usesOnlyEmptyDirs } = o.s.target;
  const conditions = [
    hasNothingEverRun,
    downCause === 'ContainersEnded',
    isTargetSilent(o),
    !isStatusDoubted(o),
    !getTargetPod(o.s).dataRecord,
    usesOnlyEmptyDirs && data.kind === 'lost' && !isVolumeLost(o.s),
    !o.guard.membersRunOnNodes,
  ];
  return conditions.every(Boolean) ? allow(o.s, 'KnownDown', id, 'ifPossible') : null;
}

/** Clause "A lost node". */
function judgeLostNode(o: ObservedSituation, id: Reading): Core | null {
  const { proof, obstacle } = o.s;
  const naming = o.heard.filter(({ status }) => status.leader !== null).map(({ pod }) => pod);
  const conditions = [leavesNodeWithData(o), !o.guard.membersRunOnNodes, o.leader === null];
  if (conditions.includes(false)) return null;
  if (naming.length > 0 && proof === null) return obstacle === null ? { kind: 'prove', pods: naming } : null;
  const mayRun = naming.some((pod) => proof?.get(pod)?.served !== false);
  return mayRun ? null : allow(o.s, 'KnownDown', id, 'ifPossible');
}

/** Clause "etcd's own operator": what the garbage collector finds when etcd has stopped. */
function isLeftByPause({ s, guard }: ObservedSituation): boolean {
  if (s.request.user.name !== 'system:serviceaccount:kube-system:generic-garbage-collector') return false;
  if (!s.target.customOwner || guard.policy.shutdown !== 'Allow') return false;
  const answering = [...(s.answers ?? [])].filter(([, { kind }]) => kind !== 'silent');
  return answering.length === 0 && !s.pods.some(({ ready }) => ready);
}

/** The last good copy: data that would be lost with the pod, and that the others can't be shown to have. */
function isLastCopy(o: ObservedSituation, id: Reading): boolean {
  if (o.s.target.data.kind === 'retained' || leavesNodeWithData(o) || o.list === null) return false;
  if (id !== null && listVoters(o.list ?? []).includes(id) && hasUnnamedAlarm(o)) return true;
  return isForeign(o) || isAheadOfOthers(o, [o.s.target.name], getTargetPod(o.s).dataRecord);
}

export function hasUnnamedAlarm(o: ObservedSituation): boolean {
  return o.heard.some(({ status }) => status.clusterId === o.clusterId && status.hasCorruptAlarmWithoutMember);
}

/** True unless some other voter has got as far as the volume of these pods, by their answer or else by its record. */
export function isAheadOfOthers(o: ObservedSituation, pods: readonly string[], recorded?: DataRecord): boolean {
  const answers = pods.flatMap((pod) => getStatus(o, pod) ?? []);
  return answers.length === 0 ? isAhead(o, pods, undefined, recorded) : answers.some((live) => isAhead(o, pods, live));
}

function isAhead(o: ObservedSituation, pods: readonly string[], live?: StatusAnswer, recorded?: DataRecord): boolean {
  const isFollowing = (status: StatusAnswer): boolean => o.leader === null || status.leader === o.leader;
  if (live?.clusterId === o.clusterId && isFollowing(live)) {
    const leaders = [...(o.s.proof?.values() ?? [])]
      .flatMap(({ served, statusAfterRead }) => (served ? (statusAfterRead ?? []) : []))
      .filter(({ id, clusterId }) => id === o.leader && clusterId === o.clusterId);
    return leaders.some(({ raftIndex }) => raftIndex < live.raftIndex);
  }
  const known = live ?? recorded;
  if (known === undefined) return false;
  return !o.heard.some(
    ({ pod, status }) =>
      !pods.includes(pod) &&
      isFollowing(status) &&
      status.clusterId === o.clusterId &&
      listVoters(o.list ?? []).includes(status.id) &&
      known.clusterId === status.clusterId &&
      known.raftIndex <= status.raftIndex,
  );
}

/** True if no quorum was ever seen and none is seen now. A transient failure is no reason to rely on that. */
function wasNeverSeen(s: Situation, guard: Guard, o: ObservedSituation | null): boolean {
  const isSeenNow = o !== null && o.list !== null && o.leader !== null;
  const passes = ['OutOfTime', 'LedgerUnavailable', 'ReadFailed'].includes(s.obstacle?.kind ?? '');
  const neverSawQuorum = guard.access.kind === 'none' || 'neverSawQuorum' in guard.access;
  return neverSawQuorum && !isSeenNow && !passes;
}

/** Row `no-sign-of-etcd`: no sign of etcd in the pod, nor from any other. */
function judgeNonMember(s: Situation, guard: Guard, o: ObservedSituation | null): Core | null {
  const isHeard = [...(s.answers?.values() ?? [])].some(({ kind }) => kind !== 'silent');
  const applies = s.target.noSignOfEtcd && !guard.membersRunOnNodes && !isHeard && wasNeverSeen(s, guard, o);
  return applies ? allowWithNewEntry(s, 'NotAMember') : null;
}

/** Row `unverifiable`: an only voter that hangs. */
function judgeHungMember(o: ObservedSituation, id: Reading): Core | null {
  const { s, guard } = o;
  if (o.leader !== null || guard.policy.quorum !== 'Warn' || s.target.data.kind !== 'retained') return null;
  const hasCompany = s.pods.length > 1 || o.heard.some(({ status }) => (status.memberList ?? []).length > 1);
  const isOfOne = guard.hadOneVoter === true && [undefined, 1].includes(guard.voters);
  const isUndisturbed = s.obstacle === null && s.handOff.kind === 'not-attempted';
  return [!hasCompany, isOfOne, isUndisturbed].includes(false) ? null : allow(s, 'Unverifiable', id, 'ifPossible');
}

/** Clause "A cluster of its own". */
function judgeFounder(o: ObservedSituation, id: Reading): Core | null {
  const { s, guard } = o;
  const own = getStatus(o, s.target.name);
  const conditions = [
    guard.policy.quorum === 'Warn',
    own === null ? leavesNodeWithData(o) && !guard.membersRunOnNodes : s.target.data.kind === 'retained',
    listAgreedLists(o.heard).length > 1 || isInOtherCluster(o, id),
    s.obstacle === null && s.handOff.kind === 'not-attempted',
  ];
  return conditions.includes(false) ? null : allow(s, 'Unverifiable', null, 'ifPossible');
}

/** Row `unverifiable`, and row `quorum-lost` where it stands for it. */
function judgeUnclear(o: ObservedSituation, id: Reading): Core | null {
  const lost = o.leader === null && o.leaderless;
  if (o.list === null)
    return lost ? { kind: 'deny', reason: 'QuorumLost', member: null } : judgeUnverifiable(o.s, o.guard, null, o);
  return isInOtherCluster(o, id) || (o.leader === null && !lost) ? judgeUnverifiable(o.s, o.guard, id, o) : null;
}

function decideAsMember(o: ObservedSituation, id: Reading, alone: boolean): Core {
  if (id === null) return allow(o.s, 'NotAMember', null, 'no');
  if (!listVoters(o.list ?? []).includes(id)) return allow(o.s, 'Learner', id, 'ifPossible');
  const after = computeAfter(o, id);
  if (isAloneAndWarned(o, id)) return allow(o.s, 'QuorumAtRisk', id, 'ifPossible');
  if (o.leader === id) return judgeLeader(o, id, after, alone);
  if (isCandidate(o, id)) return { kind: 'deny', reason: 'LeaderProtected', member: id };
  return judgeSelfNamed(o, id, after) ?? decideAsFollower(o, id, after);
}

function isAloneAndWarned(o: ObservedSituation, id: MemberId): boolean {
  const isAlone = o.leader === id && listVoters(o.list ?? []).length === 1;
  return isAlone && isOnlyWarned(o.s, o.guard);
}

/** A member that names itself leader, refuted only by a full quorum's proof for another. */
function judgeSelfNamed(o: ObservedSituation, id: MemberId, after: After): Core | null {
  const names = o.heard.some(
    ({ status }) => status.clusterId === o.clusterId && status.id === id && status.leader === status.id,
  );
  if (!names) return null;
  const mayBeEnough = after.members.length + after.laggards.length >= after.quorum;
  const step = mayBeEnough ? askForProof(o, after) : null;
  if (step !== null) return step;
  const refuted = after.members.length >= after.quorum && isProofValid(o, id, after);
  return refuted ? null : { kind: 'deny', reason: 'LeaderProtected', member: id };
}

/** Any member's answer counts here: an ended pod that is still named as leader is checked more closely. */
function isNamedLeader(o: ObservedSituation): boolean {
  const named = o.heard.flatMap(({ status }) => (status.leader === null ? [] : [status.leader]));
  return o.list === null ? named.length > 0 : listReadings(o).some((id) => id !== null && named.includes(id));
}

function isCandidate(o: ObservedSituation, id: MemberId): boolean {
  return o.s.reservations.some(({ handOffTo }) => handOffTo === id);
}

function judgeLeader(o: ObservedSituation, id: MemberId, after: After, alone: boolean): Core {
  const refusal: Core = { kind: 'deny', reason: 'LeaderProtected', member: id };
  if (!canHandOff(o, id, alone)) return askForAdvice(o, after) ?? refusal;
  const step = askLaggards(o, after);
  if (step !== null) return step;
  if (mustRefuse(o, after) || after.members.length === 0) return refusal;
  return askForProof(o, after) ?? handOverIfProven(o, id, after) ?? refusal;
}

function handOverIfProven(o: ObservedSituation, id: MemberId, after: After): Core | null {
  const to = findCandidate(o, after);
  if (to === null || !isProofValid(o, id, after)) return null;
  // Clause "Asking by metrics": etcd transfers leadership itself.
  if (o.s.request.dryRun || o.guard.access.kind === 'metrics') return decideAsFollower(o, id, after);
  return { kind: 'handOff', reason: getFollowerReason(o, id, after), to };
}

/** Clause "Members in doubt": before the leader is refused. */
function askForAdvice(o: ObservedSituation, after: After): Core | null {
  const { name } = o.s.target;
  const mayBeEnough = after.members.length + after.laggards.length >= after.quorum;
  const step = mayBeEnough && getStatus(o, name) !== null ? askForProof(o, after) : null;
  return step?.kind === 'prove' ? { ...step, pods: [...step.pods, name] } : null;
}

function canHandOff(o: ObservedSituation, id: MemberId, alone: boolean): boolean {
  const { s } = o;
  return (
    alone &&
    getStatus(o, s.target.name)?.id === id &&
    s.handOff.kind === 'not-attempted' &&
    s.obstacle === null &&
    !isOwnEntryUnused(s) &&
    !isCandidate(o, id) &&
    !hasUnnamedAlarm(o) &&
    isHandOffEnabled(s, o.guard)
  );
}

/** Clause "The successor": each criterion keeps the best of those that are left. */
function findCandidate(o: ObservedSituation, after: After): MemberId | null {
  const all = listProven(o, after).map((id) => {
    const [name = ''] = listPodsAnsweringAs(o, id);
    const answers = o.heard.filter(({ status }) => status.id === id && status.clusterId === o.clusterId);
    const lag = Math.max(0, ...answers.map(({ status }) => Number(getLag(o, status))));
    return { id, name, lag, pod: o.s.pods.find((pod) => pod.name === name) };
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
    'kube-scheduler',
    'node-controller',
    'replicaset-controller',
    'replication-controller',
    'statefulset-controller',
  ].includes(account);
}

function getFollowerReason(o: ObservedSituation, id: MemberId, after: After): Reason {
  if (after.members.length < after.quorum) return 'QuorumAtRisk';
  return findFlaw(o, id) === null ? 'Spared' : 'NothingToLose';
}

function decideAsFollower(o: ObservedSituation, id: MemberId, after: After): Core {
  const { s, guard } = o;
  if (o.leaderless) return { kind: 'deny', reason: 'QuorumLost', member: id };
  const step = askLaggards(o, after);
  if (step !== null) return step;
  if (mustRefuse(o, after)) return { kind: 'deny', reason: 'QuorumAtRisk', member: id };
  if (s.obstacle !== null) return judgeUnverifiable(s, guard, id, o);
  const proof = askForProof(o, after);
  if (proof !== null) return proof;
  if (!isProofValid(o, id, after)) return judgeUnverifiable(s, guard, id, o);
  return allow(s, findReusedReason(s) ?? getFollowerReason(o, id, after), id, 'required');
}

/** Lag alone never leads to a refusal without asking the member. */
function askLaggards(o: ObservedSituation, after: After): Core | null {
  const short = after.members.length < after.quorum;
  const lagAlone = short && after.members.length + after.laggards.length >= after.quorum;
  return lagAlone ? askForProof(o, after) : null;
}

/** The refusals of row `quorum-at-risk`. */
function mustRefuse(o: ObservedSituation, after: After): boolean {
  const short = after.members.length < after.quorum;
  return (short && !isOnlyWarned(o.s, o.guard)) || isOwnEntryUnused(o.s);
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

function judgeUnverifiable(s: Situation, guard: Guard, member: MemberId | null, o: ObservedSituation | null): Core {
  const refused: Core = { kind: 'deny', reason: 'Unverifiable', member };
  // "If the move fails or is not confirmed in time, the request is refused", whatever the policy.
  if (s.handOff.kind !== 'not-attempted' || guard.policy.unknown === 'Deny') return refused;
  if (guard.policy.unknown === 'Allow')
    return isVolumeLost(s) ? refused : allow(s, 'Unverifiable', member, 'ifPossible');
  return wasNeverSeen(s, guard, o) ? allowWithNewEntry(s, 'Unverifiable', member) : refused;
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
