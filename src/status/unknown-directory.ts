import { formatNames } from '../decision/messages/format.ts';
import { API_TIMEOUT_MS } from '../kubernetes/api/api.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import { getEtcdContainers, hasUnknownDirectory, keepsMounts } from '../kubernetes/members/data-retention.ts';
import { readRecoveryData, type RecoveryData } from '../kubernetes/members/recovery-data.ts';
import { compareNames } from '../text/compare-names.ts';

/**
 * Returns a note if an unknown data directory would block the recovery from a crash or a lost node. The note has no
 * path and no command, because a wrong guess would start the members empty.
 */
export async function readUnknownDirectoryNote(snapshot: ClusterSnapshot | null): Promise<string | null> {
  // Stand-in pods hold no etcd data.
  if (snapshot === null || snapshot.guard.spec.members.runOn === 'Nodes') return null;
  const reads = { api: snapshot.api, remainingMs: () => API_TIMEOUT_MS };
  const all = await Promise.all(snapshot.livePods.map((pod) => readRecoveryData(pod, snapshot, reads)));
  const blocked = all.filter(isBlockedByDirectory);
  if (blocked.length === 0) return null;
  const names = formatNames(blocked.map(({ pod }) => pod.name).toSorted(compareNames));
  return [
    `etcd-guard can't tell the data directory of ${names}.`,
    'If a crash or a lost node costs the quorum, it may deny the deletions that bring etcd back, when enforcing.',
    "To prevent that, write the directory that etcd already uses as a literal in the pod, in place of today's setting. Do the same for a separate WAL directory.",
    ...(blocked.some(hasConfigFile) ? [CONFIG_FILE_ADVICE] : []),
    'With any other directory, the members start empty.',
  ].join(' ');
}

const CONFIG_FILE_ADVICE =
  'etcd ignores flags and variables while it has a config file, so replace the whole file, or mount it from a ConfigMap that etcd-guard may read.';

function isBlockedByDirectory({ pod, port, data, isIncomplete, writesOnlyToClaims }: RecoveryData): boolean {
  // A literal directory would cure neither a failed read nor a PVC that is being deleted.
  if (isIncomplete || data.kind === 'retained' || data.viaClaimDeletion === true) return false;
  const crashing = new Set(getEtcdContainers(pod, port).map(({ name }) => name));
  const doMountsDecide = writesOnlyToClaims && keepsMounts(pod, port, (name) => crashing.has(name));
  return !doMountsDecide && hasUnknownDirectory(pod, port);
}

function hasConfigFile({ pod, port }: RecoveryData): boolean {
  return getEtcdContainers(pod, port).some(({ etcd }) => etcd.configFile !== null);
}
