import type { FileGuard } from './file-source.ts';
import { clusterStatus } from '../../status/cluster-status.ts';
import { namedPod } from '../../status/dry-run.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { accepted, overlapping, suspended, type Acceptance } from '../../status/spec-acceptance.ts';

/** The snapshot of a guard from a file, which stands among these. */
export function fileSnapshot(one: FileGuard, all: readonly FileGuard[]): GuardSnapshot {
  const { namespace, name } = one.guard;
  const cluster = one.clusterFor(null);
  const { pods, fault = 'its etcd was not asked' } = cluster;
  const acceptance = fileAcceptance(one, all);
  return {
    object: { metadata: { name, namespace }, spec: one.loaded.document.spec },
    cluster,
    pods: pods.map((pod) => namedPod(namespace, pod.name)),
    // Files say nothing of namespaces and their labels.
    unprotected: null,
    accepted: acceptance,
    statusOf: (answered, now) =>
      clusterStatus(answered === null ? { fault } : { ...answered, pods }, acceptance, now),
  };
}

/** Whether it is alone with its pods; which pods a selector means only labels tell. */
export function fileAcceptance(one: FileGuard, all: readonly FileGuard[]): Acceptance {
  if (one.guard.suspended === true) return suspended();
  const pods = podsOf(one);
  const rivals = all.filter(
    (other) =>
      other.guard.name !== one.guard.name &&
      other.guard.namespace === one.guard.namespace &&
      podsOf(other).some((pod) => pods.includes(pod)),
  );
  return overlapping(rivals.map(({ guard }) => guard.name)) ?? accepted(pods.length);
}

/** Finds the guards that name a pod which another one names too. */
export function rivalsAmong(all: readonly FileGuard[]): ReadonlySet<FileGuard> {
  const named = all.flatMap((one) =>
    podsOf(one).map((pod) => ({ one, key: `${one.guard.namespace}/${pod}` })),
  );
  const byPod = [...Map.groupBy(named, ({ key }) => key).values()];
  const shared = byPod.filter(({ length }) => length > 1).flat();
  return new Set(shared.map(({ one }) => one));
}

function podsOf({ loaded }: FileGuard): readonly string[] {
  return Object.keys(loaded.document.spec.members.addresses);
}
