import { toIdentity, toStatusAnswer } from '../../decision/metrics/answers.ts';
import type { MemberMetrics, PodMetrics } from '../../decision/metrics/member-metrics.ts';
import { listDoubtfulPods, needsSize, withHealth } from '../../decision/metrics/members.ts';
import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import { toCause, type Failure, type Outcome } from '../failure.ts';
import { EtcdRequestError, type EtcdCluster, type MemberEndpoint, type MetricsHints, type RunRound } from '../types.ts';

/** The port to etcd's monitoring endpoints. Its rounds are shared as those of an EtcdCluster are. */
export interface MetricsClient {
  /** Reads /metrics. */
  readonly read: RunRound<Outcome<MemberMetrics>>;
  /** Reads /health, and then /metrics if the member is healthy. */
  readonly readIfHealthy: RunRound<Outcome<MemberMetrics>>;
}

type Readings = ReadonlyMap<string, Outcome<MemberMetrics>>;

/** Returns an EtcdCluster that needs no credentials, and can't move leadership. It serves one review or reconcile. */
export function askByMetrics(client: MetricsClient, hints: MetricsHints): EtcdCluster {
  /** The members that claimed to lead in the last round. */
  let leaders: readonly MemberEndpoint[] = [];
  return {
    async ask(endpoints, timeoutMs, options) {
      const readings = await client.read(endpoints, timeoutMs, options);
      const reported = listMetrics(readings);
      const size = reported.some((member) => needsSize(member, reported)) ? await hints.readSize(timeoutMs) : 0;
      const doubtful = selectEndpoints(endpoints, listDoubtfulPods(reported, size));
      const checks = doubtful.length === 0 ? [] : await client.readIfHealthy(doubtful, timeoutMs, options);
      // A peer that has reconnected meanwhile may be why the check has passed, so the later metrics count.
      const latest = listMetrics(new Map([...readings, ...[...checks].filter(([, { ok }]) => ok)]));
      const all = withHealth(latest, new Map(Array.from(checks, ([pod, { ok }]) => [pod, ok])));
      const leaderPods = all.flatMap(({ isLeader, pod }) => (isLeader ? pod : []));
      leaders = selectEndpoints(endpoints, leaderPods);
      const failures = [...readings].flatMap(([pod, one]) => (one.ok ? [] : { pod, failure: one.failure }));
      const silentPods = hints.pods.filter((pod) => readings.get(pod)?.ok !== true);
      const round = { all, size, silentPods, lastPods: hints.lastPods };
      return new Map<string, Answer>([
        ...all.map((member) => [member.pod, toStatusAnswer(member, round)] as const),
        ...failures.map(({ pod, failure }) => [pod, toFailedAnswer(failure, timeoutMs)] as const),
      ]);
    },

    async prove(endpoints, timeoutMs, options) {
      // A follower does not name its leader. So the leader has to serve the read too, which it can't if it is cut off.
      const others = leaders.filter((leader) => !endpoints.some(({ pod }) => pod === leader.pod));
      const readings = await client.readIfHealthy([...endpoints, ...others], timeoutMs, options);
      const all = listMetrics(readings);
      const toProof = (pod: string, one: Outcome<MemberMetrics>): ProofAnswer =>
        one.ok
          ? {
              served: true,
              statusAfterRead: toIdentity({ ...one.value, pod }, all),
              connectedPeers: one.value.connectedPeers,
              cause: null,
            }
          : { served: false, statusAfterRead: null, cause: toCause(one.failure, timeoutMs) };
      return new Map(Array.from(readings, ([pod, one]) => [pod, toProof(pod, one)]));
    },

    moveLeader: () => Promise.reject(new EtcdRequestError('error', "etcd-guard can't log in to this etcd")),
    close: () => undefined,
  };
}

function listMetrics(readings: Readings): readonly PodMetrics[] {
  return [...readings].flatMap(([pod, one]) => (one.ok ? { ...one.value, pod } : []));
}

function selectEndpoints(endpoints: readonly MemberEndpoint[], pods: readonly string[]): readonly MemberEndpoint[] {
  return endpoints.filter(({ pod }) => pods.includes(pod));
}

function toFailedAnswer(failure: Failure, timeoutMs: number): Answer {
  const cause = toCause(failure, timeoutMs);
  if (failure.kind === 'error') return { kind: 'error', cause };
  return { kind: 'silent', cause, ...(failure.kind === 'timeout' && { timedOut: true }) };
}
