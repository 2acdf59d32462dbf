import { REASONS } from '../decision/situation.ts';
import { DECISIONS, GUARD_LABELS, type MetricDescription } from '../telemetry/metric-definitions.ts';

export const metricDescriptions = {
  claims: {
    name: 'etcdguard_claim_reviews_total',
    type: 'counter',
    summary:
      'Reviews of deletions of PersistentVolumeClaims that hold data of a protected etcd; dry runs are not counted.',
    absent: 'Each series is absent until its first review, except for reason BreakGlass.',
    labels: {
      decision: DECISIONS,
      reason: [...REASONS, 'DataInUse', 'DeletionProtected', 'InternalError', 'Busy'],
      ...GUARD_LABELS,
    },
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;
