import type { ApiReader, KubernetesObject } from '../../kubernetes/api/api.ts';
import { NAMESPACES, podsIn, servicesIn } from '../../kubernetes/api/resources.ts';
import { parseGuard, guardsIn, type EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import { mayRunEtcd, stripUnlessEtcd } from '../../kubernetes/members/member.ts';
import { findClusters, findMembers, type DiscoveredCluster } from '../clusters.ts';
import { getConfigSources, readConfigMaps, readSecrets, type NamespaceData } from '../namespace-data.ts';
import { needsSecrets } from '../connection.ts';
import { getOperatorServiceName } from '../operators.ts';
import type { Pod } from '../../objects/pod.ts';
import type { OptionalReader } from '../optional-reader.ts';

/** Long enough to list all pods of a large Kubernetes cluster. */
const LIST_TIMEOUT_MS = 60_000;

/** A valid EtcdGuard, with the object as it is stored. */
export interface ExistingGuard extends EtcdGuard {
  readonly object: KubernetesObject;
}

/** What `etcd-guard init` has read about a namespace that may run etcd. */
export interface EtcdNamespace {
  readonly name: string;
  /** The Namespace object; null if it can't be read. */
  readonly object: KubernetesObject | null;
  readonly clusters: readonly DiscoveredCluster[];
  readonly guards: readonly ExistingGuard[];
  readonly namespaceData: NamespaceData;
}

/**
 * Reads the namespaces that may run etcd, sorted by name. `scope` limits the search to one namespace; null means all
 * namespaces. Rejects if listing pods is forbidden; other forbidden reads are skipped.
 */
export async function readEtcdNamespaces(api: ApiReader, reader: OptionalReader, scope: string | null) {
  const allPods = await api.list(podsIn(scope), { transform: stripUnlessEtcd }, LIST_TIMEOUT_MS);
  const byNamespace = Map.groupBy(allPods, ({ metadata }) => metadata.namespace ?? '');
  const namespaces: EtcdNamespace[] = [];
  for (const [name, pods] of [...byNamespace].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    if (!pods.some(mayRunEtcd)) continue;
    const configMaps = await readConfigMaps(reader, name, pods);
    const [object, guardObjects, services, secrets] = await Promise.all([
      reader.get(NAMESPACES, name),
      reader.list(guardsIn(name)),
      readServices(reader, name, pods),
      findMembers(pods, configMaps).some(needsSecrets) ? readSecrets(reader, name) : null,
    ]);
    const namespaceData = { configMaps, secrets };
    const guards = (guardObjects ?? []).flatMap((stored) => {
      const { guard } = parseGuard(stored);
      return guard === undefined ? [] : [{ ...guard, object: stored }];
    });
    namespaces.push({
      name,
      object,
      clusters: findClusters(pods, getConfigSources(namespaceData), services),
      guards,
      namespaceData,
    });
  }
  return namespaces;
}

/** Reads the Services that operator-created pods name in `spec.subdomain`. Skips Services that can't be read. */
async function readServices(reader: OptionalReader, namespace: string, pods: readonly Pod[]) {
  const names = new Set(pods.flatMap((pod) => getOperatorServiceName(pod) ?? []));
  const services = await Promise.all([...names].map((name) => reader.get(servicesIn(namespace), name)));
  return services.filter((service) => service !== null);
}
