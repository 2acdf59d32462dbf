import type { MetricDescription } from '../../../telemetry/metric-definitions.ts';

export const metricDescriptions = {
  idleGuards: {
    name: 'etcdguard_auto_protect_idle',
    type: 'gauge',
    summary:
      '1 for an EtcdGuard made by auto-protect that has never reached its etcd, whose StatefulSet is scaled to 0 or whose operator has stopped all pods, or whose namespace has lost its label. Alerts about single clusters leave these out.',
    absent: 'Absent for all other guards, and without the component auto-protect.',
    labels: { namespace: 'namespace of the EtcdGuard', guard: 'its name' },
    exportedBy: 'the replica that writes the status',
  },
} as const satisfies Readonly<Record<string, MetricDescription>>;
