import { REASONS } from '../decision/situation.ts';
import { DECISIONS, GUARD_LABELS, type MetricDescription } from '../telemetry/metric-definitions.ts';

export const metricDescriptions = {
  shrinks: {
    name: 'etcdguard_statefulset_reviews_total',
    type: 'counter',
    summary:
      'Reviews of changes that remove pods from a protected StatefulSet: a scale-down, a deletion or `updateStrategy: Recreate`; dry runs are not counted.',
    absent: 'Each series is absent until its first review.',
    labels: {
      operation: ['scale', 'delete', 'recreate'],
      decision: DECISIONS,
      reason: [...REASONS, 'DeletionProtected', 'InternalError'],
      ...GUARD_LABELS,
    },
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;
