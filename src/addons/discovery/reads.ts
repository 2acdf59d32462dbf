import { readable, type KubernetesApi, type KubernetesObject } from '../../cluster/api/api.ts';
import { stringsOf, type Json } from '../../text/json.ts';
import { configMapsOf, type ConfigMaps } from '../../cluster/members/etcd-settings.ts';
import type { Data, Material } from './material.ts';

const READ_MS = 10_000;
/** Each release of Helm is one, of up to 1 MiB. */
const NOT_OF_HELM = 'type!=helm.sh/release.v1';

/** The ConfigMaps that files and variables of these pods come from, as far as they can be read. */
export async function readConfigMaps(
  api: Pick<KubernetesApi, 'get'>,
  namespace: string,
  pods: readonly Json[],
): Promise<ReadonlyMap<string, Data>> {
  const resource = { prefix: '/api/v1', plural: 'configmaps', namespace };
  const read = new Map<string, Data>();
  for (const name of new Set(pods.flatMap(configMapsOf))) {
    const object = await readable(api.get(resource, name, READ_MS));
    if (object !== null) read.set(name, stringsOf(object['data']));
  }
  return read;
}

/** All Secrets of a namespace; null: there is no right to list them. */
export async function readSecrets(
  api: Pick<KubernetesApi, 'list'>,
  namespace: string,
): Promise<Material['secrets']> {
  const resource = { prefix: '/api/v1', plural: 'secrets', namespace };
  const found = await readable(api.list(resource, { fieldSelector: NOT_OF_HELM }, READ_MS));
  return found && new Map(found.map((one) => [one.metadata.name, decoded(one)]));
}

function decoded(secret: KubernetesObject): Data {
  const data = Object.entries(stringsOf(secret['data']));
  return Object.fromEntries(
    data.map(([key, text]) => [key, Buffer.from(text, 'base64').toString('latin1')]),
  );
}

/** null: there is no right to list them, or it is Kubernetes 1.20, which has them by another name. */
export function readBudgets(api: Pick<KubernetesApi, 'list'>, namespace: string) {
  const resource = { prefix: '/apis/policy/v1', plural: 'poddisruptionbudgets', namespace };
  return readable(api.list(resource, {}, READ_MS));
}

/** A Secret may have the config file that no ConfigMap has. */
export function withSecrets(
  configMaps: ReadonlyMap<string, Data>,
  secrets: Material['secrets'],
): ConfigMaps {
  const beside = [...(secrets ?? [])].map(([name, data]) => [`Secret/${name}`, data] as const);
  return new Map([...configMaps, ...beside]);
}
