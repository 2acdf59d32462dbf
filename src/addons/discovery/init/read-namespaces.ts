import type { ApiReader, KubernetesObject } from '../../../cluster/api/api.ts';
import { NAMESPACES, podsIn } from '../../../cluster/api/resources.ts';
import { decodeGuard, guardsIn, type EtcdGuard } from '../../../cluster/guards/guard-resource.ts';
import { mayRunEtcd, narrowed } from '../../../cluster/members/member.ts';
import { clustersIn, membersIn, type FoundCluster } from '../clusters.ts';
import { filesOf, readConfigMaps, readSecrets, type Material } from '../material.ts';
import { needsSecrets } from '../reach.ts';
import type { Reads } from '../reads.ts';

/** Long enough to list all pods of a large Kubernetes cluster. */
const LIST_MS = 60_000;

export interface EtcdNamespace {
  readonly name: string;
  /** Null if the Namespace can't be read. */
  readonly object: KubernetesObject | null;
  readonly clusters: readonly FoundCluster[];
  readonly guards: readonly EtcdGuard[];
  readonly material: Material;
}

/**
 * Reads the namespaces that may run etcd, sorted by name: the given one, or all if null. Missing
 * permissions cause a rejection only for pods.
 */
export async function etcdNamespaces(api: ApiReader, reads: Reads, place: string | null) {
  const all = await api.list(podsIn(place), { narrowed }, LIST_MS);
  const byNamespace = Map.groupBy(all, ({ metadata }) => metadata.namespace ?? '');
  const found: EtcdNamespace[] = [];
  for (const [name, pods] of [...byNamespace].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    if (!pods.some(mayRunEtcd)) continue;
    const configMaps = await readConfigMaps(reads, name, pods);
    const [object, stored, secrets] = await Promise.all([
      reads.get(NAMESPACES, name),
      reads.list(guardsIn(name)),
      membersIn(pods, configMaps).some(needsSecrets) ? readSecrets(reads, name) : null,
    ]);
    const material = { configMaps, secrets };
    const guards = (stored ?? []).flatMap((one) => decodeGuard(one).guard ?? []);
    found.push({ name, object, clusters: clustersIn(pods, filesOf(material)), guards, material });
  }
  return found;
}
