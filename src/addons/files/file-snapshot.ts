import type { FileGuard } from './file-source.ts';
import { clusterStatus } from '../../status/cluster-status.ts';
import { namedPod } from '../../status/dry-run.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { accepted, overlapping, suspended } from '../../status/spec-acceptance.ts';

/** Builds the status snapshot of a guard from a file. */
export function fileSnapshot(one: FileGuard): GuardSnapshot {
  const { namespace, name } = one.guard;
  const cluster = one.clusterFor(null);
  const { pods, fault = 'its etcd was not asked' } = cluster;
  const acceptance =
    one.guard.suspended === true ? suspended() : (overlapping(one.rivals) ?? accepted(pods.length));
  return {
    object: { metadata: { name, namespace }, spec: one.loaded.document.spec },
    cluster,
    pods: pods.map((pod) => namedPod(namespace, pod.name)),
    // Namespace labels are unknown without an API server.
    unprotected: null,
    accepted: acceptance,
    buildStatus: (answered, now) =>
      clusterStatus(answered === null ? { fault } : { ...answered, pods }, acceptance, now),
  };
}
