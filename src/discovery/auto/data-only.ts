import type { DataOnlyCause } from '../../decision/etcd-access.ts';
import type { ReconcileResult } from './findings.ts';
import { areMostPodsReady, hasCertainClaims, servesMetrics, type FoundEtcd } from './found-etcd.ts';

/** Returns the cause for a data-only guard of an etcd in this state, or null if the state rules out any guard. */
export function findDataOnlyCause(etcd: FoundEtcd, result: ReconcileResult): DataOnlyCause | null {
  const { reason, hasUnknownPassword, needsOnlyPassword, listensOnlyLocally } = result;
  if (needsOnlyPassword) return 'NeedsPassword';
  if (reason === 'NeedsSecrets' || reason === 'SeveralClusters') return reason;
  // Whoever installs an etcd whose first start fails must be able to delete it.
  if (reason === 'NotReady') return areMostPodsReady(etcd) ? reason : null;
  if (reason !== 'UnknownConnection' || listensOnlyLocally) return null;
  return hasUnknownPassword ? 'UnknownPassword' : reason;
}

/** True if a data-only guard would keep PVCs, or could protect the pods by etcd's metrics. */
export function isDataOnlyGuardOfUse(etcd: FoundEtcd, cause: DataOnlyCause, deletionProtection: boolean): boolean {
  const mayBeOneCluster = cause !== 'SeveralClusters' && cause !== 'NotReady';
  return (deletionProtection && hasCertainClaims(etcd)) || (mayBeOneCluster && servesMetrics(etcd));
}
