import { matchesLabels } from '../../../cluster/guards/label-selector.ts';
import { labelSelector } from '../../../cluster/guards/schema.ts';
import { quorumOf } from '../../../decision/cluster-view.ts';
import { fieldOf, type Json } from '../../../text/json.ts';
import type { FoundCluster } from '../clusters.ts';
import { ENOUGH_MEMBERS } from '../peers.ts';
import type { Reads } from '../reads.ts';

/** null: there is no right to list them, or it is Kubernetes 1.20, which has them by another name. */
export function readBudgets(reads: Reads, namespace: string) {
  return reads.list({ prefix: '/apis/policy/v1', plural: 'poddisruptionbudgets', namespace });
}

/** What says how many pods there are to be: of these a budget can keep a share, of others a number. */
const SCALED = /^(StatefulSet|ReplicaSet|ReplicationController)\//;

/**
 * The PodDisruptionBudget for an etcd of `size` members that has none: it still holds when no guard answers. null: it
 * has another, or is so small that a budget could only stop every drain. `budgets` are all of its namespace.
 */
export function budgetFor(
  { name, namespace, members, selector }: FoundCluster,
  size: number,
  budgets: readonly Json[],
): Json | null {
  if (selector === null || size < ENOUGH_MEMBERS) return null;
  const own = `etcd-guard-${name}`;
  const others = budgets.filter((one) => fieldOf(one['metadata'], 'name') !== own);
  if (members.some(({ pod }) => others.some((one) => isFor(one, pod.labels)))) return null;
  const isScaled = members.every(({ owner }) => SCALED.test(owner ?? ''));
  // Either is the quorum; the share stays it whatever the number of members becomes.
  const minAvailable = isScaled ? '51%' : quorumOf(size);
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: own, namespace },
    spec: { selector, minAvailable },
  };
}

/** Of two budgets for one pod every eviction fails, so one that can't be read counts. */
function isFor(budget: Json, labels: Readonly<Record<string, string>>): boolean {
  const selector = fieldOf(budget['spec'], 'selector');
  if (selector === undefined || selector === null) return false;
  const { data } = labelSelector.safeParse(selector);
  return data === undefined || matchesLabels(data, labels);
}
