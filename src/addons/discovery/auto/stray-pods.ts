import { isStatefulSet } from '../../../kubernetes/api/resources.ts';
import type { Member } from '../../../kubernetes/members/member.ts';
import { findMembers } from '../clusters.ts';
import { getOperatorServiceName } from '../operators.ts';
import { findExclusion } from './exclusions.ts';
import type { Finding } from './findings.ts';
import { isSelected, type NamespaceState } from './namespace-state.ts';

/** Returns a finding for each owner of running etcd pods that belong to no found etcd and have no guard. */
export function findStrayPods(state: NamespaceState): readonly Finding[] {
  const foundPods = new Set(state.etcds.flatMap(({ pods }) => pods));
  // Pods that run no etcd have been stripped of their spec.
  const otherPods = state.pods.filter((pod) => pod.spec !== undefined && !foundPods.has(pod));
  const guards = [...state.autoGuards, ...state.userGuards];
  const members = findMembers(otherPods, new Map())
    // Deleting the mirror of a static pod stops nothing.
    .filter(({ pod }) => pod.phase === 'Running' && !pod.mirror && !pod.terminating)
    .filter(
      (member) => !isSelected(member.object, guards) && !awaitsGarbageCollection(member, state),
    );
  return [...Map.groupBy(members, ({ owner }) => owner).values()].flatMap((group) =>
    group.slice(0, 1).map(({ object, pod: { namespace, name, uid } }) => ({
      reason: findExclusion(state, [object]) ?? 'NoStatefulSet',
      about: { kind: 'Pod', namespace, name, uid },
      pods: group.length,
    })),
  );
}

/** True if the pod's StatefulSet has been deleted. For an operator's pod, true if the Service in its peer URL has. */
function awaitsGarbageCollection(
  { pod: { owner }, object, settings }: Member,
  { statefulSets, services }: NamespaceState,
): boolean {
  const service = getOperatorServiceName(object);
  if (service !== null && services !== null) {
    const isInUrl = settings.text('initial-advertise-peer-urls')?.includes(`.${service}`) === true;
    return isInUrl && !services.some(({ metadata }) => metadata.name === service);
  }
  if (owner === null || !isStatefulSet(owner)) return false;
  return !statefulSets.some(({ metadata }) => metadata.uid === owner.uid);
}
