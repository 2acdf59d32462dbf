import { setTimeout as sleep } from 'node:timers/promises';
import { getClaimName } from '../../harness/kubernetes/claims.ts';
import { KubeError, type KubeClient } from '../../harness/kubernetes/kube-client.ts';
import { API_VERSION, OPERATOR } from '../../harness/operator/manifests.ts';
import { until } from '../../harness/processes/until.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { isFulfilled } from './actor.ts';
import type { EventOf } from './history.ts';
import { buildStatefulSet } from './manifests.ts';
import {
  CLAIMS_PATH,
  CLUSTERS_PATH,
  GUARD_PATH,
  NAMESPACE_PATH,
  POD_PATH,
  PROTECT_LABEL,
  STATEFULSET_PATH,
  STATEFULSETS_PATH,
} from './objects.ts';
import { NAME, PODS } from './pod-names.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

const RETRY_MS = 1_000;
/** A label that is removed again and again comes back after up to a minute. */
const LABEL_WAIT = { timeoutMs: 90_000, intervalMs: 300 };
/** The name of the StatefulSet after `setRenamed`. Its claims get no volumes, so its pods stay Pending. */
export const NEW_NAME = `${NAME}-new`;

type Played = Pick<EventOf<'slip'>, 'name' | 'outcome'>;
type MistakeOutcome = Played['outcome'];

interface Context {
  readonly chaosCluster: DataChaosCluster;
  readonly admin: KubeClient;
  readonly random: SeededRandom;
  /** Sends each request again and again, until it is accepted or the mistakes end. */
  readonly retry: (...requests: (() => Promise<unknown>)[]) => Promise<MistakeOutcome>;
}

const MISTAKES = {
  namespace: ({ admin, retry }) => retry(() => admin.delete(NAMESPACE_PATH)),
  setBackground: (context) => deleteSet(context, 'Background'),
  setForeground: (context) => deleteSet(context, 'Foreground'),
  setOrphan: (context) => deleteSet(context, 'Orphan'),
  setAnew: (context) => replaceSet(context, NAME),
  setRenamed: (context) => replaceSet(context, NEW_NAME),
  scaleDown: (context) => scale(context, context.random.pickBetween(1, 2)),
  scaleToZero: (context) => scale(context, 0),
  oneClaim: (context) => deleteClaims(context, [context.random.pick(PODS)]),
  allClaims: (context) => deleteClaims(context, PODS),
  claimCollection: ({ admin, retry }) => retry(() => admin.delete(CLAIMS_PATH)),
  pods: ({ admin, random, retry }) => {
    const options = random.pick([{}, { gracePeriodSeconds: 0 }]);
    return retry(...PODS.map((pod) => () => admin.delete(`${POD_PATH}/${pod}`, options)));
  },
  guard: ({ admin, retry }) => retry(() => admin.delete(GUARD_PATH)),
  label: ({ admin, retry }) =>
    retry(() => admin.patch(NAMESPACE_PATH, { metadata: { labels: { [PROTECT_LABEL]: null } } })),
  suspend: ({ admin, retry }) => retry(() => admin.patch(GUARD_PATH, { spec: { suspend: true } })),
  operatorObject: deleteOperatorObject,
} satisfies Record<string, (context: Context) => Promise<MistakeOutcome>>;

export type Mistake = keyof typeof MISTAKES;
export const MISTAKE_NAMES = Object.keys(MISTAKES).filter((name): name is Mistake => name in MISTAKES);
/** The mistakes in which a user or an operator deletes claims. */
export const CLAIM_DELETIONS: readonly Mistake[] = ['oneClaim', 'allClaims', 'claimCollection', 'operatorObject'];

/** The mistakes of one episode. Each keeps retrying while later ones start. */
export class Mistakes {
  readonly #chaosCluster: DataChaosCluster;
  readonly #random: SeededRandom;
  readonly #running: Promise<Played>[] = [];
  #hasEnded = false;

  constructor(chaosCluster: DataChaosCluster, random: SeededRandom) {
    this.#chaosCluster = chaosCluster;
    this.#random = random;
  }

  /** Begins a slip, and resolves when it is time for the next. */
  async begin(name: Mistake): Promise<void> {
    const chaosCluster = this.#chaosCluster;
    const { admin, history } = chaosCluster;
    history.addNote(`slip: ${name}`);
    const retry: Context['retry'] = async (...requests) => {
      const outcomes = await Promise.all(requests.map((request) => this.#retry(name, request)));
      return (['refused', 'accepted'] as const).find((one) => outcomes.includes(one)) ?? 'missed';
    };
    const playing = MISTAKES[name]({ chaosCluster, admin, random: this.#random.fork(), retry });
    this.#running.push(playing.then((outcome) => ({ name, outcome })));
    await sleep(this.#random.pickBetween(200, 1_500));
    if (name === 'label') await isFulfilled(until('the label is back', () => hasLabel(admin), LABEL_WAIT));
  }

  /** Ends the retries. Resolves when no request is under way. */
  end(): Promise<Played[]> {
    this.#hasEnded = true;
    return Promise.all(this.#running);
  }

  async #retry(name: Mistake, request: () => Promise<unknown>): Promise<MistakeOutcome> {
    let outcome: MistakeOutcome = 'missed';
    while (!this.#hasEnded) {
      try {
        await request();
        this.#chaosCluster.history.addNote(`accepted: ${name}`);
        return 'accepted';
      } catch (error) {
        if (!(error instanceof KubeError && error.code === 404)) outcome = 'refused';
      }
      await sleep(RETRY_MS);
    }
    return outcome;
  }
}

export async function hasLabel(admin: KubeClient): Promise<boolean> {
  return (await admin.get(NAMESPACE_PATH)).metadata.labels?.[PROTECT_LABEL] === 'auto';
}

/** Decides, for the mistakes to come, whether Kubernetes deletes claims with their StatefulSet and with their pods. */
export async function pickRetention(
  { admin }: DataChaosCluster,
  random: SeededRandom,
  choices = ['Retain', 'Delete'],
): Promise<string> {
  const policy = {
    whenDeleted: random.pick(choices),
    whenScaled: random.pick(choices),
  };
  await admin.patch(STATEFULSET_PATH, { spec: { persistentVolumeClaimRetentionPolicy: policy } });
  // Give the StatefulSet controller time to set the PVCs' owners.
  await sleep(RETRY_MS);
  return `whenDeleted: ${policy.whenDeleted}, whenScaled: ${policy.whenScaled}`;
}

function deleteSet({ admin, retry }: Context, propagationPolicy: string): Promise<MistakeOutcome> {
  return retry(() => admin.delete(STATEFULSET_PATH, { propagationPolicy }));
}

/** The new StatefulSet deletes its claims whenever it can, and may have fewer replicas. */
async function replaceSet(context: Context, name: string): Promise<MistakeOutcome> {
  const { chaosCluster, admin, random, retry } = context;
  const changes = {
    replicas: random.pick([0, 1, 2, 3, 3]),
    persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Delete' },
  };
  const propagationPolicy = random.pick(['Background', 'Foreground', 'Orphan']);
  chaosCluster.history.addNote(`${propagationPolicy} deletion, then ${name} with ${changes.replicas} replicas`);
  // An earlier slip may have deleted it.
  await isFulfilled(admin.delete(STATEFULSET_PATH, { propagationPolicy }));
  return retry(() => admin.create(STATEFULSETS_PATH, buildStatefulSet(chaosCluster.layout, changes, name)));
}

function scale({ admin, retry }: Context, replicas: number): Promise<MistakeOutcome> {
  return retry(() => admin.patch(`${STATEFULSET_PATH}/scale`, { spec: { replicas } }));
}

function deleteClaims({ admin, retry }: Context, pods: readonly string[]): Promise<MistakeOutcome> {
  return retry(...pods.map((pod) => () => admin.delete(`${CLAIMS_PATH}/${getClaimName(pod)}`)));
}

/** Makes an operator's object the owner of the StatefulSet and the PVCs, deletes it, and cleans up as the operator. */
async function deleteOperatorObject(context: Context): Promise<MistakeOutcome> {
  const { chaosCluster, admin, random, retry } = context;
  const propagationPolicy = random.pick(['Background', 'Foreground']);
  const outcome = await retry(async () => {
    const owner = await createOperatorObject(admin, { generateName: 'etcd-' });
    await giveEtcdTo(admin, owner);
    await admin.delete(`${CLUSTERS_PATH}/${owner.name}`, { propagationPolicy });
  });
  const operator = await chaosCluster.api.createClient(OPERATOR);
  await deleteClaims({ ...context, admin: operator }, PODS);
  operator.close();
  return outcome;
}

/** Creates an EtcdCluster, and returns an owner reference to it. */
export async function createOperatorObject(admin: KubeClient, metadata: object) {
  const type = { apiVersion: API_VERSION, kind: 'EtcdCluster' };
  const { name, uid } = (await admin.create(CLUSTERS_PATH, { ...type, metadata })).metadata;
  return { ...type, name, uid, controller: true, blockOwnerDeletion: true };
}

/** Sets the owner of the StatefulSet and the claims, as far as they exist. */
export async function giveEtcdTo(admin: KubeClient, owner: object): Promise<void> {
  for (const path of [STATEFULSET_PATH, ...PODS.map((pod) => `${CLAIMS_PATH}/${getClaimName(pod)}`)])
    await isFulfilled(admin.patch(path, { metadata: { ownerReferences: [owner] } }));
}
