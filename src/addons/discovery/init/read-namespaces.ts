import type { Json } from '../../../text/json.ts';
import { clustersIn, type FoundCluster } from '../clusters.ts';
import { needsSecrets } from '../connection.ts';
import type { Material } from '../material.ts';
import { mayRunEtcd, narrowed } from '../../../cluster/members/member.ts';
import { readConfigMaps, readSecrets, withSecrets } from '../reads.ts';
import { readable, type KubernetesObject, type ApiReader } from '../../../cluster/api/api.ts';
import { NAMESPACES, podsIn } from '../../../cluster/api/resources.ts';
import { decodeGuard, guardsIn, type EtcdGuard } from '../../../cluster/guards/guard-resource.ts';

const READ_MS = 10_000;
/** All pods of a large cluster. */
const LIST_MS = 60_000;

export interface EtcdNamespace {
  readonly name: string;
  /** null: it can't be read. */
  readonly object: Json | null;
  readonly clusters: readonly FoundCluster[];
  readonly guards: readonly EtcdGuard[];
  readonly material: Material;
}

/** Reads namespaces by name, all of them where none is given. Rejects only if pods can't be listed. */
export async function etcdNamespaces(
  api: ApiReader,
  namespace: string | null,
): Promise<readonly EtcdNamespace[]> {
  const pods = await api.list(podsIn(namespace), { narrowed }, LIST_MS);
  const byNamespace = Map.groupBy(pods, ({ metadata }) => metadata.namespace ?? '');
  const found: EtcdNamespace[] = [];
  for (const [name, all] of [...byNamespace].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    if (!all.some(mayRunEtcd)) continue;
    const one = await etcdNamespace(api, name, all);
    if (one.clusters.length > 0) found.push(one);
  }
  return found;
}

async function etcdNamespace(
  api: ApiReader,
  name: string,
  pods: readonly KubernetesObject[],
): Promise<EtcdNamespace> {
  const configMaps = await readConfigMaps(api, name, pods);
  const clusters = clustersIn(pods, configMaps);
  const wantsSecrets = clusters.some(({ members }) => members.some(needsSecrets));
  const [object, guards, secrets] = await Promise.all([
    readable(api.get(NAMESPACES, name, READ_MS)),
    readable(api.list(guardsIn(name), {}, READ_MS)),
    wantsSecrets ? readSecrets(api, name) : null,
  ]);
  return {
    name,
    object,
    clusters: clustersIn(pods, withSecrets(configMaps, secrets)),
    guards: (guards ?? []).flatMap((one) => decodeGuard(one).guard ?? []),
    material: {
      configMaps,
      secrets,
      nowMs: Date.now(),
    },
  };
}
