import { isStatefulSet } from '../../kubernetes/api/resources.ts';
import type { Member } from '../../kubernetes/members/member.ts';
import { areDependentsCollected, getOwnerLifecycle } from '../../kubernetes/members/stateful-set-lifecycle.ts';
import { findMembers } from '../clusters.ts';
import { getOperatorServiceName } from '../operators.ts';
import { findExclusion } from './exclusions.ts';
import type { Finding } from './findings.ts';
import { isSelected, type NamespaceState } from './namespace-state.ts';

/**
 * Finds the running etcd pods that no guard selects and that belong to none of `state.etcds`. Groups these pods by
 * owner, and returns one finding per group.
 */
export function findStrayPods(state: NamespaceState): readonly Finding[] {
  const foundPods = new Set(state.etcds.flatMap(({ pods }) => pods));
  // Pods that run no etcd have been stripped of their spec.
  const otherPods = state.pods.filter((pod) => pod.spec !== undefined && !foundPods.has(pod));
  const guards = [...state.autoGuards, ...state.userGuards];
  const members = findMembers(otherPods, new Map())
    // Mirror pods need no protection: deleting one does not stop the static pod.
    .filter(({ pod }) => pod.phase === 'Running' && !pod.mirror && !pod.terminating)
    .filter((member) => !isSelected(member.object, guards) && !awaitsGarbageCollection(member, state));
  return [...Map.groupBy(members, ({ owner }) => owner).values()].flatMap((group) =>
    group.slice(0, 1).map(({ object, pod: { namespace, name, uid } }) => ({
      reason: findExclusion(state, [object]) ?? 'NoStatefulSet',
      involvedObject: { kind: 'Pod', namespace, name, uid },
      podCount: group.length,
    })),
  );
}

/** True if the pod goes with its StatefulSet. For an operator's pod, checks the Service in its peer URL instead. */
function awaitsGarbageCollection(
  { pod: { owner }, object, settings }: Member,
  { statefulSets, services }: NamespaceState,
): boolean {
  const service = getOperatorServiceName(object);
  if (service !== null && services !== null) {
    const isInUrl = settings.getValue('initial-advertise-peer-urls')?.includes(`.${service}`) === true;
    return isInUrl && !services.some(({ metadata }) => metadata.name === service);
  }
  if (owner === null || !isStatefulSet(owner)) return false;
  const set = statefulSets.find(({ metadata }) => metadata.name === owner.name) ?? null;
  return areDependentsCollected(getOwnerLifecycle(owner, set));
}
