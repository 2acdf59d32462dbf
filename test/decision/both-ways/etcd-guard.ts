// The real review and the real round of the status, on what Kubernetes shows of a true state.

import type { MemberId } from '../../../src/decision/member-id.ts';
import type { DataRecord, PodFacts, Reservation, TargetFacts } from '../../../src/decision/situation.ts';
import type { Verdict } from '../../../src/decision/verdict.ts';
import { askByMetrics } from '../../../src/etcd/metrics/cluster.ts';
import { withStoppedMemberExplanations } from '../../../src/kubernetes/members/stopped-member.ts';
import { askMembers } from '../../../src/status/observation.ts';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import type { GuardedCluster, GuardedTarget, NewReservation } from '../../../src/webhook/admission/guard-source.ts';
import { reviewPodRequest } from '../../../src/webhook/admission/review.ts';
import { BY_METRICS } from '../../fakes/access.ts';
import { deletion, eviction } from '../../fakes/requests.ts';
import { connectClient, connectMetrics } from './answers.ts';
import type { History } from './history.ts';
import { copyState, isReserved, RESERVATION_MS, type Pod, type TrueState } from './true-state.ts';

/** How etcd-guard asks etcd. */
export type Way = 'client' | 'metrics';

/** The parts of an EtcdGuard's status that a review reads. */
export interface Status {
  /** The expected voters, or 0 before any list was agreed. */
  readonly voters: number;
  readonly lastPods: ReadonlyMap<MemberId, string>;
  /** By the uid of the volume. Only the client's answers are recorded. */
  readonly volumes: ReadonlyMap<string, DataRecord>;
}

export interface Request {
  readonly pod: Pod;
  readonly operation: History['operation'];
}

export const NO_STATUS: Status = { voters: 0, lastPods: new Map(), volumes: new Map() };

/** Returns the status after a reconcile. Without an agreed list, the members and their count stay as they are. */
export async function reconcile(state: TrueState, way: Way, status: Status): Promise<Status> {
  const { view, answers } = await askMembers(buildCluster(state, way, status, null));
  const volumes = new Map(status.volumes);
  for (const pod of state.pods) {
    const answer = answers.get(pod.name);
    if (way === 'client' && answer?.kind === 'status')
      volumes.set(getUid(pod), { member: answer.id, clusterId: answer.clusterId, raftIndex: answer.raftIndex });
  }
  if (view.memberListState !== 'agreed') return { ...status, volumes };
  const lastPods = view.members.map(({ id, name, pods }) => [id, pods[0] ?? name] as const);
  return { voters: view.expectedVoters, lastPods: new Map(lastPods.filter(([, pod]) => pod !== '')), volumes };
}

/** Reviews the request. Its reservation and its leadership transfer have no effect on later reviews. */
export async function review(state: TrueState, way: Way, status: Status, request: Request): Promise<Verdict> {
  const { pod, operation } = request;
  const cluster = buildCluster(way === 'client' ? copyState(state) : state, way, status, pod);
  let { reservations } = cluster;
  const reserve = async ({ reason, handOffTo }: NewReservation) => {
    const own = { pod: pod.name, isForTarget: true, ageMs: 0, reason, handOffTo };
    reservations = [...cluster.reservations.filter(({ isForTarget }) => !isForTarget), own];
    return { release: async () => void (reservations = cluster.reservations) };
  };
  const read = async () => ({ ...buildTarget(state, pod), clusters: [{ ...cluster, reservations, reserve }] });
  // Each look at the clock takes a moment, so that a review that polls for a new leader comes to an end.
  let elapsedMs = 0;
  const deadline = createDeadline(30_000, 0, () => (elapsedMs += 200));
  const context = { guards: { read }, nowMs: () => state.nowMs };
  const { verdict } = await reviewPodRequest(
    (operation === 'delete' ? deletion : eviction)(pod.name),
    context,
    deadline,
  );
  return verdict;
}

function getUid({ name, generation }: Pod): string {
  return `uid-${generation}-of-${name}`;
}

const CRASH_LOOP = {
  kind: 'ContainerEnded',
  container: 'etcd',
  exitCode: 1,
  reason: null,
  restarts: 6,
  isStuck: true,
} as const;

/** Builds the cluster of the EtcdGuard that auto-protect creates. */
function buildCluster(state: TrueState, way: Way, status: Status, target: Pod | null): GuardedCluster {
  const { setup, replicas } = state;
  const existing = state.pods.filter(({ presence }) => presence !== 'missing');
  const pods = existing.map((pod) => buildPodFacts(pod, status));
  const hints = {
    pods: pods.map(({ name }) => name),
    lastPods: status.lastPods,
    readSize: async () => Math.max(pods.length, replicas),
  };
  const etcd = way === 'client' ? connectClient(state) : askByMetrics(connectMetrics(state), hints);
  const crashed = existing.filter(({ process }) => process === 'crashed');
  return {
    guard: {
      namespace: 'default',
      name: 'etcd',
      access: way === 'client' ? { kind: 'client' } : BY_METRICS,
      policy: { ...POLICY, quorum: setup.quorum },
      ...(status.voters === 1 && { hadOneVoter: true }),
    },
    pods,
    ...(status.voters > 0 && { formerVoters: { count: status.voters, readReplicas: async () => replicas } }),
    endpoints: pods.map(({ name, address }) => ({ pod: name, address })),
    etcd: withStoppedMemberExplanations(etcd, new Map(crashed.map(({ name }) => [name, CRASH_LOOP]))),
    reservations: existing.filter((pod) => isReserved(state, pod)).map((pod) => buildReservation(state, pod, target)),
    reserve: () => Promise.reject(new Error('only a review reserves')),
    confirmReservation: async () => 'persisted',
    reportRound: () => false,
  };
}

const POLICY = {
  leader: 'Deny',
  handOff: ['Evictions', 'Controllers'],
  unknown: 'AllowUntilSeen',
  shutdown: 'Allow',
  maxRaftLag: 1_000,
} as const;

function buildPodFacts(pod: Pod, { volumes }: Status): PodFacts {
  const { name, ordinal, presence, isReady } = pod;
  const dataRecord = volumes.get(getUid(pod));
  return {
    name,
    address: `10.0.0.${ordinal}:2379`,
    hosts: [`10.0.0.${ordinal}`, name],
    terminating: presence === 'terminating',
    cordoned: false,
    ...(isReady ? { ready: true } : { unready: true }),
    ...(dataRecord && { dataRecord }),
  };
}

function buildReservation({ nowMs }: TrueState, { name, reservedAtMs }: Pod, target: Pod | null): Reservation {
  const ageMs = nowMs - (reservedAtMs ?? nowMs);
  const expiresInMs = RESERVATION_MS - ageMs;
  return { pod: name, isForTarget: name === target?.name, ageMs, expiresInMs, reason: 'Spared', handOffTo: null };
}

function buildTarget({ setup, pods }: TrueState, pod: Pod): Omit<GuardedTarget, 'clusters'> {
  const target: TargetFacts = {
    namespace: 'default',
    name: pod.name,
    uid: getUid(pod),
    node: `node-of-${pod.name}`,
    terminating: false,
    mirror: false,
    unscheduled: false,
    finished: false,
    breakGlass: null,
    downCause: null,
    data: setup.storage === 'PVC' ? { kind: 'retained' } : { kind: 'lost', where: 'on an emptyDir' },
    hasEtcdLabel: true,
  };
  const process = pods[pod.ordinal]?.process;
  const downCause = process === 'crashed' ? 'ContainersEnded' : null;
  return { target, readNode: async () => ({ downCause, onLostNode: process === 'powered off' }) };
}
