import { setTimeout as sleep } from 'node:timers/promises';
import { getClaimName } from '../../harness/kubernetes/claims.ts';
import type { KubeClient } from '../../harness/kubernetes/kube-client.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { PODS } from './pod-names.ts';
import { CLAIMS_PATH, POD_PATH, STATEFULSET_PATH } from './objects.ts';

const ACTIONS = {
  allClaims: 3,
  allClaimsAtOnce: 2,
  claimAndPod: 2,
  pod: 2,
  forcePod: 1,
  evict: 1,
  scale: 1,
};

/** Each request resolves to true if the API server accepted it. The audit log has the details. */
export class Requests {
  readonly #client: KubeClient;

  constructor(client: KubeClient) {
    this.#client = client;
  }

  deleteClaim(pod: string): Promise<boolean> {
    return isFulfilled(this.#client.delete(`${CLAIMS_PATH}/${getClaimName(pod)}`));
  }

  deletePod(pod: string, options: object = {}): Promise<boolean> {
    return isFulfilled(this.#client.delete(`${POD_PATH}/${pod}`, options));
  }

  evict(pod: string, deleteOptions?: object): Promise<boolean> {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod }, deleteOptions };
    return isFulfilled(this.#client.requestText('POST', `${POD_PATH}/${pod}/eviction`, eviction));
  }

  scale(replicas: number): Promise<boolean> {
    return isFulfilled(this.#client.patch(`${STATEFULSET_PATH}/scale`, { spec: { replicas } }));
  }
}

export function isFulfilled(promise: Promise<unknown>): Promise<boolean> {
  return promise.then(
    () => true,
    () => false,
  );
}

/** Deletes claims and pods and scales for some seconds, like a careless user. It begins and ends with all claims. */
export async function act(client: KubeClient, parent: SeededRandom, durationMs = 5_000): Promise<void> {
  const random = parent.fork();
  const requests = new Requests(client);
  const deadline = Date.now() + durationMs;
  await perform('allClaims', requests, random);
  while (Date.now() < deadline) {
    await perform(random.pickWeighted(ACTIONS), requests, random);
    await sleep(random.pickBetween(100, 900));
  }
  await perform('allClaims', requests, random);
}

async function perform(action: keyof typeof ACTIONS, requests: Requests, random: SeededRandom): Promise<unknown> {
  const pod = random.pick(PODS);
  switch (action) {
    case 'allClaims':
      for (const name of random.shuffle(PODS)) await requests.deleteClaim(name);
      return undefined;
    case 'allClaimsAtOnce':
      return Promise.all(PODS.map((name) => requests.deleteClaim(name)));
    case 'claimAndPod':
      await requests.deleteClaim(pod);
      return requests.deletePod(pod);
    case 'pod':
      return requests.deletePod(pod);
    case 'forcePod':
      return requests.deletePod(pod, { gracePeriodSeconds: 0 });
    case 'evict':
      return requests.evict(pod);
    case 'scale':
      // Never scale to 0: without deletion protection, etcd-guard then allows the data to be deleted.
      return requests.scale(random.pickBetween(1, PODS.length));
  }
}
