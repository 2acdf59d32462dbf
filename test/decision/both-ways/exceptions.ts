// The differences that the metrics can't avoid. Each is a limit in docs/limits.md, under "Without credentials".

import { reportsLearner, servesMetrics } from './answers.ts';
import type { Difference } from './compare.ts';
import { PLAIN_SETUP, type History, type Step } from './history.ts';
import {
  areMajority,
  canWinElection,
  claimsToLead,
  FIRST_CLUSTER_ID,
  hasExactList,
  isAlive,
  isLearner,
  isReserved,
  servesReads,
  toLink,
  type Pod,
  type Setup,
  type TrueState,
} from './true-state.ts';

export interface Exception {
  readonly name: string;
  /** Words of its line in the manual. */
  readonly limit: string;
  readonly applies: (difference: Difference) => boolean;
  /** A history that needs this exception, and no other. */
  readonly example: History;
}

export const EXCEPTIONS: readonly Exception[] = [
  {
    name: 'the estimate misses a voter that has no replica',
    limit: 'if the StatefulSet has no replica for that voter',
    applies: inEstimate((state, leader) =>
      leader.members.some((entry) => !entry.isLearner && !hasReplica(state, leader, entry.id)),
    ),
    example: buildExample({ version: '3.5' }, [[0, 'adds a voter without a pod']]),
  },
  {
    name: 'the estimate takes a learner for a voter',
    limit: 'etcd-guard takes a learner for a voter',
    applies: ({ state, target, loss }) =>
      loss !== null && listCluster(state, target).some((pod) => isLearner(pod) && !reportsLearner(state, pod)),
    example: buildExample({ version: '3.5', size: 2 }, [[0, 'adds a learner that starts from a snapshot']]),
  },
  {
    name: 'the estimate misses a working voter that the leader reports as disconnected, and whose metrics do not answer',
    limit: "if the voter's metrics don't answer either",
    applies: inEstimate((state, leader) =>
      listCluster(state, leader).some(
        (pod) => servesReads(state, pod) && leader.activePeers.get(pod.id) === false && !servesMetrics(state, pod),
      ),
    ),
    example: buildExample({ version: '3.5' }, [
      [1, 'is wrongly reported as disconnected'],
      [1, 'blocks its metrics'],
      [2, 'crashes'],
    ]),
  },
  {
    name: 'a voter has not learned of its promotion, and has not noticed yet that it is cut off',
    limit: 'A learner that is cut off at the moment of its promotion',
    applies: ({ state, target, loss }) => {
      const cluster = listCluster(state, target);
      const isVoterToLeader = (pod: Pod) => cluster.some((one) => claimsToLead(one) && !isLearner(pod, one));
      return loss !== null && cluster.some((pod) => isLearner(pod) && pod.leader !== null && isVoterToLeader(pod));
    },
    example: buildExample(
      {},
      [
        [0, 'adds a learner'],
        [3, 'is promoted, and cut off before it learns of that'],
      ],
      'a moment',
    ),
  },
  {
    name: 'two followers still report a link that has just been cut, and their leader leaves',
    limit: 'have just lost their connection to each other',
    applies: ({ state, target, loss }) => {
      const cluster = listCluster(state, target).filter(isAlive);
      const leaves = (pod: Pod) => claimsToLead(pod) && (pod === target || isReserved(state, pod));
      const reportsCutLink = (pod: Pod) =>
        cluster.some((peer) => state.cuts.has(toLink(pod, peer)) && pod.activePeers.get(peer.id) === true);
      return loss === 'the quorum' && cluster.some(leaves) && cluster.some(reportsCutLink);
    },
    example: buildExample({}, [[1, 'loses its link to the next pod']], 'a moment'),
  },
  {
    name: 'a stray whose metrics do not answer looks like no member, or like a dead one',
    limit: 'has bootstrapped an etcd cluster of its own',
    applies: ({ state, target, loss }) =>
      loss !== null && target.clusterId !== FIRST_CLUSTER_ID && !servesMetrics(state, target),
    example: buildExample({}, [
      [2, 'comes back as a cluster of its own'],
      [2, 'blocks its metrics'],
    ]),
  },
  {
    name: "a stray without a leader looks like the other cluster's member with the same id",
    limit: 'has bootstrapped an etcd cluster of its own',
    applies: ({ state, target, loss }) => {
      const knowsId = (pod: Pod) =>
        pod.members.some(({ id }) => id === target.id) || pod.removedIds.includes(target.id);
      const isTakenForMember = state.pods.some((pod) => pod.clusterId !== target.clusterId && knowsId(pod));
      return loss !== null && target.clusterId !== FIRST_CLUSTER_ID && target.leader === null && isTakenForMember;
    },
    example: buildExample({ storage: 'emptyDir' }, [
      [2, 'comes back as a cluster of its own'],
      [2, 'adds a voter without a pod'],
    ]),
  },
  {
    name: 'a cluster that has started empty lists an absent member, which a pod that shows no newer data seems to run',
    limit: 'If pods bootstrap an empty cluster together',
    applies: ({ state, target, loss }) => {
      const shownIndex = servesMetrics(state, target) && target.hasJoined ? target.index : 0;
      const strays = state.pods.filter(({ clusterId }) => ![target.clusterId, FIRST_CLUSTER_ID].includes(clusterId));
      const listsAbsentMember = (pod: Pod) =>
        pod.members.some(({ id }) => !listCluster(state, pod).some((one) => one.id === id && isAlive(one)));
      const seemsToReplace = (pod: Pod) => claimsToLead(pod) && listsAbsentMember(pod) && pod.index >= shownIndex;
      return loss !== null && strays.some(seemsToReplace);
    },
    example: buildExample({ storage: 'emptyDir' }, [
      [0, 'crashes'],
      [1, 'comes back empty with the next pod, and both list all pods'],
    ]),
  },
  {
    name: 'a removed member has the last copy, because the others have lost their data since',
    limit: 'etcd-guard does not know the [last good copy]',
    applies: ({ recorded, target, loss }) =>
      loss === 'the last copy' &&
      recorded.some((earlier) => listCluster(earlier, target).some(({ removedIds }) => removedIds.includes(target.id))),
    example: buildExample({ size: 2, storage: 'emptyDir' }, [
      [1, 'is removed'],
      [0, 'comes back as a cluster of its own'],
    ]),
  },
  {
    name: 'under quorum: Warn, a member that does not work need not wait for a reserved leader',
    limit: "while the leader's eviction is pending",
    applies: underWarn(
      (state, target) =>
        (!servesReads(state, target) || !target.isReady || !servesMetrics(state, target)) &&
        listCluster(state, target).some((pod) => claimsToLead(pod) && isReserved(state, pod)),
    ),
    example: buildExample({ quorum: 'Warn' }, [
      [2, 'loses its link to the next pod'],
      [0, 'is reserved'],
    ]),
  },
  {
    name: 'under quorum: Warn, a leader that the quorum needs anyway leaves, although a transfer would have failed',
    limit: 'if no follower could take over leadership',
    applies: underWarn((state, target) => {
      const others = listCluster(state, target).filter((pod) => pod !== target && servesReads(state, pod));
      const remaining = others.filter((pod) => servesMetrics(state, pod) && !isReserved(state, pod));
      const mayFail = remaining.some((pod) => !canWinElection(state, pod));
      return claimsToLead(target) && mayFail && !areMajority(target, remaining);
    }),
    example: buildExample({ quorum: 'Warn', size: 4 }, [
      [0, 'is the only pod that the others reach'],
      [1, 'is reserved'],
      [2, 'is reserved'],
    ]),
  },
  {
    name: 'under quorum: Warn, the metrics show a second cluster a moment before the client does',
    limit: 'if a pod is just starting as a cluster of its own',
    applies: underWarn((state) =>
      state.pods.some((pod) => pod.clusterId !== FIRST_CLUSTER_ID && !pod.hasJoined && servesMetrics(state, pod)),
    ),
    example: buildExample(
      { quorum: 'Warn', hasMetricsPort: true },
      [
        [2, 'hangs in its reads'],
        [1, 'comes back as a cluster of its own, with a new id'],
      ],
      'a moment',
    ),
  },
];

export function findException(difference: Difference): Exception | undefined {
  return EXCEPTIONS.find(({ applies }) => applies(difference));
}

function listCluster({ pods }: TrueState, { clusterId }: Pod): readonly Pod[] {
  return pods.filter((pod) => pod.clusterId === clusterId);
}

/** Narrows a predicate to losses in a cluster whose leader has no member list in its metrics. */
function inEstimate(applies: (state: TrueState, leader: Pod) => boolean): Exception['applies'] {
  return ({ state, target, loss }) =>
    loss !== null &&
    listCluster(state, target).some((pod) => claimsToLead(pod) && !hasExactList(state, pod) && applies(state, pod));
}

/** Narrows a predicate to the downtime that the policy accepts. */
function underWarn(applies: (state: TrueState, target: Pod) => boolean): Exception['applies'] {
  return ({ state, target, loss }) => loss === 'the quorum' && state.setup.quorum === 'Warn' && applies(state, target);
}

function hasReplica(state: TrueState, leader: Pod, id: Pod['id']): boolean {
  return listCluster(state, leader).some((pod) => pod.id === id && pod.ordinal < state.replicas);
}

function buildExample(
  setup: Partial<Setup>,
  steps: readonly (readonly [Step['ordinal'], Step['kind']])[],
  age: History['age'] = 'all timeouts',
): History {
  return {
    setup: { ...PLAIN_SETUP, ...setup },
    steps: steps.map(([ordinal, kind]) => ({ ordinal, kind, isRecorded: true })),
    age,
    operation: 'eviction',
  };
}
