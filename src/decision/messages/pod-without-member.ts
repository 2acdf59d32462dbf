import { compareNames } from '../../text/compare-names.ts';
import type { Advice } from '../../text/denial.ts';
import type { ClusterView } from '../cluster-view.ts';
import { isOutOfRange } from '../ordinals.ts';
import { formatRepairLink } from './repair-page.ts';
import { findReplaceCommand, type ReplaceContext } from './replace-command.ts';

/** Returns the pods that certainly run no member. */
export function listPodsWithoutMember<Pod extends { readonly name: string }>(
  pods: readonly Pod[],
  view: ClusterView,
): readonly Pod[] {
  return pods.filter(({ name }) => view.candidateMemberIds(name).every((id) => id === null));
}

/**
 * Advises on the one pod whose member was removed, as by a preStop hook. Returns null if there is no such pod, or if
 * `etcd-guard replace` can't repair it. An ordinary restart of some charts looks the same, so waiting comes first,
 * and is the only step while the pod is expected back.
 */
export function findRemovedMemberAdvice(context: ReplaceContext): Advice | null {
  const { situation, view } = context;
  const pod = view && findPodOfRemovedMember(situation, view);
  if (pod === null || situation.pods.some(({ setup }) => setup?.forcesNewCluster)) return null;
  const { name, isLast, isExpectedBack } = pod;
  const wait = `wait for ${name} to join again, because some charts remove a member while its pod restarts`;
  const shrink = `If you are removing ${name} on purpose, finish that instead: ${formatRepairLink('shrink-an-etcd-cluster')}`;
  const replace = `Only if ${name} keeps failing to join, replace it, which deletes its data`;
  const harmless = [wait, ...(isLast ? [shrink] : [])].join('. ');
  const advice = findReplaceCommand(`${harmless}. ${replace}`, name, context);
  return advice !== null && isExpectedBack === true ? [harmless] : advice;
}

/** Returns the only pod without a member, unless scaling explains it. `isLast` is true for the highest ordinal. */
function findPodOfRemovedMember({ guards: [guard], pods }: ReplaceContext['situation'], view: ClusterView) {
  const [pod, another] = listPodsWithoutMember(pods, view);
  if (pod === undefined || another !== undefined) return null;
  const { name, setup, isExpectedBack } = pod;
  const isScaledDown = guard?.statefulSets?.some((set) => isOutOfRange(name, set));
  const siblings = pods.filter((other) => other !== pod && other.setup?.statefulSet === setup?.statefulSet);
  if (isScaledDown || siblings.length === 0) return null;
  const isLast = siblings.every((other) => compareNames(other.name, name) < 0);
  const isScaledUp = isLast && view.voters >= view.expectedVoters;
  return isScaledUp ? null : { name, isLast, isExpectedBack };
}
