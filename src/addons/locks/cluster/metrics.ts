import type { MetricDescription } from '../../../telemetry/metric-definitions.ts';
import type { Metrics } from '../../../telemetry/metrics.ts';

export const metricDescriptions = {
  lockDenials: {
    name: 'etcdguard_lock_denials_total',
    type: 'counter',
    summary:
      'Changes that an ExclusiveLock denied; dry runs are not counted. A series ends after a day without denials.',
    absent: 'Absent without the component exclusive-locks, and until the first denial.',
    labels: {
      operation: ['CREATE', 'UPDATE', 'DELETE'],
      resource: 'plural name and group of the locked resource',
      namespace: 'namespace of the lock',
      lock: 'name of the ExclusiveLock',
    },
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;

interface Denial {
  readonly operation: 'CREATE' | 'UPDATE' | 'DELETE';
  readonly resource: string;
  readonly namespace: string;
  readonly lock: string;
}

/**
 * A series is removed after this long without a denial. Removing it when its lock is deleted would not work: every
 * replica has its own series, but only the holder of the leader-election Lease learns of the deletion.
 */
const SERIES_TTL_MS = 86_400_000;

/** Registers the denial counter and returns a function that increments it. */
export function createDenialCounter(metrics: Pick<Metrics, 'add' | 'onScrape'>): (denial: Denial) => void {
  const { lockDenials } = metrics.add(metricDescriptions);
  const lastDenials = new Map<string, { readonly labels: Denial; readonly timeMs: number }>();
  metrics.onScrape(() => {
    const cutoff = performance.now() - SERIES_TTL_MS;
    for (const [key, { labels, timeMs }] of lastDenials) {
      if (timeMs > cutoff) continue;
      lastDenials.delete(key);
      lockDenials.remove({ ...labels });
    }
  });
  return ({ operation, resource, namespace, lock }) => {
    const labels = { operation, resource, namespace, lock };
    lastDenials.set(JSON.stringify(labels), { labels, timeMs: performance.now() });
    lockDenials.inc(labels);
  };
}
