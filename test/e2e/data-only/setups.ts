// The PVC rules are the same whether or not etcd-guard can read etcd's metrics, so these tests run for both.
import {
  BARRIERS,
  getGuardPath,
  getNamespacePath,
  POLL,
  SETUPS,
  type DataOnlyCluster,
  type Setup,
} from '../../harness/installations/data-only-cluster.ts';
import { until } from '../../harness/processes/until.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';

export const ALL_BARRIERS = [...BARRIERS, 'a password and TLS'] as const;
export const ALL_SETUPS: readonly Setup[] = [...SETUPS, { barrier: 'a password and TLS', replicas: 3 }];

/** True if the pods serve their metrics over plain HTTP. Otherwise etcd-guard keeps only the data. */
export function servesMetrics({ barrier, metricsUrl = false }: Pick<Setup, 'barrier' | 'metricsUrl'>): boolean {
  return barrier === 'a password' || metricsUrl;
}

/** Waits until the EtcdGuard asks etcd by its metrics, and its namespace has the label. */
export async function awaitMetrics({ admin }: Pick<DataOnlyCluster, 'admin'>, etcd: HelmEtcd): Promise<void> {
  const isInUse = async () => {
    const { conditions, leader } = (await admin.get(getGuardPath(etcd))).status ?? {};
    const { labels = {} } = (await admin.get(getNamespacePath(etcd))).metadata;
    const isChosen = Array.isArray(conditions) && conditions.some(({ type }) => type === 'MetricsReachable');
    return isChosen && leader !== undefined && 'etcd-guard.io/protect' in labels;
  };
  await until(`${etcd.nodeName} is asked by its metrics`, isInUse, { timeoutMs: POLL.timeout });
}

/** Installs etcd, and waits until its PVCs are protected, and its pods too if they serve their metrics. */
export async function installAndSettle(cluster: DataOnlyCluster, setup: Setup): Promise<HelmEtcd> {
  const etcd = await cluster.installProtected(setup);
  if (servesMetrics(setup)) await awaitMetrics(cluster, etcd);
  return etcd;
}
