import type { CpuUse } from '../apiserver/cpu-time.ts';
import { atMost, formatMs, none, type PartResult, type Row, type Table } from '../result.ts';
import { median } from '../statistics.ts';
import { ACCESSES, type Access, type ByAccess } from './accesses.ts';
import type { Deletions, Evictions } from './bursts.ts';
import type { Review, Reviews } from './reviews.ts';

const MAX_REVIEW_RATIO = 2;

export interface SecuredResult {
  /** The replica's limit during the bursts. */
  readonly millicores: number;
  readonly reviews: readonly ByAccess<Reviews>[];
  readonly restMillicores: ByAccess<CpuUse>;
  readonly evictions: ByAccess<Evictions>;
  readonly deletions: ByAccess<Deletions>;
}

/** The targets apply to the clusters that are asked by their metrics. Those asked over gRPC are the baseline. */
export function reportSecured(result: SecuredResult): PartResult {
  const [metrics, grpc] = [summarize(result, 'metrics'), summarize(result, 'grpc')];
  const rows = [
    buildReviewRow('DELETE of the leader (denied)', metrics.leader, grpc.leader),
    buildReviewRow('DELETE of a follower (allowed)', metrics.follower, grpc.follower),
    ...buildOutcomeRows(result.evictions, 'evictions', {
      'Webhook timeouts': ({ timeouts }) => timeouts,
      'Pods not evicted': ({ requests, evicted }) => requests - evicted,
      'Denials that blame a healthy etcd cluster': ({ falseDenials }) => falseDenials,
      'Other requests without their usual answer': ({ failedProbes }) => failedProbes,
    }),
    ...buildOutcomeRows(result.deletions, 'deletions', {
      'Webhook timeouts': ({ timeouts }) => timeouts,
      'Clusters that lost their quorum': ({ harmedClusters }) => harmedClusters,
      'Requests without a verdict after their retries': ({ withoutVerdict }) => withoutVerdict,
      'Denials that blame a healthy etcd cluster': ({ falseDenials }) => falseDenials,
    }),
  ];
  const secured = { millicores: result.millicores, metrics, grpc };
  return { rows, tables: [buildTable(result)], figures: { secured }, data: result };
}

function summarize({ reviews, restMillicores, evictions, deletions }: SecuredResult, access: Access) {
  return {
    leader: getMedians(reviews.map((turn) => turn[access].leader)),
    follower: getMedians(reviews.map((turn) => turn[access].follower)),
    restMillicores: restMillicores[access],
    evictions: summarizeBurst(evictions[access]),
    deletions: summarizeBurst(deletions[access]),
    lostQuorums: deletions[access].harmedClusters,
  };
}

function getMedians(reviews: readonly Review[]): Review {
  const getMedian = (figure: keyof Review): number => median(reviews.map((review) => review[figure]));
  return { ms: getMedian('ms'), guardMs: getMedian('guardMs'), etcdMs: getMedian('etcdMs') };
}

function summarizeBurst({ requests, seconds, timeouts }: Evictions | Deletions) {
  return { requests, seconds, timeouts };
}

function buildReviewRow(what: string, metrics: Review, grpc: Review): Row {
  return atMost(MAX_REVIEW_RATIO, {
    what: `${what} by metrics, relative to gRPC`,
    measured: formatMs(metrics.ms),
    against: `${formatMs(grpc.ms)} over gRPC`,
    figure: metrics.ms / grpc.ms,
  });
}

function buildOutcomeRows<Burst extends Evictions | Deletions>(
  { metrics, grpc }: ByAccess<Burst>,
  kind: string,
  outcomes: Readonly<Record<string, (burst: Burst) => number>>,
): Row[] {
  return Object.entries(outcomes).map(([what, count]) =>
    none({
      what: `${what} (${metrics.requests} ${kind} by metrics)`,
      measured: String(count(metrics)),
      against: `${count(grpc)} over gRPC`,
      figure: count(metrics),
    }),
  );
}

function buildTable(result: SecuredResult): Table {
  const lines = (['evictions', 'deletions'] as const).flatMap((kind) =>
    ACCESSES.map((access) => {
      const burst = result[kind][access];
      const allowed = 'evicted' in burst ? burst.evicted : burst.allowed;
      return [
        kind,
        access,
        ...[burst.requests, allowed, burst.timeouts, burst.retries].map(String),
        `${burst.seconds.toFixed(1)} s`,
        `${(burst.longestAnswerMs / 1_000).toFixed(1)} s`,
      ];
    }),
  );
  const columns = ['burst', 'access', 'requests', 'allowed', 'timeouts', 'retries', 'time', 'longest answer'];
  return { title: 'Bursts for secured etcd clusters at one replica', columns, lines };
}
