import { getClaimName, CLAIMS } from '../harness/kubernetes/claims.ts';
import { KubeError, type KubeClient } from '../harness/kubernetes/kube-client.ts';
import type { SeededRandom } from './seeded-random.ts';
import { now, type History } from './history.ts';
import { NAMESPACE, type Pods } from './pods.ts';

/** The ways to delete or evict a pod. */
type PodAction = 'delete' | 'force' | 'dry-run' | 'evict' | 'evict-dry-run' | 'collection';
/** An action on a pod, or the DELETE of its PVC. */
export type Action = PodAction | 'claim';

const ACTION_WEIGHTS: Readonly<Record<PodAction, number>> = {
  delete: 40,
  evict: 30,
  force: 8,
  'dry-run': 8,
  'evict-dry-run': 4,
  collection: 4,
};

export interface ActorContext {
  readonly name: string;
  readonly client: KubeClient;
  readonly pods: Pods;
  readonly history: History;
  readonly random: SeededRandom;
  /** The member that leads, as far as anybody knows. */
  readonly leader: () => string | null;
  /** True while actors must not delete anything. */
  readonly shouldHold: () => boolean;
}

/** Somebody who deletes and evicts pods of etcd, one request after the other. */
export class Actor {
  readonly #context: ActorContext;

  constructor(context: ActorContext) {
    this.#context = context;
  }

  /** Sends random requests until the signal aborts. */
  async act(over: AbortSignal): Promise<void> {
    const { random, pods, leader, shouldHold } = this.#context;
    while (!over.aborted) {
      await pause(random.pickBetween(100, 1_600), over);
      const names = pods.names;
      const deed = random.pickWeighted(ACTION_WEIGHTS);
      const wantsLeader = random.chance(0.25);
      const anyone = random.pickBetween(0, 99);
      const leading = wantsLeader ? names.find((name) => name === leader()) : undefined;
      const pod = leading ?? names[anyone % Math.max(1, names.length)];
      if (pod === undefined || over.aborted || shouldHold()) continue;
      // A request for a terminating pod would not be reviewed.
      if (!pods.isTerminating(pod)) await this.do(deed, pod);
    }
  }

  /** Returns the HTTP status of the response, or 0 if there was none. */
  async do(deed: Action, pod: string): Promise<number> {
    const { name, history } = this.#context;
    const from = now();
    const { code, message } = await this.#try(deed, pod);
    history.add({ kind: 'request', from, actor: name, what: deed, pod, code, message });
    return code;
  }

  async #try(deed: Action, pod: string): Promise<{ code: number; message: string }> {
    try {
      await this.#send(deed, pod);
      return { code: 200, message: '' };
    } catch (error) {
      if (error instanceof KubeError) {
        return { code: error.code, message: error.message.slice(0, 400) };
      }
      return { code: 0, message: String(error) };
    }
  }

  async #send(deed: Action, pod: string): Promise<void> {
    const { client, pods, random } = this.#context;
    const path = pods.getPath(pod);
    const gracePeriodSeconds = random.pickBetween(1, 10);
    switch (deed) {
      case 'delete':
        return client.delete(path, { gracePeriodSeconds });
      case 'claim':
        return client.delete(`${CLAIMS}/${getClaimName(pod)}`);
      case 'force':
        return client.delete(path, { gracePeriodSeconds: 0 });
      case 'dry-run':
        return client.delete(path, { gracePeriodSeconds, dryRun: ['All'] });
      case 'collection':
        await client.requestText('DELETE', `/api/v1/namespaces/${NAMESPACE}/pods?labelSelector=app%3Detcd`, {
          gracePeriodSeconds,
        });
        return;
      case 'evict':
      case 'evict-dry-run':
        await client.requestText('POST', `${path}/eviction`, {
          apiVersion: 'policy/v1',
          kind: 'Eviction',
          metadata: { name: pod, namespace: NAMESPACE },
          deleteOptions: {
            gracePeriodSeconds,
            ...(deed === 'evict-dry-run' && { dryRun: ['All'] }),
          },
        });
    }
  }
}

function pause(ms: number, over: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(done, ms);
    over.addEventListener('abort', done, { once: true });
    function done(): void {
      clearTimeout(timer);
      over.removeEventListener('abort', done);
      resolve();
    }
  });
}
