import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import type { KubeApiserver } from './kube-apiserver.ts';
import { KubeError, type KubeClient, type KubeObject } from './kube-client.ts';

const UNREACHABLE = 'node.kubernetes.io/unreachable';
const STORAGE_POLL_MS = 500;

/** For `startControllerManager`, from Kubernetes 1.29 on. The first needs an index that the second makes. */
export const TAINT_CONTROLLERS = ['taint-eviction-controller', 'daemonset-controller'] as const;
/** Who deletes the pods of a lost node: five tries 10 ms apart, then none until a taint changes. */
export const NODE_CONTROLLER = 'system:serviceaccount:kube-system:node-controller';
/** The stand-in for a storage system, such as Longhorn, that frees the volumes of a lost node. */
export const STORAGE_SYSTEM = 'system:serviceaccount:storage:storage-system';

const taintsSchema = z.array(z.looseObject({ key: z.string() })).default([]);

/** For `startKubeApiserver`: pods stay this long on a lost node, instead of five minutes. */
export function buildTolerationArgs(seconds: number): string[] {
  return [`--default-unreachable-toleration-seconds=${seconds}`];
}

/** The same for one pod, as its `spec.tolerations`. */
export function buildTolerations(seconds: number): unknown[] {
  return [{ key: UNREACHABLE, operator: 'Exists', effect: 'NoExecute', tolerationSeconds: seconds }];
}

export interface LostNode {
  /** Why force deletions of the storage system were refused, in order; each is tried again. */
  readonly refusals: readonly string[];
  /** Makes the Node Ready and takes the taints off. Its pods' status is for its kubelet to report. */
  recover(): Promise<void>;
  /** Ends the storage system, and leaves the Node as it is. */
  stop(): Promise<void>;
}

/**
 * Marks a node as unreachable, and from then on deletes by force what is Terminating on it, as a storage system does.
 * With TAINT_CONTROLLERS running, its pods are deleted when their toleration ends.
 *
 * The caller first kills or freezes what runs there, and stops its kubelet, which would report on and end the pods.
 */
export async function loseNode(api: KubeApiserver, name: string): Promise<LostNode> {
  await markUnreachable(api, name);
  // Its permissions are not under test.
  const storage = await api.createClient({ user: STORAGE_SYSTEM, groups: ['system:masters'] });
  const stopping = new AbortController();
  const refusals: string[] = [];
  const deleting = (async () => {
    while (!stopping.signal.aborted) {
      await forceDeleteTerminating(storage, name, refusals).catch(() => undefined);
      await sleep(STORAGE_POLL_MS);
    }
    storage.close();
  })();
  const stop = (): Promise<void> => {
    stopping.abort();
    return deleting;
  };
  const recover = async (): Promise<void> => {
    await stop();
    await markReachable(api, name);
  };
  return { refusals, recover, stop };
}

/**
 * Does what the node life cycle controller does once heartbeats stop, in its order. That controller can't run here,
 * since stand-in kubelets send none. Of a pod it changes only the condition Ready: the containers still show as
 * running.
 */
export async function markUnreachable({ admin }: KubeApiserver, name: string): Promise<void> {
  const now = new Date().toISOString();
  await setReady(admin, name, {
    status: 'Unknown',
    reason: 'NodeStatusUnknown',
    message: 'Kubelet stopped posting node status.',
  });
  for (const pod of await listPods(admin, name)) {
    const conditions = [{ type: 'Ready', status: 'False', lastTransitionTime: now }];
    await admin.merge(`${getPath(pod)}/status`, { status: { conditions } }).catch(ignoreNotFound);
  }
  await setUnreachableTaints(admin, name, [
    { key: UNREACHABLE, effect: 'NoSchedule', timeAdded: now },
    { key: UNREACHABLE, effect: 'NoExecute', timeAdded: now },
  ]);
}

/** Undoes `markUnreachable` for the Node. */
export async function markReachable({ admin }: KubeApiserver, name: string): Promise<void> {
  await setReady(admin, name, {
    status: 'True',
    reason: 'KubeletReady',
    message: 'kubelet is posting ready status',
  });
  await setUnreachableTaints(admin, name, []);
}

function setReady(admin: KubeClient, name: string, condition: object): Promise<void> {
  const ready = { type: 'Ready', lastTransitionTime: new Date().toISOString(), ...condition };
  return admin.merge(`/api/v1/nodes/${name}/status`, { status: { conditions: [ready] } });
}

/** Also takes off `not-ready`, which the API server gives each new Node and only the life cycle controller removes. */
async function setUnreachableTaints(admin: KubeClient, name: string, taints: readonly object[]): Promise<void> {
  const path = `/api/v1/nodes/${name}`;
  const others = taintsSchema
    .parse((await admin.get(path)).spec?.['taints'])
    .filter(({ key }) => key !== UNREACHABLE && key !== 'node.kubernetes.io/not-ready');
  await admin.patch(path, { spec: { taints: [...others, ...taints] } });
}

async function forceDeleteTerminating(storage: KubeClient, node: string, refusals: string[]): Promise<void> {
  for (const pod of await listPods(storage, node)) {
    const { uid, deletionTimestamp } = pod.metadata;
    if (deletionTimestamp === undefined) continue;
    await storage
      .delete(getPath(pod), { gracePeriodSeconds: 0, preconditions: { uid } })
      .catch(ignoreNotFound)
      .catch((error: unknown) => refusals.push(String(error)));
  }
}

function listPods(client: KubeClient, node: string): Promise<readonly KubeObject[]> {
  return client.list(`/api/v1/pods?fieldSelector=spec.nodeName%3D${node}`);
}

function getPath({ metadata: { namespace, name } }: KubeObject): string {
  return `/api/v1/namespaces/${namespace}/pods/${name}`;
}

function ignoreNotFound(error: unknown): void {
  if (!(error instanceof KubeError && error.code === 404)) throw error;
}
