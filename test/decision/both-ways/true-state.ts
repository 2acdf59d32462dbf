// An etcd cluster in the pods of a StatefulSet, as it really is. This file follows etcd's raft and transport, and uses
// none of etcd-guard's rules.

import { parseMemberId, type MemberId } from '../../../src/decision/member-id.ts';

/** What does not change during a history. */
export interface Setup {
  readonly size: number;
  /** The ordinal that leads at first. Elections prefer it, and then the ordinals after it. */
  readonly firstLeader: number;
  /** During an upgrade, the pods with odd ordinals run 3.6. */
  readonly version: '3.5' | '3.6' | 'upgrading';
  readonly storage: 'PVC' | 'emptyDir';
  readonly quorum: 'Enforce' | 'Warn';
  readonly hasReadinessProbe: boolean;
  /** With `--listen-metrics-urls`, the metrics also answer while a member waits for its first quorum. */
  readonly hasMetricsPort: boolean;
  readonly writesPerStep: number;
}

export interface ListEntry {
  readonly id: MemberId;
  /** Empty until the member has started. */
  readonly name: string;
  readonly ordinal: number;
  readonly isLearner: boolean;
}

/** A pod with its etcd process and its data. */
export interface Pod {
  readonly name: string;
  readonly ordinal: number;
  /** Counts how often a pod of this name has started without data. */
  generation: number;
  presence: 'present' | 'terminating' | 'missing';
  isReady: boolean;
  /** What a firewall keeps etcd-guard from. */
  blocked: 'nothing' | 'metrics' | 'both ports';
  reservedAtMs: number | null;

  /** With a `stalled` disk, raft stands still, while the peer connections, Status and the metrics go on. */
  process: 'running' | 'stalled' | 'frozen' | 'crashed' | 'powered off';
  /** etcd opens its client port only after it has reached a quorum once. */
  hasJoined: boolean;
  /** Its own reads hang, as when nobody reads its log. It still takes part in raft. */
  readsHang: boolean;
  /** Before 3.6, a learner that has started from a snapshot reports `etcd_server_is_learner 0`. */
  startedFromSnapshot: boolean;
  leader: MemberId | null;
  /** `etcd_network_active_peers`, which has a peer only once that was connected. */
  activePeers: Map<MemberId, boolean>;
  /** The peers in `etcd_network_peer_sent_failures_total`. */
  failedPeers: Set<MemberId>;
  /** The peers for which etcd has left `etcd_network_active_peers` at a wrong value. */
  stuckPeers: Set<MemberId>;

  id: MemberId;
  clusterId: string;
  /** Its own copy of the member list. */
  members: readonly ListEntry[];
  removedIds: readonly MemberId[];
  /** The last committed entry that it has, or 0 if it has no data. */
  index: number;
}

export interface TrueState {
  readonly setup: Setup;
  /** By ordinal. */
  readonly pods: Pod[];
  replicas: number;
  /** The links between pods that are down. */
  readonly cuts: Set<number>;
  idCount: number;
  nowMs: number;
}

export const FIRST_CLUSTER_ID = 'c1';
const FIRST_INDEX = 1_200_000;

export function createState(setup: Setup): TrueState {
  const ordinals = Array.from({ length: setup.size }, (_, ordinal) => ordinal);
  const members = ordinals.map((ordinal) => toEntry(getBootstrapId(ordinal), ordinal));
  const pods = members.map(({ id, ordinal }) => ({
    ...createPod(ordinal, id, FIRST_CLUSTER_ID, members),
    index: FIRST_INDEX,
  }));
  const nowMs = Date.parse('2026-03-05T00:00:00Z');
  const state = { setup, pods, replicas: setup.size, cuts: new Set<number>(), idCount: 0, nowMs };
  settle(state);
  return state;
}

/** etcd derives a founding member's id from its peer URL, so a pod that bootstraps again gets the same id. */
export function getBootstrapId(ordinal: number): MemberId {
  return parseMemberId(`a${ordinal}`);
}

export function createId(state: TrueState): MemberId {
  state.idCount += 1;
  return parseMemberId(`b${state.idCount}`);
}

export function toEntry(id: MemberId, ordinal: number): ListEntry {
  return { id, name: `etcd-${ordinal}`, ordinal, isLearner: false };
}

/** Returns a pod whose etcd has just started for the first time. */
export function createPod(ordinal: number, id: MemberId, clusterId: string, members: readonly ListEntry[]): Pod {
  return {
    name: `etcd-${ordinal}`,
    ordinal,
    generation: 0,
    presence: 'present',
    isReady: false,
    blocked: 'nothing',
    reservedAtMs: null,
    ...buildNewProcess(),
    startedFromSnapshot: false,
    id,
    clusterId,
    members,
    removedIds: [],
    index: 1,
  };
}

export function buildNewProcess() {
  return {
    process: 'running',
    hasJoined: false,
    readsHang: false,
    leader: null,
    activePeers: new Map<MemberId, boolean>(),
    failedPeers: new Set<MemberId>(),
    stuckPeers: new Set<MemberId>(),
  } as const;
}

export function copyState(state: TrueState): TrueState {
  const pods = state.pods.map((pod) => ({
    ...pod,
    activePeers: new Map(pod.activePeers),
    failedPeers: new Set(pod.failedPeers),
    stuckPeers: new Set(pod.stuckPeers),
  }));
  return { ...state, pods, cuts: new Set(state.cuts) };
}

export function hasExactList({ setup: { version } }: TrueState, { ordinal }: Pod): boolean {
  return version === '3.6' || (version === 'upgrading' && ordinal % 2 === 1);
}

/** Returns a number with a bit for each of the two pods. */
export function toLink(a: Pod, b: Pod): number {
  return (1 << a.ordinal) | (1 << b.ordinal);
}

/** True if the process accepts requests, whether or not its raft works. */
export function isAlive({ process }: Pod): boolean {
  return process === 'running' || process === 'stalled';
}

/** True if the member list of `pod` has the member that `other` runs. */
export function lists(pod: Pod, other: Pod): boolean {
  return pod.clusterId === other.clusterId && pod.members.some(({ id }) => id === other.id);
}

export function isLearner(pod: Pod, accordingTo = pod): boolean {
  return accordingTo.members.some((entry) => entry.id === pod.id && entry.isLearner);
}

export function claimsToLead(pod: Pod): boolean {
  return isAlive(pod) && pod.leader === pod.id;
}

export function areConnected(state: TrueState, a: Pod, b: Pod): boolean {
  if (!isAlive(a) || !isAlive(b) || a.clusterId !== b.clusterId || state.cuts.has(toLink(a, b))) return false;
  return !a.removedIds.includes(b.id) && !b.removedIds.includes(a.id);
}

/** Returns the members that take part in raft with this one, including itself. */
function listReached(state: TrueState, pod: Pod): readonly Pod[] {
  if (pod.process !== 'running') return [];
  return state.pods.filter(
    (other) => other.process === 'running' && lists(pod, other) && areConnected(state, pod, other),
  );
}

/** True if the pods run more than half of the voters that `pod` lists. */
export function areMajority(pod: Pod, pods: readonly Pod[]): boolean {
  const voters = pod.members.filter((entry) => !entry.isLearner);
  return 2 * voters.filter(({ id }) => pods.some((other) => other.id === id)).length > voters.length;
}

/** True if the member leads, and a majority answers its heartbeats. */
export function isLeading(state: TrueState, pod: Pod): boolean {
  const followers = listReached(state, pod).filter(({ leader }) => leader === pod.id);
  return claimsToLead(pod) && areMajority(pod, followers);
}

export function findLeader(state: TrueState, clusterId = FIRST_CLUSTER_ID): Pod | undefined {
  return state.pods.find((pod) => pod.clusterId === clusterId && isLeading(state, pod));
}

/** True if the member would complete a linearizable read, which is also what /health does. */
export function servesReads(state: TrueState, pod: Pod): boolean {
  const leader = findLeader(state, pod.clusterId);
  return leader?.id === pod.leader && listReached(state, leader).includes(pod) && !pod.readsHang;
}

export function canWinElection(state: TrueState, pod: Pod): boolean {
  const supporters = listReached(state, pod).filter(({ index }) => index <= pod.index);
  return lists(pod, pod) && !isLearner(pod) && areMajority(pod, supporters);
}

/** Makes the member the leader of all that it reaches, and commits some writes. */
export function lead(state: TrueState, leader: Pod): void {
  leader.index += state.setup.writesPerStep;
  const { id, index, members, removedIds } = leader;
  for (const pod of listReached(state, leader))
    Object.assign(pod, { leader: id, index, members, removedIds, hasJoined: true });
}

/**
 * Lets one election timeout pass. With pre-votes, a leader stays as long as it has a majority. One that has lost it
 * takes up to another timeout to notice that.
 */
export function elect(state: TrueState): void {
  const { pods, setup } = state;
  const candidates = [...pods.slice(setup.firstLeader), ...pods.slice(0, setup.firstLeader)];
  for (const [clusterId, members] of Map.groupBy(candidates, (pod) => pod.clusterId)) {
    const leader = findLeader(state, clusterId) ?? members.find((pod) => canWinElection(state, pod));
    for (const pod of members) if (pod.process === 'running' && !claimsToLead(pod)) pod.leader = null;
    if (leader !== undefined) lead(state, leader);
  }
}

/** Lets all timeouts of etcd and of the kubelet pass. */
export function settle(state: TrueState): void {
  state.nowMs += 10_000;
  for (const pod of state.pods) if (isRejectedAsRemoved(state, pod)) stop(state, pod);
  for (const pod of state.pods) if (pod.process === 'running' && !isLeading(state, pod)) pod.leader = null;
  elect(state);
  for (const pod of state.pods) {
    if (isAlive(pod)) updatePeers(state, pod);
    pod.isReady = isReady(state, pod);
  }
}

/** A member exits once a peer tells it that it has been removed. */
function isRejectedAsRemoved(state: TrueState, pod: Pod): boolean {
  const rejects = (peer: Pod) =>
    isAlive(peer) && lists(pod, peer) && peer.removedIds.includes(pod.id) && !state.cuts.has(toLink(pod, peer));
  return pod.process === 'running' && state.pods.some(rejects);
}

function isReady(state: TrueState, pod: Pod): boolean {
  if (pod.process === 'crashed' || pod.process === 'powered off') return false;
  return !state.setup.hasReadinessProbe || servesReads(state, pod);
}

function updatePeers(state: TrueState, pod: Pod): void {
  // A follower sends only to its leader. A leader and a candidate send to all.
  const sendsToAll = pod.process === 'running' && (pod.leader === null || claimsToLead(pod));
  for (const id of new Set([...pod.members.map((entry) => entry.id), ...pod.activePeers.keys()])) {
    if (id === pod.id || pod.stuckPeers.has(id)) continue;
    const isActive = state.pods.some((peer) => peer.id === id && lists(pod, peer) && areConnected(state, pod, peer));
    if (isActive || pod.activePeers.has(id)) pod.activePeers.set(id, isActive);
    if (!isActive && sendsToAll) pod.failedPeers.add(id);
  }
}

/** Ends the process. Unlike after a cut, the peers see its connections close at once. */
export function stop(state: TrueState, pod: Pod): void {
  for (const peer of state.pods) {
    const isNoticed = areConnected(state, pod, peer) && !peer.stuckPeers.has(pod.id);
    if (isNoticed && peer.activePeers.has(pod.id)) peer.activePeers.set(pod.id, false);
  }
  Object.assign(pod, { process: 'crashed', leader: null, isReady: false });
}

/** Ends the process, and with an emptyDir its data. */
export function deletePod(state: TrueState, pod: Pod, presence: Pod['presence']): void {
  stop(state, pod);
  Object.assign(pod, { presence, reservedAtMs: null });
  if (state.setup.storage === 'emptyDir') Object.assign(pod, { index: 0, generation: pod.generation + 1 });
}

/** An allowed deletion may be carried out for this long. */
export const RESERVATION_MS = 120_000;

export function isReserved(state: TrueState, { reservedAtMs }: Pod): boolean {
  return reservedAtMs !== null && state.nowMs - reservedAtMs < RESERVATION_MS;
}
