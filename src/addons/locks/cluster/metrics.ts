import type { MetricDescription } from '../../../telemetry/metric-definitions.ts';
import type { Metrics } from '../../../telemetry/metrics.ts';

export const metricDescriptions = {
  lockDenials: {
    name: 'etcdguard_lock_denials_total',
    type: 'counter',
    what: 'Changes that were refused because of an ExclusiveLock; dry runs are not counted. A series ends after a day without refusals.',
    absent: 'Absent without the component exclusive-locks, and until the first refusal.',
    labels: {
      operation: ['CREATE', 'UPDATE', 'DELETE'],
      resource: 'plural name and group, of those that locks name',
      namespace: 'that of the lock',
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

/** Series expire after this time, because only the Lease holder learns that a lock was deleted. */
const SERIES_MS = 86_400_000;

/** Registers the denial counter and returns a function that increments it. */
export function countDenials(metrics: Pick<Metrics, 'add' | 'atScrape'>): (denial: Denial) => void {
  const { lockDenials } = metrics.add(metricDescriptions);
  const last = new Map<string, { readonly labels: Denial; readonly at: number }>();
  metrics.atScrape(() => {
    const over = performance.now() - SERIES_MS;
    for (const [key, { labels, at }] of last) {
      if (at > over) continue;
      last.delete(key);
      lockDenials.remove({ ...labels });
    }
  });
  return ({ operation, resource, namespace, lock }) => {
    const labels = { operation, resource, namespace, lock };
    last.set(JSON.stringify(labels), { labels, at: performance.now() });
    lockDenials.inc(labels);
  };
}
