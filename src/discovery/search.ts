import type { UnguardedCluster } from '../cli/status/report.ts';
import { formatNames } from '../decision/messages/format.ts';
import { formatGuardCommand } from '../decision/messages/guard-command.ts';
import { ApiError, type ApiReader, type Stored } from '../kubernetes/api/api.ts';
import { isStatefulSet, NAMESPACES, podsIn, servicesIn, statefulSetsIn } from '../kubernetes/api/resources.ts';
import { guardsIn, parseSelector } from '../kubernetes/guards/guard-resource.ts';
import { matchesLabels } from '../kubernetes/guards/label-selector.ts';
import { getLabels, mayRunEtcd, stripUnlessEtcd, type Member } from '../kubernetes/members/member.ts';
import type { Pod } from '../objects/pod.ts';
import { compareNames } from '../text/compare-names.ts';
import { isOptedOut } from './auto/exclusions.ts';
import { findClusters, findMembers, type DiscoveredCluster } from './clusters.ts';
import { readConfigMaps } from './namespace-data.ts';
import { getOperatorServiceName } from './operators.ts';
import { OptionalReader } from './optional-reader.ts';
import { MAX_MEMBERS_PER_NAMESPACE, SEARCH_TIMEOUT_MS, withSearchLimits } from './search-limits.ts';

/**
 * Searches the pods as `init` does, and returns the running etcd clusters that have no EtcdGuard and have not opted
 * out. A null scope means all namespaces. Rejects with an ApiError, also if the search exceeds its limits.
 */
export async function searchUnguardedClusters(
  unlimitedApi: ApiReader,
  scope: string | null,
): Promise<readonly UnguardedCluster[]> {
  const api = withSearchLimits(unlimitedApi);
  const reader = new OptionalReader(api);
  const byNamespace = Map.groupBy(await listUnguardedPods(api, scope), ({ metadata }) => metadata.namespace ?? '');
  const clusters: UnguardedCluster[] = [];
  for (const [namespace, pods] of [...byNamespace].toSorted(([a], [b]) => compareNames(a, b))) {
    for (const cluster of await readClusters(reader, namespace, pods)) {
      if (await needsProtection(cluster, reader)) clusters.push(toUnguardedCluster(cluster));
    }
  }
  return clusters;
}

/** Lists the pods that may run etcd, and that no guard selects. All others are dropped as they arrive. */
async function listUnguardedPods(api: ApiReader, scope: string | null): Promise<readonly Stored<Pod>[]> {
  const guards = await api.list(
    guardsIn(scope),
    {
      transform: ({ metadata: { namespace = '', name, uid, resourceVersion }, spec }) => ({
        metadata: { namespace, name, uid, resourceVersion },
        spec,
      }),
    },
    SEARCH_TIMEOUT_MS,
  );
  const selectors = Map.groupBy(
    guards.map((guard) => ({ namespace: guard.metadata.namespace, selector: parseSelector(guard) })),
    ({ namespace }) => namespace,
  );
  const isSelected = (pod: Stored<Pod>) =>
    selectors.get(pod.metadata.namespace)?.some(({ selector }) => selector && matchesLabels(selector, getLabels(pod)));
  const filter = (pod: Stored<Pod>) => !isSelected(pod) && mayRunEtcd(pod);
  return api.list(podsIn(scope), { filter, transform: stripUnlessEtcd }, SEARCH_TIMEOUT_MS);
}

async function readClusters(reader: OptionalReader, namespace: string, pods: readonly Pod[]) {
  const configMaps = await readConfigMaps(reader, namespace, pods);
  if (findMembers(pods, configMaps).length <= MAX_MEMBERS_PER_NAMESPACE) return findClusters(pods, configMaps);
  throw new ApiError('too-large', `namespace ${namespace} has more than ${MAX_MEMBERS_PER_NAMESPACE} such members`);
}

async function needsProtection({ namespace, members }: DiscoveredCluster, reader: OptionalReader): Promise<boolean> {
  // Mirror pods need no protection: deleting one does not stop the static pod.
  const running = members.filter(({ pod }) => pod.phase === 'Running' && !pod.terminating && !pod.mirror);
  if (running.every(({ object }) => isOptedOut(object))) return false;
  const statefulSet = getStatefulSetName(members[0]);
  const service = getOperatorServiceName(members[0].object);
  const parents = await Promise.all([
    reader.get(NAMESPACES, namespace),
    statefulSet === null ? null : reader.get(statefulSetsIn(namespace), statefulSet),
    service === null ? null : reader.get(servicesIn(namespace), service),
  ]);
  return !parents.some((parent) => parent !== null && isOptedOut(parent));
}

function getStatefulSetName({ pod: { owner } }: Member): string | null {
  return owner !== null && isStatefulSet(owner) ? owner.name : null;
}

function toUnguardedCluster({ namespace, members }: DiscoveredCluster): UnguardedCluster {
  const pods = members.map(({ pod }) => pod.name);
  const statefulSet = getStatefulSetName(members[0]);
  const name = statefulSet ?? members[0].pod.name;
  // The command applies nothing, because `init` would take a cluster that is only starting away from auto-protect.
  const command = formatGuardCommand(`init ${name} -n ${namespace}`);
  const message = `This etcd is not protected: no EtcdGuard selects ${formatNames(pods)}. Unless it is still starting and auto-protect is on, review and apply the manifests that this command prints: ${command}`;
  return {
    entry: { namespace, name, kind: statefulSet === null ? 'Pod' : 'StatefulSet', reason: 'NoEtcdGuard', message },
    objects: members.flatMap(listObjects),
  };
}

function listObjects({ pod, owner, object }: Member): readonly string[] {
  const service = getOperatorServiceName(object);
  return [`Pod/${pod.name}`, owner, service && `Service/${service}`].filter((name) => name !== null);
}
