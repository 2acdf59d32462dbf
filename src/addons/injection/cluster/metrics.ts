import { listSeries, type MetricDescription } from '../../../telemetry/metric-definitions.ts';
import type { Metrics } from '../../../telemetry/metrics.ts';

export const metricDescriptions = {
  injections: {
    name: 'etcdguard_injections_total',
    type: 'counter',
    summary:
      'New pods with the injection label, by outcome: injected, unchanged (already injected; the API server may ask twice), incomplete (with warnings), or failed (nothing was injected because of an error). Dry runs are counted.',
    absent: 'Absent without the component injection.',
    labels: { outcome: ['injected', 'unchanged', 'incomplete', 'failed'] },
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;

type InjectionOutcome = (typeof metricDescriptions.injections.labels.outcome)[number];

/** Registers the injection counter and returns a function that increments it. */
export function createInjectionCounter(metrics: Pick<Metrics, 'add'>): (outcome: InjectionOutcome) => void {
  const { injections } = metrics.add(metricDescriptions);
  // Start each series at 0, so that it is exported before the first injection.
  for (const labels of listSeries(metricDescriptions.injections)) injections.inc(labels, 0);
  return (outcome) => injections.inc({ outcome });
}
