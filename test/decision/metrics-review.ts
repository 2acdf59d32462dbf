import { decide } from '../../src/decision/decide.ts';
import type { MemberId } from '../../src/decision/member-id.ts';
import type { Situation } from '../../src/decision/situation.ts';
import type { Verdict } from '../../src/decision/verdict.ts';
import { buildErrorFailure, type Outcome } from '../../src/etcd/failure.ts';
import { askByMetrics, type MetricsClient } from '../../src/etcd/metrics/cluster.ts';
import type { MemberMetrics } from '../../src/decision/metrics/member-metrics.ts';
import type { EtcdCluster, MemberEndpoint, MetricsHints } from '../../src/etcd/types.ts';

export type Reading = Outcome<MemberMetrics>;

export const REFUSED: Reading = {
  ok: false,
  failure: { kind: 'unreachable', cause: { kind: 'ConnectionRefused' }, connection: 'lost' },
};
export const UNHEALTHY: Reading = { ok: false, failure: buildErrorFailure({ kind: 'HealthCheckFailed' }) };

/** Returns the metrics of a member that has bootstrapped a cluster of its own. */
export function buildStrayMetrics(id: MemberId, hasExactList: boolean): MemberMetrics {
  return {
    id,
    isLeader: true,
    hasLeader: true,
    isLearner: false,
    raftIndex: 4n,
    appliedIndex: 4n,
    members: hasExactList ? [id] : null,
    connectedPeers: [],
    disconnectedPeers: [],
  };
}

export const MEMBER_TIMEOUT_MS = 2_000;

/** Returns what a pod gives for /metrics alone, or for /health and then /metrics. */
export type ReadPod = (pod: string, round: keyof MetricsClient) => Reading;

export interface MetricsReview {
  readonly situation: Situation;
  readonly verdict: Verdict;
  readonly steps: readonly string[];
}

/** Reviews a request with the real `askByMetrics`, in a cluster that does not change meanwhile. */
export async function reviewByMetrics(
  start: Situation,
  readPod: ReadPod,
  hints: Omit<MetricsHints, 'pods'>,
  skippedPods: readonly string[] = [],
): Promise<MetricsReview> {
  const steps: string[] = [];
  const runRound = (round: keyof MetricsClient) => (endpoints: readonly MemberEndpoint[]) => {
    const pods = endpoints.map(({ pod }) => pod);
    steps.push(round === 'read' ? 'asked' : `checked the health of ${pods.join(' ')}`);
    return Promise.resolve(new Map(pods.map((pod) => [pod, readPod(pod, round)])));
  };
  const client = { read: runRound('read'), readIfHealthy: runRound('readIfHealthy') };
  const etcd = askByMetrics(client, { ...hints, pods: start.pods.map(({ name }) => name) });
  const endpoints = start.pods.flatMap(({ name, address }) =>
    skippedPods.includes(name) ? [] : { pod: name, address },
  );
  return { ...(await decideWith(etcd, endpoints, start)), steps };
}

/** Runs the steps that `decide` asks for, until there is a verdict. */
export async function decideWith(
  etcd: EtcdCluster,
  endpoints: readonly MemberEndpoint[],
  start: Situation,
): Promise<Omit<MetricsReview, 'steps'>> {
  let situation = start;
  for (;;) {
    const decision = decide(situation);
    if (decision.kind === 'allow' || decision.kind === 'deny') return { situation, verdict: decision };
    if (decision.kind === 'handOff' || situation.proof !== null)
      throw new Error(`the step ${decision.kind} is not possible by metrics, or after a quorum check`);
    const asked = endpoints.filter(({ pod }) => decision.kind === 'ask' || decision.pods.includes(pod));
    const learned =
      decision.kind === 'ask'
        ? { answers: await etcd.ask(asked, MEMBER_TIMEOUT_MS) }
        : { proof: await etcd.prove(asked, MEMBER_TIMEOUT_MS) };
    situation = Object.assign({}, situation, learned);
  }
}
