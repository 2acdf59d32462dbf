import type { Advice } from '../../text/denial.ts';
import { quoteForShell } from '../../text/shell.ts';
import { getQuorumSize } from '../cluster-view.ts';
import { isNamedAfter } from '../ordinals.ts';
import type { Evidence, PodFacts, StatefulSetState } from '../situation.ts';
import { formatRepairLink } from './repair-page.ts';

type Pods = readonly Pick<PodFacts, 'name'>[];

/** Returns a sentence, without a full stop, if the StatefulSets have created too few pods for a quorum. */
export function describeMissingPods(sets: readonly StatefulSetState[], pods: Pods): string | null {
  const set = findIncompleteSet(sets, pods);
  return set === undefined ? null : describeIncompleteSet(set, pods);
}

/** Like `describeMissingPods`, as the next step of a denial. */
export function findMissingPodsAdvice({ guards: [guard], pods, answers }: Evidence): Advice | undefined {
  if (guard === undefined || isLeaderNamed(answers)) return undefined;
  const set = findIncompleteSet(guard.statefulSets ?? [], pods);
  if (set === undefined) return undefined;
  const command = `kubectl describe statefulset ${quoteForShell(set.name)} -n ${quoteForShell(guard.namespace)}`;
  return [`${describeIncompleteSet(set, pods)}, and the Events of the StatefulSet`, command];
}

/** If so, etcd works without the missing pods: it is being scaled up, or its other members run elsewhere. */
export function isLeaderNamed(answers: Evidence['answers']): boolean {
  return [...(answers?.values() ?? [])].some((answer) => answer.kind === 'status' && answer.leader !== null);
}

function findIncompleteSet(sets: readonly StatefulSetState[], pods: Pods): StatefulSetState | undefined {
  const replicas = sets.reduce((sum, set) => sum + set.replicas, 0);
  if (pods.length >= getQuorumSize(replicas)) return undefined;
  // With the Recreate strategy, the new pods wait for the old ones to be deleted.
  return sets.find((set) => set.isRecreating !== true && countPods(set, pods) < set.replicas);
}

function describeIncompleteSet(set: StatefulSetState, pods: Pods): string {
  const causes = set.isOrderedReady
    ? 'Possible causes are a quota, and podManagementPolicy: OrderedReady with a readiness probe that needs a quorum'
    : 'A quota is one possible cause';
  return `pods are missing: StatefulSet ${set.name} has only ${countPods(set, pods)} of its ${set.replicas} pods. ${causes}. See ${formatRepairLink('pods-are-missing')}`;
}

function countPods(set: StatefulSetState, pods: Pods): number {
  return pods.filter(({ name }) => isNamedAfter(name, set.name)).length;
}
