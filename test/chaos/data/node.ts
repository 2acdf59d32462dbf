import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient, KubeObject } from '../../harness/kube-client.ts';
import { nodeOf } from '../../harness/guarded-cluster.ts';
import type { Member, MemberContext } from './member.ts';
import { POD_PATH } from './objects.ts';

const SYNC_MS = 200;
const PROBE_MS = 1_000;
const GRACE_MS = 3_000;

type PodState = 'Ready' | 'Running' | 'CrashLoopBackOff';

/**
 * Stands in for the scheduler and the kubelet of one member's node. Unlike the harness's Kubelet it restarts
 * containers and probes their readiness.
 */
export class MemberNode {
  readonly #member: Member;
  readonly #kubelet: KubeClient;
  readonly #admin: KubeClient;
  readonly #context: MemberContext;
  /** The pod that the member runs for. */
  #uid: string | undefined;
  #state: PodState | undefined;
  #probedAt = 0;

  constructor(
    member: Member,
    clients: { kubelet: KubeClient; admin: KubeClient },
    context: MemberContext,
  ) {
    this.#member = member;
    this.#kubelet = clients.kubelet;
    this.#admin = clients.admin;
    this.#context = context;
  }

  /** Registers the node and keeps its member in line with the pod, until the signal. */
  async run(findPod: () => KubeObject | undefined, signal: AbortSignal): Promise<void> {
    const name = nodeOf(this.#member.name);
    await this.#kubelet.create('/api/v1/nodes', {
      metadata: { name },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    });
    while (!signal.aborted) {
      // A step fails if the pod has changed meanwhile; the next one sees that.
      await this.#sync(findPod()).catch(() => undefined);
      await sleep(SYNC_MS);
    }
    await this.#member.stop(0);
    this.#kubelet.close();
  }

  async #sync(pod: KubeObject | undefined): Promise<void> {
    if (pod?.metadata.uid !== this.#uid) {
      await this.#member.stop(0);
      this.#uid = pod?.metadata.uid;
      this.#state = undefined;
    }
    if (pod === undefined) return;
    if (pod.metadata.deletionTimestamp !== undefined) return this.#terminate();
    if (pod.spec?.['nodeName'] === undefined) return this.#schedule();
    // A start script that can't join exits, and is tried again.
    await this.#member.start().catch(() => undefined);
    await this.#probe();
  }

  async #schedule(): Promise<void> {
    const { name, hold } = this.#member;
    if (hold === 'pending' || this.#context.volumes.find(name)?.state !== 'bound') return;
    await this.#admin.text('POST', `${POD_PATH}/${name}/binding`, {
      apiVersion: 'v1',
      kind: 'Binding',
      metadata: { name, uid: this.#uid },
      target: { kind: 'Node', name: nodeOf(name) },
    });
  }

  async #terminate(): Promise<void> {
    await this.#member.stop(GRACE_MS);
    const options = { gracePeriodSeconds: 0, preconditions: { uid: this.#uid } };
    await this.#kubelet.delete(`${POD_PATH}/${this.#member.name}`, options);
  }

  async #probe(): Promise<void> {
    const { name, running } = this.#member;
    if (running && this.#state === 'Ready' && Date.now() < this.#probedAt + PROBE_MS) return;
    this.#probedAt = Date.now();
    const runningState = (await this.#member.isReady()) ? 'Ready' : 'Running';
    const state = running ? runningState : 'CrashLoopBackOff';
    if (state === this.#state) return;
    const status = buildStatus(state, this.#context.layout.getHost(name));
    await this.#kubelet.merge(`${POD_PATH}/${name}/status`, {
      metadata: { uid: this.#uid },
      status,
    });
    this.#state = state;
    this.#context.history.note(`pod ${name} is ${state}`);
  }
}

function buildStatus(state: PodState, podIP: string): unknown {
  const ready = state === 'Ready';
  const now = new Date().toISOString();
  const container =
    state === 'CrashLoopBackOff' ? { waiting: { reason: state } } : { running: { startedAt: now } };
  return {
    phase: 'Running',
    podIP,
    podIPs: [{ ip: podIP }],
    conditions: ['ContainersReady', 'Ready'].map((type) => ({
      type,
      status: ready ? 'True' : 'False',
      lastTransitionTime: now,
    })),
    containerStatuses: [
      { name: 'etcd', image: 'etcd:test', imageID: '', restartCount: 0, ready, state: container },
    ],
  };
}
