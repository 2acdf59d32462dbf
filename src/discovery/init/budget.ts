import { matchesLabels } from '../../kubernetes/guards/label-selector.ts';
import { labelSelector } from '../../kubernetes/guards/schema.ts';
import { MIN_FAULT_TOLERANT_SIZE, getQuorumSize } from '../../decision/cluster-view.ts';
import type { Json } from '../../text/json.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import type { OptionalReader } from '../optional-reader.ts';
import { disruptionBudgetsIn } from '../../kubernetes/api/resources.ts';
import type { PodDisruptionBudget } from '../../objects/kinds.ts';

/** Lists a namespace's PodDisruptionBudgets. Returns null if that is forbidden. */
export function readDisruptionBudgets(reader: OptionalReader, namespace: string) {
  return reader.list(disruptionBudgetsIn(namespace));
}

/**
 * Matches owners that have a replica count. A PodDisruptionBudget can use a percentage only for
 * the pods of such owners.
 */
const SCALABLE_OWNER = /^(StatefulSet|ReplicaSet|ReplicationController)\//;

/**
 * Builds a PodDisruptionBudget for a cluster of `size` members, which protects the quorum while
 * etcd-guard is down. Returns null if another of the namespace's `budgets` covers the pods, or if the
 * cluster is so small that a budget would block every drain.
 */
export function buildBudget(
  { name, namespace, members, selector }: DiscoveredCluster,
  size: number,
  budgets: readonly PodDisruptionBudget[],
): Json | null {
  if (selector === null || size < MIN_FAULT_TOLERANT_SIZE) return null;
  const budgetName = `etcd-guard-${name}`;
  const others = budgets.filter((budget) => budget.metadata?.name !== budgetName);
  if (members.some(({ pod }) => others.some((budget) => selectsLabels(budget, pod.labels)))) return null;
  const isScalable = members.every(({ owner }) => SCALABLE_OWNER.test(owner ?? ''));
  // Kubernetes rounds 51% up, which gives the quorum. Unlike a number, it stays correct when the cluster is resized.
  const minAvailable = isScalable ? '51%' : getQuorumSize(size);
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: budgetName, namespace },
    spec: { selector, minAvailable },
  };
}

/**
 * True if the budget selects these labels. An invalid selector counts as a match, so that no second budget is added:
 * the API server refuses to evict a pod that two budgets select.
 */
function selectsLabels(budget: PodDisruptionBudget, labels: Readonly<Record<string, string>>): boolean {
  const selector = budget.spec?.selector;
  if (selector === undefined) return false;
  const { data } = labelSelector.safeParse(selector);
  return data === undefined || matchesLabels(data, labels);
}
