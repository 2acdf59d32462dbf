import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient, KubeObject } from '../../harness/kubernetes/kube-client.ts';
import { API_VERSION } from '../../harness/operator/manifests.ts';
import { NAME } from './pod-names.ts';

/** Not `default`, which Kubernetes lets nobody delete. */
export const NAMESPACE = 'tenant';
export const NAMESPACE_PATH = `/api/v1/namespaces/${NAMESPACE}`;
export const POD_PATH = `${NAMESPACE_PATH}/pods`;
export const CLAIMS_PATH = `${NAMESPACE_PATH}/persistentvolumeclaims`;
export const STATEFULSETS_PATH = `/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets`;
export const STATEFULSET_PATH = `${STATEFULSETS_PATH}/${NAME}`;
export const GUARDS_PATH = `/apis/etcd-guard.io/v1alpha1/namespaces/${NAMESPACE}/etcdguards`;
export const GUARD_PATH = `${GUARDS_PATH}/${NAME}`;
/** The collection of the operator's objects. */
export const CLUSTERS_PATH = `/apis/${API_VERSION}/namespaces/${NAMESPACE}/etcdclusters`;
export const PROTECT_LABEL = 'etcd-guard.io/protect';

/** Calls `onChange` with all objects of a collection whenever one changes, until the signal. */
export async function watchObjects(
  client: KubeClient,
  path: string,
  onChange: (objects: readonly KubeObject[]) => void,
  signal: AbortSignal,
): Promise<void> {
  let objects: readonly KubeObject[] = [];
  const synced = (current: readonly KubeObject[]): void => {
    objects = current;
    onChange(objects);
  };
  const listOthers = (object: KubeObject): KubeObject[] =>
    objects.filter(({ metadata }) => metadata.uid !== object.metadata.uid);
  const handlers = {
    synced,
    changed: (object: KubeObject) => synced([...listOthers(object), object]),
    deleted: (object: KubeObject) => synced(listOthers(object)),
  };
  while (!signal.aborted) await client.watch(path, handlers, signal).catch(() => sleep(100));
}
