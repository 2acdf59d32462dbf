// What can happen to an etcd cluster. Each step returns false, and changes nothing, if it is not possible in the state.

import type { MemberId } from '../../../src/decision/member-id.ts';
import {
  areConnected,
  areMajority,
  buildNewProcess,
  createId,
  createPod,
  deletePod,
  findLeader,
  FIRST_CLUSTER_ID,
  getBootstrapId,
  hasExactList,
  isAlive,
  isLeading,
  isLearner,
  lead,
  lists,
  servesReads,
  stop,
  toEntry,
  toLink,
  type ListEntry,
  type Pod,
  type TrueState,
} from './true-state.ts';

type ApplyStep = (state: TrueState, pod: Pod) => boolean;

const MAX_PODS = 8;

export const STEPS = {
  crashes: when(isAlive, stop),
  restarts: when(({ index, process }) => index > 0 && process !== 'powered off', restart),
  freezes: when(isAlive, (_, pod) => (pod.process = 'frozen')),
  'loses its node': when(isAlive, (_, pod) => (pod.process = 'powered off')),
  'stalls on its disk': when(isServing, (_, pod) => (pod.process = 'stalled')),
  'hangs in its reads': when(isServing, (_, pod) => (pod.readsHang = true)),

  'is cut off': (state, pod) => cut(state, [pod], state.pods),
  'is cut off with the next pod': (state, pod) => {
    const pair = [pod, getNext(state, pod)];
    const others = state.pods.filter((other) => !pair.includes(other));
    return cut(state, pair, others);
  },
  'loses its link to the next pod': (state, pod) => cut(state, [pod], [getNext(state, pod)]),
  'is the only pod that the others reach': (state, pod) => {
    const others = state.pods.filter((other) => other !== pod);
    return cut(state, others, others);
  },
  'gets its links back': (state, pod) => reconnect(state, pod),
  'is wrongly reported as disconnected': misreportFollower,

  'blocks its metrics': when(isAlive, (_, pod) => (pod.blocked = 'metrics')),
  'blocks both ports': when(isAlive, (_, pod) => (pod.blocked = 'both ports')),

  'is reserved': (state, pod) => reserve(state, pod, 0),
  'was reserved 70 s ago': (state, pod) => reserve(state, pod, 70_000),
  'is terminating': when(hasNode, (state, pod) => deletePod(state, pod, 'terminating')),
  'is deleted': when(hasNode, (state, pod) => deletePod(state, pod, 'missing')),
  'is scaled away without member remove': (state, pod) => scaleDown(state, pod),

  'comes back as a cluster of its own': (state, pod) => bootstrap(state, [pod.ordinal], 'same ids'),
  'comes back as a cluster of its own, with a new id': (state, pod) => bootstrap(state, [pod.ordinal], 'new ids'),
  'comes back empty with the next pod, and both list all pods': (state, pod) => {
    const all = state.pods.slice(0, state.replicas).map(({ ordinal }) => ordinal);
    return all.length > 2 && bootstrap(state, [pod.ordinal, getNext(state, pod).ordinal], 'same ids', all);
  },
  'gets a new neighbour that is a cluster of its own': (state) => bootstrap(state, [state.replicas], 'same ids'),
  'gets two new neighbours that form a cluster': (state) =>
    bootstrap(state, [state.replicas, state.replicas + 1], 'same ids'),

  'adds a learner': (state, pod) => addMember(state, pod, { isLearner: true, starts: 'from the log' }),
  'adds a learner that starts from a snapshot': (state, pod) =>
    addMember(state, pod, { isLearner: true, starts: 'from a snapshot' }),
  'adds a learner without a pod': (state, pod) => addMember(state, pod, { isLearner: true, starts: 'never' }),
  'adds a voter': (state, pod) => addMember(state, pod, { isLearner: false, starts: 'from a snapshot' }),
  'adds a voter without a pod': (state, pod) => addMember(state, pod, { isLearner: false, starts: 'never' }),
  'is promoted': (state, pod) => promote(state, pod, () => undefined),
  'is promoted, and cut off before it learns of that': (state, pod) =>
    promote(state, pod, () => cut(state, [pod], state.pods)),

  'is removed': removeMember,
  'is removed, and still reported as connected': (state, pod) => {
    const reporting = state.pods.filter((peer) => lists(peer, pod) && peer.activePeers.get(pod.id) === true);
    if (!removeMember(state, pod)) return false;
    for (const peer of reporting) {
      peer.activePeers.set(pod.id, true);
      peer.stuckPeers.add(pod.id);
    }
    return true;
  },
  'is removed with all later pods': (state, pod) => removeFrom(state, pod),
  'is removed and scaled away with all later pods': (state, pod) => removeFrom(state, pod) && scaleDown(state, pod),
} as const satisfies Record<string, ApplyStep>;

export type StepKind = keyof typeof STEPS;

function when(isPossible: (pod: Pod) => boolean, apply: (state: TrueState, pod: Pod) => unknown): ApplyStep {
  return (state, pod) => {
    if (!isPossible(pod)) return false;
    apply(state, pod);
    return true;
  };
}

function isServing({ process, hasJoined }: Pod): boolean {
  return process === 'running' && hasJoined;
}

function hasNode({ process }: Pod): boolean {
  return process !== 'powered off';
}

function getNext({ pods, replicas }: TrueState, pod: Pod): Pod {
  return pods[(pod.ordinal + 1) % replicas] ?? pod;
}

function restart(state: TrueState, pod: Pod): void {
  stop(state, pod);
  Object.assign(pod, buildNewProcess(), { startedFromSnapshot: true });
}

function cut({ cuts }: TrueState, these: readonly Pod[], those: readonly Pod[]): boolean {
  const count = cuts.size;
  for (const pod of these) for (const other of those) if (pod !== other) cuts.add(toLink(pod, other));
  return cuts.size > count;
}

function reconnect({ cuts, pods }: TrueState, pod: Pod): boolean {
  return pods.filter((other) => cuts.delete(toLink(pod, other))).length > 0;
}

/** After a follower's restart, a leader of etcd 3.5 can keep counting it as disconnected. */
function misreportFollower(state: TrueState, pod: Pod): boolean {
  const leader = findLeader(state, pod.clusterId);
  if (leader === undefined || hasExactList(state, leader) || !leader.activePeers.has(pod.id)) return false;
  leader.activePeers.set(pod.id, false);
  leader.stuckPeers.add(pod.id);
  return true;
}

function reserve(state: TrueState, pod: Pod, ageMs: number): boolean {
  pod.reservedAtMs = state.nowMs - ageMs;
  return true;
}

/** Lowers the replicas, so that this pod and all later ones are deleted. */
function scaleDown(state: TrueState, { ordinal }: Pod): boolean {
  if (ordinal === 0) return false;
  for (const pod of state.pods.slice(ordinal)) deletePod(state, pod, 'missing');
  state.replicas = ordinal;
  return true;
}

/** Starts a pod on a new volume, in the place of any earlier pod with its ordinal. */
function place(state: TrueState, pod: Pod): void {
  const earlier = state.pods[pod.ordinal];
  if (earlier !== undefined) stop(state, earlier);
  state.pods[pod.ordinal] = { ...pod, generation: (earlier?.generation ?? -1) + 1 };
  state.replicas = Math.max(state.replicas, pod.ordinal + 1);
}

/** The ids are the same as before unless the peer URLs have changed, as they do if they have the pods' IPs. */
function bootstrap(
  state: TrueState,
  ordinals: readonly number[],
  ids: 'same ids' | 'new ids',
  listed = ordinals,
): boolean {
  const hasOthers = state.pods.some((pod) => !ordinals.includes(pod.ordinal) && pod.clusterId === FIRST_CLUSTER_ID);
  if (!hasOthers || ordinals.some((ordinal) => ordinal >= MAX_PODS)) return false;
  const members = listed.map((at) => toEntry(ids === 'same ids' ? getBootstrapId(at) : createId(state), at));
  const clusterId = `d${createId(state)}`;
  const starting = members.filter(({ ordinal }) => ordinals.includes(ordinal));
  for (const { id, ordinal } of starting) place(state, createPod(ordinal, id, clusterId, members));
  return true;
}

/** Returns the leader to which the member would forward a change of the member list. */
function findLeaderVia(state: TrueState, pod: Pod): Pod | undefined {
  return servesReads(state, pod) ? findLeader(state, pod.clusterId) : undefined;
}

function listFollowers(state: TrueState, leader: Pod): readonly Pod[] {
  return state.pods.filter(
    (pod) => pod.process === 'running' && lists(leader, pod) && areConnected(state, leader, pod),
  );
}

interface NewMember {
  readonly isLearner: boolean;
  readonly starts: 'from the log' | 'from a snapshot' | 'never';
}

/** etcd adds a member only while all members are connected, and allows one learner. */
function addMember(state: TrueState, via: Pod, { starts, ...role }: NewMember): boolean {
  const leader = findLeaderVia(state, via);
  if (leader === undefined || state.replicas >= MAX_PODS) return false;
  const hasLearner = leader.members.some((entry) => entry.isLearner);
  if (listFollowers(state, leader).length < leader.members.length || (hasLearner && role.isLearner)) return false;
  const entry: ListEntry = { ...toEntry(createId(state), state.replicas), ...role };
  leader.members = [...leader.members, starts === 'never' ? { ...entry, name: '' } : entry];
  lead(state, leader);
  if (starts === 'never') return true;
  const pod = createPod(entry.ordinal, entry.id, leader.clusterId, leader.members);
  place(state, { ...pod, startedFromSnapshot: starts === 'from a snapshot' });
  return true;
}

function promote(state: TrueState, pod: Pod, beforeReplication: () => unknown): boolean {
  const leader = findLeaderVia(state, pod);
  if (leader === undefined || !isLearner(pod)) return false;
  leader.members = leader.members.map((entry) => (entry.id === pod.id ? { ...entry, isLearner: false } : entry));
  beforeReplication();
  lead(state, leader);
  return true;
}

/** etcd rejects a removal after which the connected members would be no majority. */
function removeMember(state: TrueState, pod: Pod): boolean {
  const leader = findLeader(state, pod.clusterId);
  if (leader === undefined || !lists(leader, pod)) return false;
  const followers = listFollowers(state, leader);
  const members = leader.members.filter(({ id }) => id !== pod.id);
  if (!areMajority({ ...leader, members }, followers)) return false;
  const change = { members, removedIds: [...leader.removedIds, pod.id], index: leader.index + 1 };
  if (followers.includes(pod)) stop(state, pod);
  for (const follower of followers) Object.assign(follower, change);
  return true;
}

/** Removes the members from the last pod down to this one, as a chart's hook does before a scale-down. */
function removeFrom(state: TrueState, { ordinal }: Pod): boolean {
  const pods = state.pods.slice(ordinal, state.replicas).toReversed();
  return ordinal > 0 && pods.filter((pod) => removeMember(state, pod)).length > 0;
}

/** Does what a person would do to the pods and the member ids that a denial names. */
export function repair(state: TrueState, names: ReadonlySet<string>): void {
  for (const pod of state.pods.filter(({ name }) => names.has(name))) repairPod(state, pod);
  for (const leader of state.pods.filter((pod) => isLeading(state, pod))) {
    for (const { id, name } of leader.members) if (name === '' && names.has(id)) dropEntry(leader, id);
  }
}

function repairPod(state: TrueState, pod: Pod): void {
  reconnect(state, pod);
  Object.assign(pod, { presence: 'present', blocked: 'nothing' });
  state.replicas = Math.max(state.replicas, pod.ordinal + 1);
  const leader = findLeader(state, pod.clusterId) ?? findLeader(state);
  if (leader !== undefined && (pod.index === 0 || !lists(leader, pod))) replaceMember(state, leader, pod);
  else if (pod.index > 0 && !servesReads(state, pod)) restart(state, pod);
}

function replaceMember(state: TrueState, leader: Pod, { ordinal }: Pod): void {
  const entry = toEntry(createId(state), ordinal);
  for (const old of leader.members) if (old.ordinal === ordinal) dropEntry(leader, old.id);
  leader.members = [...leader.members, entry];
  place(state, createPod(ordinal, entry.id, leader.clusterId, leader.members));
}

function dropEntry(leader: Pod, id: MemberId): void {
  leader.members = leader.members.filter((entry) => entry.id !== id);
  leader.removedIds = [...new Set([...leader.removedIds, id])];
}
