import type { PodFacts } from '../../decision/situation.ts';
import type { Node } from '../../objects/kinds.ts';
import type { ApiGetter, KubernetesObject, Resource } from '../api/api.ts';
import { isStatefulSet, NODES, statefulSetsIn } from '../api/resources.ts';
import type { LivePod } from './live-pod.ts';
import { getPodRevision } from './stateful-set.ts';

/** The facts that predict how soon a pod will be deleted. A hand-off uses them to choose the next leader. */
type SuccessorFacts = Pick<PodFacts, 'cordoned' | 'outdated' | 'createdAtMs'>;

/** The timeout for each read. It is short because a hand-off works without these facts. */
const READ_TIMEOUT_MS = 1_000;

/** The taints by which autoscalers mark a node that they drain, without cordoning it. */
const DRAIN_TAINTS: ReadonlySet<string> = new Set([
  'karpenter.sh/disrupted',
  // Karpenter before 1.0.
  'karpenter.sh/disruption',
  'ToBeDeletedByClusterAutoscaler',
]);

/**
 * Reads the pods' nodes and StatefulSets, each once, and returns the facts by pod name. Never rejects: a pod whose
 * node or StatefulSet can't be read counts as not cordoned or not outdated.
 */
export async function readSuccessorFacts(
  pods: readonly LivePod[],
  api: ApiGetter,
  timeoutMs: number,
): Promise<ReadonlyMap<string, SuccessorFacts>> {
  const read = <T extends KubernetesObject>(resource: Resource<T>, names: readonly string[]) =>
    Promise.all(
      [...new Set(names)].map((name) =>
        api.get(resource, name, Math.min(READ_TIMEOUT_MS, timeoutMs)).catch(() => null),
      ),
    );
  const nodeNames = pods.flatMap(({ nodeName }) => nodeName ?? []);
  const setNames = pods.flatMap(({ owner }) => (owner && isStatefulSet(owner) ? owner.name : []));
  const [nodes, sets] = await Promise.all([
    read(NODES, nodeNames),
    read(statefulSetsIn(pods[0]?.namespace ?? ''), setNames),
  ]);
  return new Map(
    pods.map(({ name, nodeName, owner, labels, createdAtMs }) => {
      const node = nodes.find((candidate) => candidate?.metadata.name === nodeName);
      const set = sets.find((candidate) => owner !== null && candidate?.metadata.uid === owner.uid);
      const newestRevision = set?.status?.updateRevision;
      const isOutdated = newestRevision !== undefined && getPodRevision({ labels }) !== newestRevision;
      const facts: SuccessorFacts = {
        cordoned: node !== undefined && node !== null && isBeingDrained(node),
        ...(isOutdated && { outdated: true }),
        ...(createdAtMs !== undefined && { createdAtMs }),
      };
      return [name, facts];
    }),
  );
}

/** True if the node is cordoned, or an autoscaler has tainted it for removal. */
function isBeingDrained({ spec = {} }: Node): boolean {
  const { unschedulable = false, taints = [] } = spec;
  return unschedulable || taints.some(({ key }) => DRAIN_TAINTS.has(key));
}
