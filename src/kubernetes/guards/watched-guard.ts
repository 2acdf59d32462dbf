import type { PodSnapshot } from '../../pods/pod.ts';
import type { GuardLookup } from '../../webhook/admission/guard-source.ts';
import { getTargetFacts } from '../members/pod-facts.ts';
import { matchesLabels, type LabelSelector } from './label-selector.ts';

/** What this replica's watch has last seen of an EtcdGuard. It may be out of date. */
export interface WatchedGuard {
  /** `spec.selector`, or null if it is invalid. */
  readonly selector: LabelSelector | null;
  /** The names of the pods in `status.members`. */
  readonly podNames: readonly string[];
  /** True if another guard of the same pods might take precedence, which only a consistent LIST rules out. */
  readonly mayBeSuperseded: boolean;
}

/** Returns the watched guards of a namespace; none while the watch is not working. */
export type ListWatchedGuards = (namespace: string) => readonly WatchedGuard[];

/** True if the guard selects a pod with these labels, or might because its selector is invalid. */
export function maySelect(
  { selector }: Pick<WatchedGuard, 'selector'>,
  labels: Readonly<Record<string, string>>,
): boolean {
  return selector === null || matchesLabels(selector, labels);
}

/** Returns the lookup that will probably do for the pod. A wrong guess costs time only: each lookup checks itself. */
export function chooseLookup(guards: readonly WatchedGuard[], { labels }: PodSnapshot): GuardLookup {
  const [first, second] = guards.filter((guard) => maySelect(guard, labels));
  return first?.mayBeSuperseded === false && second === undefined ? 'name' : 'list';
}

/**
 * True if the pod needs no further read: nothing in it hints at etcd, and the guards of its namespace are for other
 * pods. Neither is enough alone: a guard may select any pod, and the watch may not show a new etcd's guard yet.
 */
export function isUnrelatedPod(pod: PodSnapshot, guards: readonly WatchedGuard[]): boolean {
  return (
    guards.length > 0 &&
    !guards.some((guard) => maySelect(guard, pod.labels)) &&
    getTargetFacts(pod, null).noSignOfEtcd === true
  );
}
