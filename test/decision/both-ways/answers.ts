// What the members of a true state answer to the etcd client, and at /metrics and /health.

import type { MemberId } from '../../../src/decision/member-id.ts';
import type { MemberMetrics } from '../../../src/decision/metrics/member-metrics.ts';
import type { Answer, ListedMember, ProofAnswer } from '../../../src/decision/situation.ts';
import { TIMED_OUT } from '../../../src/etcd/failure.ts';
import type { MetricsClient } from '../../../src/etcd/metrics/cluster.ts';
import { EtcdRequestError, type EtcdCluster, type RunRound } from '../../../src/etcd/types.ts';
import { parsePage } from '../../etcd/metrics/pages.ts';
import { REFUSED, UNHEALTHY, type Reading } from '../metrics-review.ts';
import {
  canWinElection,
  claimsToLead,
  elect,
  hasExactList,
  isAlive,
  isLearner,
  lead,
  servesReads,
  type ListEntry,
  type Pod,
  type TrueState,
} from './true-state.ts';

function toRound<A>(state: TrueState, answer: (pod: Pod, timeoutMs: number) => A): RunRound<A> {
  return async (endpoints, timeoutMs) => {
    const asked = state.pods.filter(({ name }) => endpoints.some(({ pod }) => pod === name));
    return new Map(asked.map((pod) => [pod.name, answer(pod, timeoutMs)]));
  };
}

/** Returns the etcd client of a user who may log in. Its leadership transfers change the state. */
export function connectClient(state: TrueState): EtcdCluster {
  return {
    ask: toRound(state, answerStatus),
    prove: toRound(state, (pod, timeoutMs) => answerRead(state, pod, timeoutMs)),
    moveLeader: async (_, to) => {
      const successor = state.pods.find((pod) => pod.id === to && servesReads(state, pod) && !claimsToLead(pod));
      if (successor === undefined || !canWinElection(state, successor))
        throw new EtcdRequestError('timeout', 'the transfer took too long');
      lead(state, successor);
      elect(state);
    },
    close: () => undefined,
  };
}

function findSilence(pod: Pod, timeoutMs: number): Extract<Answer, { kind: 'silent' }> | null {
  if (pod.process === 'crashed') return { kind: 'silent', cause: { kind: 'ConnectionRefused' } };
  if (isAlive(pod) && pod.hasJoined && pod.blocked !== 'both ports') return null;
  return { kind: 'silent', cause: { kind: 'Timeout', ms: timeoutMs }, timedOut: true };
}

function answerStatus(pod: Pod, timeoutMs: number): Answer {
  return (
    findSilence(pod, timeoutMs) ?? {
      kind: 'status',
      ...getIdentity(pod),
      // Learners don't serve MemberList.
      memberList: isLearner(pod) ? null : pod.members.map(toListedMember),
      term: 2n,
      appliedIndex: BigInt(pod.index),
      corrupt: [],
      noSpace: [],
    }
  );
}

function answerRead(state: TrueState, pod: Pod, timeoutMs: number): ProofAnswer {
  const silence = findSilence(pod, timeoutMs);
  return silence === null && servesReads(state, pod) && !isLearner(pod)
    ? { served: true, statusAfterRead: getIdentity(pod), cause: null }
    : { served: false, statusAfterRead: null, cause: silence?.cause ?? { kind: 'Timeout', ms: timeoutMs } };
}

function getIdentity({ id, clusterId, leader, index }: Pod) {
  return { id, clusterId, leader, raftIndex: BigInt(index) };
}

function toListedMember({ id, name, ordinal, isLearner: learner }: ListEntry): ListedMember {
  const host = `etcd-${ordinal}.etcd.default.svc`;
  const clientAddresses = name === '' ? [] : [`${host}:2379`];
  return { id, name, learner, peerUrls: [`http://${host}:2380`], clientAddresses, hosts: [host] };
}

/** Returns a client that has the real parser read each member's page. */
export function connectMetrics(state: TrueState): MetricsClient {
  return {
    read: toRound(state, (pod) => readPage(state, pod)),
    readIfHealthy: toRound(state, (pod) => {
      const page = readPage(state, pod);
      if (!page.ok || servesReads(state, pod)) return page;
      // /health fails at once without a leader. Otherwise it waits for its read.
      return pod.leader === null ? UNHEALTHY : { ok: false, failure: TIMED_OUT };
    }),
  };
}

export function servesMetrics({ setup }: TrueState, pod: Pod): boolean {
  return isAlive(pod) && pod.blocked === 'nothing' && (pod.hasJoined || setup.hasMetricsPort);
}

/** A state no longer changes once its metrics are read. */
const parsedPages = new WeakMap<Pod, MemberMetrics>();

function readPage(state: TrueState, pod: Pod): Reading {
  if (pod.process === 'crashed') return REFUSED;
  if (!servesMetrics(state, pod)) return { ok: false, failure: TIMED_OUT };
  const value = parsedPages.get(pod) ?? parsePage(formatPage(state, pod));
  if (value === null) throw new Error(`the parser rejects this page:\n${formatPage(state, pod)}`);
  parsedPages.set(pod, value);
  return { ok: true, value };
}

export function reportsLearner(state: TrueState, pod: Pod): boolean {
  return isLearner(pod) && (hasExactList(state, pod) || !pod.startedFromSnapshot);
}

type Sample = readonly [labels: string, value: number | boolean];

function formatPage(state: TrueState, pod: Pod): string {
  const toPeerSample = (id: MemberId, value: boolean): Sample => [`{Local="${pod.id}",Remote="${id}"}`, value];
  const knownPeers = [
    ...pod.members.map(({ id }) => toPeerSample(id, true)),
    ...pod.removedIds.map((id) => toPeerSample(id, false)),
  ];
  // A member that has restarted sets these gauges only with the next commit.
  const index = pod.hasJoined ? pod.index : 0;
  const metrics: Readonly<Record<string, readonly Sample[]>> = {
    etcd_network_active_peers: Array.from(pod.activePeers, ([id, isActive]) => toPeerSample(id, isActive)),
    etcd_network_known_peers: hasExactList(state, pod) ? knownPeers : [],
    etcd_network_peer_sent_failures_total: Array.from(pod.failedPeers, (id) => [`{To="${id}"}`, 31]),
    etcd_server_has_leader: [['', pod.leader !== null]],
    etcd_server_id: [[`{server_id="${pod.id}"}`, 1]],
    etcd_server_is_leader: [['', claimsToLead(pod)]],
    etcd_server_is_learner: [['', reportsLearner(state, pod)]],
    etcd_server_proposals_applied_total: [['', index]],
    etcd_server_proposals_committed_total: [['', index]],
  };
  return Object.entries(metrics)
    .map(([name, samples]) => formatMetric(name, samples))
    .join('');
}

function formatMetric(name: string, samples: readonly Sample[]): string {
  if (samples.length === 0) return '';
  const lines = samples.map(([labels, value]) => `${name}${labels} ${formatValue(Number(value))}\n`);
  return `# TYPE ${name} ${name.endsWith('failures_total') ? 'counter' : 'gauge'}\n${lines.sort().join('')}`;
}

/** Go writes a million or more with an exponent of two digits. */
function formatValue(value: number): string {
  return value < 1e6 ? String(value) : value.toExponential().replace('e+', 'e+0');
}
