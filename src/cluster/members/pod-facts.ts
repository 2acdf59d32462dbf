import { type PodSnapshot, isFinished } from '../../pods/pod.ts';
import {
  BREAK_GLASS_ANNOTATION,
  BREAK_GLASS_UNTIL_ANNOTATION,
} from '../../decision/rules/break-glass.ts';
import type { BreakGlass, TargetFacts } from '../../decision/situation.ts';
import { isLabelledAsEtcd, looksLikeMember } from '../../pods/signs.ts';
import { dataPlaceOf, NOT_SHOWN } from './data-place.ts';

/** The facts of a pod that is given by name alone: what only its object could tell is taken as absent. */
export function factsOfName(namespace: string, name: string): TargetFacts {
  return {
    namespace,
    name,
    uid: null,
    terminating: false,
    mirror: false,
    unscheduled: false,
    finished: false,
    breakGlass: null,
    down: null,
    data: NOT_SHOWN,
    looksLikeEtcd: false,
  };
}

/**
 * What the pod's object tells. `memberPort` is the guard's port, which finds the container that runs
 * etcd. Whether its Node is Ready only the Kubernetes API knows, so nothing is known to be down here.
 */
export function factsOfPod(pod: PodSnapshot, memberPort: number | null): TargetFacts {
  const { labels } = pod;
  return {
    ...factsOfName(pod.namespace, pod.name),
    uid: pod.uid,
    terminating: pod.terminating,
    mirror: pod.mirror,
    ...(pod.nodeName !== null && { node: pod.nodeName }),
    unscheduled: pod.neverScheduled,
    finished: isFinished(pod),
    breakGlass: breakGlassIn(pod.annotations),
    data: dataPlaceOf(pod, memberPort),
    looksLikeEtcd: isLabelledAsEtcd(labels) && !isOfJob(pod),
    // A pod that is given without a spec says nothing.
    ...(pod.containers.length > 0 && !looksLikeMember(pod) && { noSignOfEtcd: true as const }),
  };
}

/** Reads the break-glass annotations of a pod or a claim. */
export function breakGlassIn(annotations: PodSnapshot['annotations']): BreakGlass | null {
  const reason = annotations[BREAK_GLASS_ANNOTATION] ?? null;
  const until = annotations[BREAK_GLASS_UNTIL_ANNOTATION] ?? null;
  return reason === null && until === null ? null : { reason, until };
}

/** Backups and defragmentations carry the labels of the etcd that they look after, and are no members. */
export function isOfJob({ owner }: PodSnapshot): boolean {
  return owner?.kind === 'Job';
}
