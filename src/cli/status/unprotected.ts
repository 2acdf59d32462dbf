import { ApiError, orApiError } from '../../kubernetes/api/api.ts';
import { describeError } from '../command.ts';
import type { GuardAccess } from '../guards/access.ts';
import type { StatusReport } from './report.ts';

/** A failure only causes a note, because the permission to list Events is optional. */
export async function readSkippedClusters(
  guardAccess: GuardAccess,
  namespace: string | null,
): Promise<Pick<StatusReport, 'skipped' | 'skippedFailure'>> {
  if (guardAccess.listSkippedClusters === undefined) return {};
  const skipped = await orApiError(guardAccess.listSkippedClusters(namespace));
  return skipped instanceof ApiError ? { skippedFailure: describeError(skipped) } : { skipped };
}

/** Adds the etcd clusters that only a search of the pods finds. A failure only causes a note. */
export async function withUnguardedClusters(
  report: StatusReport,
  guardAccess: GuardAccess,
  namespace: string | null,
): Promise<StatusReport> {
  if (guardAccess.searchUnguardedClusters === undefined) return report;
  const found = await orApiError(guardAccess.searchUnguardedClusters(namespace));
  if (found instanceof ApiError) return { ...report, searchFailure: describeError(found) };
  const { guards, skipped = [] } = report;
  const shown = new Set([
    ...skipped.map((entry) => `${entry.namespace}/${entry.kind}/${entry.name}`),
    // With --watch, a cluster may have got its EtcdGuard since the last search.
    ...guards.flatMap(({ item }) => item.pods.map(({ pod }) => `${item.metadata.namespace}/Pod/${pod}`)),
  ]);
  const others = found.filter(({ entry, objects }) => !objects.some((name) => shown.has(`${entry.namespace}/${name}`)));
  return { ...report, skipped: [...skipped, ...others.map(({ entry }) => entry)] };
}
