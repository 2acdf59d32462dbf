// Derives the leader and the member list from the metrics of all members (docs/dev/decision.md#asking-by-metrics).

import { UNNAMED_LEADER, type MemberId } from '../member-id.ts';
import type { PodMetrics } from './member-metrics.ts';

/** Returns the only member of this member's cluster that claims to lead. */
function findLeader(member: PodMetrics, all: readonly PodMetrics[]): PodMetrics | null {
  if (member.isLeader) return member;
  const [leader = null, rival] = all.filter((other) => other.isLeader && arePeers(other, member));
  return rival === undefined ? leader : null;
}

/** True if the first member's metrics name the other. */
export function knows({ members, connectedPeers, disconnectedPeers }: PodMetrics, other: PodMetrics): boolean {
  return (members ?? [...connectedPeers, ...disconnectedPeers]).includes(other.id);
}

/** Each has to know the other, because a pod that has bootstrapped another cluster can have its former member's id. */
function arePeers(a: PodMetrics, b: PodMetrics): boolean {
  return knows(a, b) && knows(b, a);
}

/** True if two members of one cluster claim to lead, as when the old leader's disk hangs. */
function areRivals(a: PodMetrics, b: PodMetrics): boolean {
  return a.isLeader && b.isLeader && a.id !== b.id && arePeers(a, b);
}

/** Returns the leader that the member would name in a Status call, or null if it has none. */
export function getNamedLeader(member: PodMetrics, all: readonly PodMetrics[]): MemberId | null {
  if (!member.hasLeader) return null;
  const leader = findLeader(member, all);
  if (leader === null) return UNNAMED_LEADER;
  // A deposed leader that has not noticed it follows nobody.
  return member.hasFailedAsLeader ? member.id : leader.id;
}

/** Returns the member's own list, or during an upgrade to etcd 3.6 that of a peer. Returns null if there is neither. */
export function findExactList(member: PodMetrics, all: readonly PodMetrics[]): readonly MemberId[] | null {
  if (member.members !== null) return member.members;
  const peers = [findLeader(member, all), ...all.filter((other) => other.hasLeader && arePeers(other, member))];
  return peers.find((peer) => peer?.members)?.members ?? null;
}

/** True if the member leads, and its list depends on how many members the cluster should have. */
export function needsSize(member: PodMetrics, all: readonly PodMetrics[]): boolean {
  const mayCountRemovedPeer = member.disconnectedPeers.length > 0 || listSilentPeers(member, all).length > 0;
  return member.isLeader && mayCountRemovedPeer && findExactList(member, all) === null;
}

/** Returns the peers that the member counts as connected, and whose metrics don't answer. */
export function listSilentPeers({ connectedPeers }: PodMetrics, all: readonly PodMetrics[]): readonly MemberId[] {
  return connectedPeers.filter((id) => !all.some((other) => other.id === id));
}

/**
 * Returns the pods whose members have to pass a health check before the list is estimated. A leader that is connected to
 * no majority is either cut off, or its other peers were removed, or it wrongly counts working peers as disconnected.
 * Of rival leaders, only the real one can pass.
 */
export function listDoubtfulPods(all: readonly PodMetrics[], size: number): readonly string[] {
  const leaders = all.filter((one) => needsSize(one, all) && countRoom(one, all, size) > one.connectedPeers.length);
  const peers = all.filter(({ id }) => leaders.some(({ disconnectedPeers }) => disconnectedPeers.includes(id)));
  const rivals = all.filter((one) => all.some((other) => areRivals(one, other)));
  return [...leaders, ...peers.filter(({ hasLeader }) => hasLeader), ...rivals].map(({ pod }) => pod);
}

/** Corrects the metrics by the health checks, whose results are by pod name. */
export function withHealth(all: readonly PodMetrics[], isHealthy: ReadonlyMap<string, boolean>): readonly PodMetrics[] {
  const working = new Set(all.filter(({ pod }) => isHealthy.get(pod) === true).map(({ id }) => id));
  return all.map((member) => {
    if (isHealthy.get(member.pod) === false) {
      // A follower of this former leader must not count as a member that knows of no leader.
      return member.isLeader
        ? { ...member, isLeader: false, hasFailedAsLeader: true }
        : { ...member, hasLeader: false };
    }
    if (!member.isLeader) return member;
    const { connectedPeers, disconnectedPeers } = member;
    return {
      ...member,
      connectedPeers: [...connectedPeers, ...disconnectedPeers.filter((id) => working.has(id))],
      disconnectedPeers: disconnectedPeers.filter((id) => !working.has(id)),
    };
  });
}

/** What one round has shown of the cluster. */
export interface MetricsRound {
  readonly all: readonly PodMetrics[];
  readonly silentPods: readonly string[];
  readonly size: number;
  /** The pod in which each member last ran. */
  readonly lastPods: ReadonlyMap<MemberId, string>;
}

/**
 * Estimates the member list from the leader's peers. Returns null without a leader.
 *
 * Before etcd 3.6, a dead peer looks like a removed one. So the disconnected peers count only as far as the cluster's
 * `size` leaves room, and are fewer than the connected members, or there would be no leader. Peers that answer come
 * first, then those that were recently listed.
 */
export function estimateList(member: PodMetrics, round: MetricsRound): readonly MemberId[] | null {
  const { all, size, lastPods } = round;
  const leader = findLeader(member, all);
  if (leader === null) return null;
  const connectedPeers = limitConnectedPeers(leader, round);
  const getRank = (id: MemberId) => (all.some((other) => other.id === id) ? 2 : Number(lastPods.has(id)));
  const disconnected = leader.disconnectedPeers.toSorted((a, b) => getRank(b) - getRank(a));
  const count = Math.min(countRoom({ ...leader, connectedPeers }, all, size), leader.connectedPeers.length);
  return [leader.id, ...connectedPeers, ...disconnected.slice(0, count)];
}

/**
 * etcd can go on counting a removed peer as connected. So a silent one counts only if the cluster has room for it. If it
 * is a working voter after all, leaving it out can only underrate what the cluster can spare.
 */
function limitConnectedPeers(leader: PodMetrics, round: MetricsRound): readonly MemberId[] {
  const { all, size, lastPods, silentPods } = round;
  const silent = listSilentPeers(leader, all);
  const answering = [...leader.connectedPeers, ...leader.disconnectedPeers].filter((id) =>
    all.some((other) => other.id === id),
  );
  const getRank = (id: MemberId) => {
    const pod = lastPods.get(id);
    return pod === undefined ? 1 : 2 * Number(silentPods.includes(pod));
  };
  const room = Math.max(0, size - 1 - answering.length);
  const surplus = new Set(silent.toSorted((a, b) => getRank(b) - getRank(a)).slice(room));
  return leader.connectedPeers.filter((id) => !surplus.has(id));
}

/** Returns for how many of the leader's disconnected peers the cluster has room. One that answers always has room. */
function countRoom(
  { connectedPeers, disconnectedPeers }: PodMetrics,
  all: readonly PodMetrics[],
  size: number,
): number {
  const answering = disconnectedPeers.filter((id) => all.some((other) => other.id === id));
  return Math.min(disconnectedPeers.length, Math.max(answering.length, size - 1 - connectedPeers.length));
}
