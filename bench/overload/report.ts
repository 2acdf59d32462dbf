import { atLeast, formatMs, none, noTarget, type PartResult, type Row, type Table } from '../result.ts';
import { median } from '../statistics.ts';
import { VERSIONS, type ByVersion } from '../versions.ts';
import type { Burst } from './burst.ts';

/** The bursts at one number of etcd clusters. */
export interface FleetResult extends ByVersion<readonly Burst[]> {
  readonly clusters: number;
  readonly restMillicores: number;
}

/** The first result is the baseline, and the targets apply to the second. Larger fleets are only reported. */
export function report(results: readonly FleetResult[]): PartResult {
  const [small, large] = results;
  if (small === undefined || large === undefined) throw new Error('the targets need two fleets');
  const overload = results.map(({ clusters, restMillicores, current }) => ({
    clusters,
    restMillicores,
    seconds: median(current.map(({ seconds }) => seconds)),
    evicted: Math.min(...current.map(({ evicted }) => evicted)),
    timeouts: Math.max(...current.map(({ timeouts }) => timeouts)),
  }));
  const rows = [...buildOutcomeRows(large), buildRateRow(small, large), buildCostRow(small)];
  return { rows, tables: [buildTable(results)], figures: { overload }, data: results };
}

function buildOutcomeRows({ clusters, current, released }: FleetResult): Row[] {
  const outcomes: Readonly<Record<string, (burst: Burst) => number>> = {
    'Webhook timeouts': ({ timeouts }) => timeouts,
    'Pods not evicted': ({ evicted }) => clusters - evicted,
    'Denials that blame a healthy etcd cluster': ({ falseDenials }) => falseDenials,
    'Other requests without their usual answer': ({ failedProbes }) => failedProbes,
  };
  return Object.entries(outcomes).map(([what, count]) => {
    const figure = Math.max(...current.map(count));
    const against = `${Math.max(...released.map(count))} with the latest release`;
    return none({ what: `${what}, with ${clusters} etcd clusters`, measured: String(figure), against, figure });
  });
}

function buildRateRow(small: FleetResult, large: FleetResult): Row {
  const [baseline, rate] = [getRate(...small.current), getRate(...large.current)];
  return atLeast(0.5, {
    what: `Evictions per second with ${large.clusters} etcd clusters, relative to ${small.clusters}`,
    measured: `${rate.toFixed(1)}/s`,
    against: `${baseline.toFixed(1)}/s`,
    figure: rate / baseline,
  });
}

function buildCostRow({ clusters, current, released }: FleetResult): Row {
  const [ms, releasedMs] = [median(current.map(getCostMs)), median(released.map(getCostMs))];
  return noTarget({
    what: `CPU time for each eviction with ${clusters} etcd clusters, relative to the latest release`,
    measured: formatMs(ms),
    against: formatMs(releasedMs),
    figure: ms / releasedMs,
  });
}

function buildTable(results: readonly FleetResult[]): Table {
  const lines = results.flatMap((result) =>
    VERSIONS.flatMap((version) =>
      result[version].map((burst) => [
        version,
        ...[result.clusters, burst.evicted, burst.timeouts, burst.retries].map(String),
        `${getRate(burst).toFixed(1)}/s`,
        `${(burst.longestAnswerMs / 1_000).toFixed(1)} s`,
        formatMs(getCostMs(burst)),
      ]),
    ),
  );
  const columns = ['version', 'clusters', 'evicted', 'timeouts', 'retries', 'rate', 'longest answer', 'CPU time each'];
  return { title: 'Simultaneous evictions at one replica', columns, lines };
}

function getRate(...bursts: readonly Burst[]): number {
  return bursts.reduce((sum, { evicted }) => sum + evicted, 0) / bursts.reduce((sum, { seconds }) => sum + seconds, 0);
}

function getCostMs({ processorMs, evicted }: Burst): number {
  return processorMs / evicted;
}
