import type { FileGuard } from './file-source.ts';
import { buildClusterStatus } from '../../status/cluster-status.ts';
import { buildPodFromName } from '../../status/dry-run.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import {
  buildGuardingCondition,
  buildOverlapCondition,
  buildSuspendedCondition,
} from '../../status/accepted-condition.ts';

/** Builds the snapshot from which the status is computed, for an EtcdGuard that is defined in a file. */
export function buildFileSnapshot(fileGuard: FileGuard): GuardSnapshot {
  const { namespace, name } = fileGuard.guard;
  const cluster = fileGuard.getCluster(null);
  const { pods, failure = 'its etcd was not asked' } = cluster;
  const acceptedCondition =
    fileGuard.guard.suspended === true
      ? buildSuspendedCondition()
      : (buildOverlapCondition(fileGuard.overlappingGuards) ?? buildGuardingCondition(pods.length));
  return {
    object: { metadata: { name, namespace }, spec: fileGuard.loaded.document.spec },
    cluster,
    pods: pods.map((pod) => buildPodFromName(namespace, pod.name)),
    // Without an API server, it is unknown whether the webhook covers these pods.
    protectionGap: null,
    accepted: acceptedCondition,
    buildStatus: (round, now) =>
      buildClusterStatus(round === null ? { failure } : { ...round, pods }, acceptedCondition, now),
  };
}
