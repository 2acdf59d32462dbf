import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import type { KubeApiserver } from './kube-apiserver.ts';
import { KubeError, type KubeClient, type KubeObject } from './kube-client.ts';
import { until } from '../processes/until.ts';

const NODES = '/api/v1/nodes';
const HEARTBEAT_MS = 1_000;
const STORAGE_POLL_MS = 500;
const WAIT = { timeoutMs: 90_000, intervalMs: 250 };

/** For `startControllerManager`. All Nodes then need `Heartbeats`. */
export const NODE_CONTROLLERS = ['node-lifecycle-controller', 'taint-eviction-controller'] as const;
/** A silent node is noticed after 8 s instead of 50 s, and tainted at once, however many others are lost. */
export const NODE_CONTROLLER_ARGS = [
  '--node-monitor-period=500ms',
  '--node-monitor-grace-period=8s',
  '--node-eviction-rate=100',
  '--unhealthy-zone-threshold=1',
] as const;
/** The user that deletes the pods of a lost node. It tries five times, 10 ms apart, then waits for a taint change. */
export const NODE_CONTROLLER = 'system:serviceaccount:kube-system:node-controller';
/** The stand-in for a storage system, such as Longhorn, that frees the volumes of a lost node. */
export const STORAGE_SYSTEM = 'system:serviceaccount:storage:storage-system';

/** How a node is lost. If its kubelet reports NotReady first, as for a hung runtime, its pods stay Ready. */
export const NODE_LOSSES = ['at once', 'after NotReady'] as const;
export type NodeLoss = (typeof NODE_LOSSES)[number];

const taintsSchema = z.array(z.object({ effect: z.string() })).default([]);
const conditionsSchema = z.array(z.object({ type: z.string(), status: z.string() })).default([]);

/** For `startKubeApiserver`: pods stay this long on a lost node, instead of five minutes. */
export function buildTolerationArgs(seconds: number): string[] {
  return ['not-ready', 'unreachable'].map((taint) => `--default-${taint}-toleration-seconds=${seconds}`);
}

/** Returns the status of the Ready condition of a pod or a Node. */
export function getReadiness({ status }: KubeObject): string | undefined {
  return conditionsSchema.parse(status?.['conditions']).find(({ type }) => type === 'Ready')?.status;
}

export interface LostNode {
  /** Why force deletions of the storage system were refused, in order; each is tried again. */
  readonly refusals: readonly string[];
  /** Resumes the heartbeats, and waits until the taint is removed. Does not update the pods' status. */
  recover(): Promise<void>;
  /** Ends the storage system, and leaves the Node as it is. */
  stop(): Promise<void>;
}

/** Sends the heartbeats of all stand-in kubelets. What happens when they stop is up to the real NODE_CONTROLLERS. */
export class Heartbeats {
  readonly #api: KubeApiserver;
  readonly #silenced = new Set<string>();
  readonly #stop: () => Promise<void>;
  #round: Promise<void> | undefined;

  constructor(api: KubeApiserver) {
    this.#api = api;
    this.#stop = repeat(() => (this.#round = this.#send()), HEARTBEAT_MS);
  }

  /**
   * Ends a node's heartbeats, and waits until it is tainted. The caller first kills or freezes what runs there, and
   * stops its kubelet, which would report on and end the pods.
   */
  async silence(name: string, loss: NodeLoss): Promise<void> {
    this.#silenced.add(name);
    await this.#round?.catch(() => undefined);
    if (loss === 'after NotReady') await this.#report(name, 'False');
    await until(`${name} is tainted`, () => this.#isTainted(name), WAIT);
  }

  /** Like `silence`, and from then on deletes by force what is Terminating on the node, as a storage system does. */
  async loseNode(name: string, loss: NodeLoss): Promise<LostNode> {
    // Its permissions are not under test.
    const storage = await this.#api.createClient({ user: STORAGE_SYSTEM, groups: ['system:masters'] });
    await this.silence(name, loss);
    const refusals: string[] = [];
    const stopDeleting = repeat(() => forceDeleteTerminating(storage, name, refusals), STORAGE_POLL_MS);
    const stop = (): Promise<void> => stopDeleting().then(() => storage.close());
    const recover = async (): Promise<void> => {
      await stop();
      this.#silenced.delete(name);
      await until(`${name} is back`, async () => !(await this.#isTainted(name)), WAIT);
    };
    return { refusals, recover, stop };
  }

  stop(): Promise<void> {
    return this.#stop();
  }

  async #send(): Promise<void> {
    const names = (await this.#api.admin.list(NODES)).map(({ metadata }) => metadata.name);
    const alive = names.filter((name) => !this.#silenced.has(name));
    await Promise.allSettled(alive.map((name) => this.#report(name, 'True')));
  }

  #report(name: string, status: 'True' | 'False'): Promise<void> {
    const reason = status === 'True' ? 'KubeletReady' : 'KubeletNotReady';
    const conditions = [{ type: 'Ready', status, reason, lastHeartbeatTime: new Date().toISOString() }];
    return this.#api.admin.merge(`${NODES}/${name}/status`, { status: { conditions } });
  }

  async #isTainted(name: string): Promise<boolean> {
    const { spec } = await this.#api.admin.get(`${NODES}/${name}`);
    return taintsSchema.parse(spec?.['taints']).some(({ effect }) => effect === 'NoExecute');
  }
}

/** Repeats a step, even if it fails. Returns a function that stops the loop. */
function repeat(step: () => Promise<void>, intervalMs: number): () => Promise<void> {
  const stopping = new AbortController();
  const running = (async () => {
    while (!stopping.signal.aborted) await Promise.allSettled([step(), sleep(intervalMs)]);
  })();
  return () => {
    stopping.abort();
    return running;
  };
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
