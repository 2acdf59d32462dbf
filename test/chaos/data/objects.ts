import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient, KubeObject } from '../../harness/kube-client.ts';

export const POD_PATH = '/api/v1/namespaces/default/pods';
export const STATEFULSET_PATH = '/apis/apps/v1/namespaces/default/statefulsets/etcd';
export const GUARDS_PATH = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';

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
