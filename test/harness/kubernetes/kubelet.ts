import { setTimeout as delay } from 'node:timers/promises';
import { z } from 'zod';
import type { KubeApiserver } from './kube-apiserver.ts';
import { KubeError, type KubeClient, type KubeObject } from './kube-client.ts';
import type { ProcessExit } from '../processes/managed-process.ts';

/** What runs for a pod. */
export interface RunningPod {
  /** The default is 127.0.0.1. */
  readonly podIP?: string;
  /** Sends SIGTERM, and SIGKILL after `graceMs`. Resolves when the process has ended. */
  stop(graceMs: number): Promise<unknown>;
  /** Resolves when it ends by itself (or was stopped). */
  readonly exit?: Promise<ProcessExit>;
}

export interface KubeletOptions {
  readonly api: KubeApiserver;
  readonly nodeName: string;
  /** Starts the pod's process, and resolves when it is ready. */
  readonly run: (pod: KubeObject) => Promise<RunningPod>;
}

/** A final DELETE that the API server did not accept. */
export interface Refusal {
  readonly namespace: string;
  readonly pod: string;
  readonly code: number;
  readonly message: string;
}

/** Thrown by `run` for a pod whose image can't be pulled. */
export class ImagePullError extends Error {}

/** A container of this name runs on when the pod's process has ended. */
export const MESH_PROXY = 'mesh-proxy';

const FIRST_RETRY_MS = 100;
const LAST_RETRY_MS = 2_000;

const containersSchema = z.array(z.looseObject({ name: z.string(), image: z.string().default('none') }));

/** Registers a node and begins to run the pods that are bound to it. */
export async function startKubelet(options: KubeletOptions): Promise<Kubelet> {
  const client = await options.api.createClient({
    user: `system:node:${options.nodeName}`,
    groups: ['system:nodes'],
  });
  await registerNode(client, options.nodeName);
  return new Kubelet(options, client);
}

/**
 * A stand-in for the kubelet of one node, in this process: for each pod with its
 * `spec.nodeName` it runs a callback, and reports and ends pods the way the kubelet does,
 * under the kubelet's own name, so that the API server's authorization, admission and
 * webhooks see what they would see.
 *
 * What it does not imitate: images, volumes, networks and probes (a pod is ready once the
 * callback has resolved and its readiness gates are True); restarts (what ends stays down, as in a long crash
 * back-off); heartbeats (see `Heartbeats` in lost-node.ts); preStop hooks; a grace period that is shortened on the
 * way; static and mirror pods; node pressure and node shutdown.
 */
export class Kubelet {
  readonly nodeName: string;
  /** Final DELETEs that were refused, in order; each is tried again. */
  readonly refusals: Refusal[] = [];
  readonly #options: KubeletOptions;
  readonly #client: KubeClient;
  readonly #stopped = new AbortController();
  readonly #pods = new Map<string, PodWorker>();
  readonly #watching: Promise<void>;

  constructor(options: KubeletOptions, client: KubeClient) {
    this.nodeName = options.nodeName;
    this.#options = options;
    this.#client = client;
    this.#watching = this.#watch();
  }

  /** Stops the watch and all pods' processes. The Pod objects stay unchanged. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#watching;
    await Promise.all([...this.#pods.values()].map((pod) => pod.abandon()));
    this.#client.close();
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stopped;
    const path = `/api/v1/pods?fieldSelector=spec.nodeName%3D${this.nodeName}`;
    const handlers = {
      synced: (pods: readonly KubeObject[]): void => {
        const there = new Set(pods.map(({ metadata }) => metadata.uid));
        for (const pod of pods) this.#onChanged(pod);
        for (const uid of this.#pods.keys()) if (!there.has(uid)) this.#onDeleted(uid);
      },
      changed: (pod: KubeObject): void => this.#onChanged(pod),
      deleted: (pod: KubeObject): void => this.#onDeleted(pod.metadata.uid),
    };
    while (!signal.aborted) {
      try {
        await this.#client.watch(path, handlers, signal);
      } catch {
        // The API server is unreachable, or the kubelet was stopped.
        await delay(FIRST_RETRY_MS, undefined, { signal }).catch(() => {});
      }
    }
  }

  #onChanged(pod: KubeObject): void {
    const { uid, deletionTimestamp } = pod.metadata;
    if (uid === undefined) return;
    let worker = this.#pods.get(uid);
    if (worker === undefined) {
      worker = new PodWorker(pod, {
        client: this.#client,
        run: this.#options.run,
        refused: (refusal) => this.refusals.push(refusal),
        signal: this.#stopped.signal,
      });
      this.#pods.set(uid, worker);
    }
    worker.changed(pod);
    if (deletionTimestamp !== undefined) worker.terminate(pod);
  }

  /** The pod was force-deleted, so the kubelet stops what still runs. */
  #onDeleted(uid: string | undefined): void {
    if (uid === undefined) return;
    void this.#pods.get(uid)?.abandon();
    this.#pods.delete(uid);
  }
}

interface WorkerContext {
  readonly client: KubeClient;
  readonly run: KubeletOptions['run'];
  readonly refused: (refusal: Refusal) => void;
  readonly signal: AbortSignal;
}

/** The life cycle of one pod: start, report, and after its deletion stop and remove it. */
class PodWorker {
  readonly #pod: KubeObject;
  readonly #path: string;
  readonly #context: WorkerContext;
  readonly #startTime = new Date().toISOString();
  readonly #starting: Promise<RunningPod | undefined>;
  readonly #gone = new AbortController();
  #terminating = false;
  #gatesOpen: boolean;
  #reported: { readonly podIP: string | undefined; readonly state: ContainerState } | undefined;

  constructor(pod: KubeObject, context: WorkerContext) {
    const { namespace, name } = pod.metadata;
    this.#pod = pod;
    this.#path = `/api/v1/namespaces/${namespace}/pods/${name}`;
    this.#context = context;
    this.#gatesOpen = areGatesOpen(pod);
    this.#starting = this.#start();
  }

  /** Reports the pod's readiness again if its readiness gates have changed. */
  changed(pod: KubeObject): void {
    const open = areGatesOpen(pod);
    if (open === this.#gatesOpen) return;
    this.#gatesOpen = open;
    if (this.#reported === undefined || this.#terminating) return;
    void this.#report(this.#reported.podIP, this.#reported.state);
  }

  /** Stops the pod's process within the grace period, and then sends the final DELETE. */
  terminate(pod: KubeObject): void {
    if (this.#terminating) return;
    this.#terminating = true;
    void this.#terminate((pod.metadata.deletionGracePeriodSeconds ?? 30) * 1_000);
  }

  /** Stops the pod's process, and sends no more status updates. */
  async abandon(): Promise<void> {
    this.#terminating = true;
    this.#gone.abort();
    const running = await this.#starting;
    await running?.stop(0);
  }

  async #start(): Promise<RunningPod | undefined> {
    if (this.#pod.metadata.deletionTimestamp !== undefined) return undefined;
    try {
      const running = await this.#context.run(this.#pod);
      await this.#report(running.podIP ?? '127.0.0.1', {
        running: { startedAt: new Date().toISOString() },
      });
      void running.exit?.then((exit) => this.#onExit(running, exit));
      return running;
    } catch (error) {
      const reason = error instanceof ImagePullError ? 'ImagePullBackOff' : 'RunContainerError';
      await this.#report(undefined, { waiting: { reason, message: String(error).slice(0, 1_000) } });
      return undefined;
    }
  }

  async #onExit(running: RunningPod, { code, signal }: ProcessExit): Promise<void> {
    if (this.#terminating) return;
    await this.#report(running.podIP ?? '127.0.0.1', terminated(signal === null ? code : null));
  }

  async #terminate(graceMs: number): Promise<void> {
    const running = await this.#starting;
    await running?.stop(graceMs);
    await this.#report(running?.podIP, terminated(0));
    await this.#delete();
  }

  /** The kubelet's last DELETE; while it is refused the pod stays in Terminating. */
  async #delete(): Promise<void> {
    const { uid, namespace = '', name } = this.#pod.metadata;
    const signal = AbortSignal.any([this.#context.signal, this.#gone.signal]);
    for (let retryMs = FIRST_RETRY_MS; !signal.aborted; retryMs = Math.min(retryMs * 2, LAST_RETRY_MS)) {
      try {
        await this.#context.client.delete(this.#path, {
          gracePeriodSeconds: 0,
          preconditions: { uid },
        });
        return;
      } catch (error) {
        // The pod is gone, or a new pod has its name.
        if (error instanceof KubeError && (error.code === 404 || error.code === 409)) return;
        if (error instanceof KubeError) {
          this.#context.refused({ namespace, pod: name, code: error.code, message: error.message });
        }
      }
      await delay(retryMs, undefined, { signal }).catch(() => {});
    }
  }

  async #report(podIP: string | undefined, state: ContainerState): Promise<void> {
    this.#reported = { podIP, state };
    const ready = 'running' in state;
    const containers = containersSchema.parse(this.#pod.spec?.['containers']);
    const status = {
      phase: podIP === undefined ? 'Pending' : 'Running',
      startTime: this.#startTime,
      hostIP: '127.0.0.1',
      ...(podIP === undefined ? {} : { podIP, podIPs: [{ ip: podIP }] }),
      conditions: [
        condition('Initialized', true),
        condition('PodScheduled', true),
        condition('ContainersReady', ready),
        condition('Ready', ready && this.#gatesOpen),
      ],
      containerStatuses: containers.map(({ name, image }) => ({
        name,
        image,
        imageID: '',
        ready,
        started: ready,
        restartCount: 0,
        state: name === MESH_PROXY && !this.#terminating ? { running: {} } : state,
      })),
    };
    try {
      // Conditions that are not the kubelet's stay as they are.
      await this.#context.client.merge(`${this.#path}/status`, {
        metadata: { uid: this.#pod.metadata.uid },
        status,
      });
    } catch {
      // It was deleted meanwhile; the watch will say so.
    }
  }
}

const gatedSchema = z.object({
  spec: z.looseObject({
    readinessGates: z.array(z.object({ conditionType: z.string() })).default([]),
  }),
  status: z
    .looseObject({
      conditions: z.array(z.looseObject({ type: z.string(), status: z.string() })).default([]),
    })
    .default({ conditions: [] }),
});

function areGatesOpen(pod: KubeObject): boolean {
  const { spec, status } = gatedSchema.parse(pod);
  return spec.readinessGates.every(({ conditionType }) =>
    status.conditions.some(({ type, status: is }) => type === conditionType && is === 'True'),
  );
}

type ContainerState =
  | { readonly running: { readonly startedAt: string } }
  | { readonly waiting: { readonly reason: string; readonly message: string } }
  | { readonly terminated: { readonly exitCode: number; readonly reason: string } };

function condition(type: string, status: boolean): Readonly<Record<string, string>> {
  return {
    type,
    status: status ? 'True' : 'False',
    lastTransitionTime: new Date().toISOString(),
  };
}

/** A null code means that a signal ended the process. It is reported as 137, the exit code for SIGKILL. */
function terminated(code: number | null): ContainerState {
  const exitCode = code ?? 137;
  return { terminated: { exitCode, reason: exitCode === 0 ? 'Completed' : 'Error' } };
}

async function registerNode(client: KubeClient, name: string): Promise<void> {
  try {
    const metadata = { name, labels: { 'kubernetes.io/os': 'linux' } };
    await client.create('/api/v1/nodes', { apiVersion: 'v1', kind: 'Node', metadata });
  } catch (error) {
    // An earlier kubelet may have registered this Node.
    if (!(error instanceof KubeError && error.reason === 'AlreadyExists')) throw error;
  }
  const now = new Date().toISOString();
  await client.patch(`/api/v1/nodes/${name}/status`, {
    status: {
      addresses: [
        { type: 'InternalIP', address: '127.0.0.1' },
        { type: 'Hostname', address: name },
      ],
      capacity: { cpu: '8', memory: '16Gi', pods: '110' },
      conditions: [
        {
          type: 'Ready',
          status: 'True',
          reason: 'KubeletReady',
          message: 'stand-in kubelet',
          lastHeartbeatTime: now,
          lastTransitionTime: now,
        },
      ],
    },
  });
}
