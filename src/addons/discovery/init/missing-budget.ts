import { budgetFor } from '../budget.ts';
import type { FoundCluster } from '../clusters.ts';
import { readable, type KubernetesApi } from '../../../cluster/api/api.ts';
import type { Json } from '../../../text/json.ts';

const READ_MS = 10_000;

/** A PodDisruptionBudget for an etcd that has none; null too where there is no right to read which there are. */
export async function missingBudget(
  api: Pick<KubernetesApi, 'list'>,
  cluster: FoundCluster,
  size: number,
): Promise<Json | null> {
  const namespace = cluster.members[0]?.pod.namespace ?? '';
  const resource = { prefix: '/apis/policy/v1', plural: 'poddisruptionbudgets', namespace };
  const budgets = await readable(api.list(resource, {}, READ_MS));
  return budgets && budgetFor(cluster, size, budgets);
}
