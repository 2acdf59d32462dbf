import { monitorEventLoopDelay, type Histogram } from 'node:perf_hooks';
import { Gauge, type Registry } from 'prom-client';

/**
 * The sampling interval. Each sample wakes the process. With prom-client's default of 10 ms, sampling took a third of
 * the CPU time of an idle etcd-guard.
 */
const SAMPLE_INTERVAL_MS = 100;

const STATISTICS: Readonly<Record<string, (delays: Histogram) => number>> = {
  min: ({ min }) => toLagSeconds(min),
  max: ({ max }) => toLagSeconds(max),
  mean: ({ mean }) => toLagSeconds(mean),
  stddev: ({ stddev }) => stddev / 1e9,
  p50: (delays) => toLagSeconds(delays.percentile(50)),
  p90: (delays) => toLagSeconds(delays.percentile(90)),
  p99: (delays) => toLagSeconds(delays.percentile(99)),
};

/** Starts sampling the time between timer ticks, in nanoseconds. */
function startDelayMonitor(): Histogram {
  const delays = monitorEventLoopDelay({ resolution: SAMPLE_INTERVAL_MS });
  delays.enable();
  return delays;
}

/**
 * Replaces prom-client's event loop gauges with ones that show timer lag since the last scrape. Returns the
 * function that updates them.
 */
export function measureEventLoopLag(registry: Registry, delays = startDelayMonitor()): () => void {
  const gauges = Object.entries(STATISTICS).map(([statistic, read]) => {
    const name = `nodejs_eventloop_lag_${statistic}_seconds`;
    const help = `How late timers were since the last scrape, sampled ten times a second: ${statistic}.`;
    registry.removeSingleMetric(name);
    return { gauge: new Gauge({ name, help, registers: [registry] }), read };
  });
  return () => {
    if (delays.count === 0) return;
    for (const { gauge, read } of gauges) gauge.set(read(delays));
    delays.reset();
  };
}

/** Converts the time between two ticks into the lag, which is the time by which the second tick was late. */
function toLagSeconds(nanoseconds: number): number {
  return Math.max(0, nanoseconds / 1e9 - SAMPLE_INTERVAL_MS / 1000);
}
