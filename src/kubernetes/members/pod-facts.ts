import { type PodSnapshot, isFinished } from '../../pods/pod.ts';
import { getBreakGlass } from '../../decision/rules/break-glass.ts';
import type { TargetFacts } from '../../decision/situation.ts';
import { toCustomResourceOwner } from './custom-owner.ts';
import { isLabelledAsEtcd, looksLikeMember } from '../../pods/signs.ts';
import { getDataRetention, UNKNOWN_DATA_RETENTION } from './data-retention.ts';

/** Returns the facts of a pod of which only the name is known. All other facts are false, null or unknown. */
export function buildFactsFromName(namespace: string, name: string): TargetFacts {
  return {
    namespace,
    name,
    uid: null,
    terminating: false,
    mirror: false,
    unscheduled: false,
    finished: false,
    breakGlass: null,
    downCause: null,
    data: UNKNOWN_DATA_RETENTION,
    hasEtcdLabel: false,
  };
}

/**
 * Returns the facts that the pod object shows. `memberPort` identifies the etcd container. `downCause` (why the
 * member can't be running) is always null, because it depends on the state of the Node.
 */
export function getTargetFacts(pod: PodSnapshot, memberPort: number | null): TargetFacts {
  const { labels } = pod;
  const customOwner = toCustomResourceOwner(pod.owner);
  return {
    ...buildFactsFromName(pod.namespace, pod.name),
    uid: pod.uid,
    terminating: pod.terminating,
    mirror: pod.mirror,
    ...(pod.nodeName !== null && { node: pod.nodeName }),
    unscheduled: pod.neverScheduled,
    finished: isFinished(pod),
    ...(customOwner !== null && { customOwner }),
    breakGlass: getBreakGlass(pod.annotations),
    data: getDataRetention(pod, memberPort),
    hasEtcdLabel: isLabelledAsEtcd(labels) && !isJobPod(pod),
    // Without a spec, it is unknown whether the pod runs etcd.
    ...(pod.containers.length > 0 && !looksLikeMember(pod) && { noSignOfEtcd: true as const }),
  };
}

/** True if a Job owns the pod. Backup and defragmentation Jobs carry etcd's labels but are not members. */
export function isJobPod({ owner }: Pick<PodSnapshot, 'owner'>): boolean {
  return owner?.kind === 'Job';
}
