import type { MetricDescription } from '../../telemetry/metric-definitions.ts';

export const metricDescriptions = {
  idleGuards: {
    name: 'etcdguard_auto_protect_idle',
    type: 'gauge',
    summary:
      '1 for an idle EtcdGuard made by auto-protect. An EtcdGuard is idle if it has never reached its etcd, if it keeps only the data for lack of credentials, if the etcd is deleted, scaled to 0 or paused by its operator, or if the namespace has lost its label. The alerts that an unreachable etcd cluster would raise skip idle EtcdGuards.',
    absent: 'Absent for all other EtcdGuards, and without auto-protect.',
    labels: { namespace: 'namespace of the EtcdGuard', guard: 'its name' },
    exportedBy: 'the replica that writes the status',
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;
