import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeObject } from '../../harness/kubernetes/kube-client.ts';
import { getReadiness } from '../../harness/kubernetes/lost-node.ts';
import type { Member, MemberContext } from './member.ts';
import type { Nodes } from './nodes.ts';
import { POD_PATH } from './objects.ts';

const SYNC_MS = 200;
const PROBE_MS = 1_000;
const GRACE_MS = 3_000;

type PodState = 'Ready' | 'Running' | 'CrashLoopBackOff';

/**
 * Stands in for the kubelet of whichever node has one member's pod. Unlike the harness's Kubelet it restarts
 * containers and probes their readiness.
 */
export class PodWorker {
  readonly #member: Member;
  readonly #nodes: Nodes;
  readonly #context: MemberContext;
  #state: PodState | undefined;
  #probedAt = 0;

  constructor(member: Member, nodes: Nodes, context: MemberContext) {
    this.#member = member;
    this.#nodes = nodes;
    this.#context = context;
  }

  /** Starts and stops the member to match its pod, until the signal aborts. */
  async run(findPod: () => KubeObject | undefined, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // A step fails if the pod has changed meanwhile; the next one sees that.
      await this.#sync(findPod()).catch(() => undefined);
      await sleep(SYNC_MS);
    }
    await this.#member.stop(0);
  }

  async #sync(pod: KubeObject | undefined): Promise<void> {
    if (pod?.metadata.uid !== this.#member.podUid) {
      // Stop the member even on a lost node: a storage system fences the node before it frees the volume.
      await this.#member.stop(0);
      this.#member.podUid = pod?.metadata.uid;
      this.#state = undefined;
    }
    if (pod === undefined) return;
    const node = pod.spec?.['nodeName'];
    if (typeof node !== 'string') return this.#schedule();
    if (this.#nodes.lost.has(node)) {
      this.#state = undefined;
      return;
    }
    if (pod.metadata.deletionTimestamp !== undefined) return this.#terminate(node);
    // A start script that can't join exits, and is tried again.
    await this.#member.start().catch(() => undefined);
    await this.#probe(pod, node);
  }

  async #schedule(): Promise<void> {
    const { name, hold } = this.#member;
    if (hold === 'pending' || this.#context.volumes.find(name)?.state !== 'bound') return;
    await this.#nodes.bind(name, this.#member.podUid);
  }

  async #terminate(node: string): Promise<void> {
    await this.#member.stop(GRACE_MS);
    const options = { gracePeriodSeconds: 0, preconditions: { uid: this.#member.podUid } };
    await this.#nodes.getKubelet(node).delete(`${POD_PATH}/${this.#member.name}`, options);
  }

  async #probe(pod: KubeObject, node: string): Promise<void> {
    const { name, running } = this.#member;
    if (running && this.#state === 'Ready' && Date.now() < this.#probedAt + PROBE_MS) return;
    this.#probedAt = Date.now();
    const runningState = (await this.#member.isReady()) ? 'Ready' : 'Running';
    const state = running ? runningState : 'CrashLoopBackOff';
    // A kubelet corrects what the lifecycle controller wrote while its heartbeats were late.
    const isReported = state === this.#state && (state === 'Ready') === (getReadiness(pod) === 'True');
    if (isReported || this.#nodes.lost.has(node)) return;
    const status = buildStatus(state, this.#context.layout.getHost(name));
    await this.#nodes.getKubelet(node).merge(`${POD_PATH}/${name}/status`, {
      metadata: { uid: this.#member.podUid },
      status,
    });
    this.#state = state;
    this.#context.history.addNote(`pod ${name} is ${state}`);
  }
}

function buildStatus(state: PodState, podIP: string): unknown {
  const ready = state === 'Ready';
  const now = new Date().toISOString();
  const container = state === 'CrashLoopBackOff' ? { waiting: { reason: state } } : { running: { startedAt: now } };
  return {
    phase: 'Running',
    podIP,
    podIPs: [{ ip: podIP }],
    conditions: ['ContainersReady', 'Ready'].map((type) => ({
      type,
      status: ready ? 'True' : 'False',
      lastTransitionTime: now,
    })),
    containerStatuses: [{ name: 'etcd', image: 'etcd:test', imageID: '', restartCount: 0, ready, state: container }],
  };
}
