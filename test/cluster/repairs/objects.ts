import type { KubernetesObject, V1Pod } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { waitUntil } from '../driver/wait.ts';
import type { RepairedEtcd } from './etcd.ts';

/** Describes what a restore has to leave as it was. */
export async function describeObjects({ cluster, namespace, path, guardsPath }: RepairedEtcd): Promise<object[]> {
  const paths = [`/apis/apps/v1/namespaces/${namespace}/statefulsets`, guardsPath, `${path}/persistentvolumeclaims`];
  const objects = (await Promise.all(paths.map((one) => cluster.list<KubernetesObject>(one)))).flat();
  const pods = await cluster.list<V1Pod>(`${path}/pods`);
  return [
    // A generation counts each change of a spec.
    ...objects.map((one) => ({ ...describe(one), uid: one.metadata?.uid, generation: one.metadata?.generation })),
    // Without the uid, since a pod that has been crashing may be a new one.
    ...pods.map((pod) => ({ ...describe(pod), containers: pod.spec?.containers })),
  ];
}

function describe({ metadata }: KubernetesObject): object {
  return { name: metadata?.name, deletionTimestamp: metadata?.deletionTimestamp, annotations: metadata?.annotations };
}

export async function awaitObjects(etcd: RepairedEtcd, before: readonly object[]): Promise<void> {
  await waitUntil('the objects are as before the restore', async () => {
    assert.deepEqual(await describeObjects(etcd), before);
    return true;
  });
}
