import type { PodSnapshot } from '../../pods/pod.ts';
import type { Mount } from '../../pods/volumes.ts';
import type { PersistentVolumeClaim } from '../../objects/kinds.ts';
import { nonEmpty } from '../../text/json.ts';
import { getDataRetention, getEtcdContainers, listDataMounts } from './data-retention.ts';
import { readOwnerLifecycle } from './stateful-set-lifecycle.ts';
import {
  ApiError,
  orApiError,
  type KubernetesObject,
  type Resource,
  type Stored,
  type ApiReader,
  type ApiGetter,
} from '../api/api.ts';
import { claimsIn, isStatefulSet } from '../api/resources.ts';
import { POD_NAME_LABEL } from '../../pods/labels.ts';
import { formatSelector, type LabelSelector } from '../guards/label-selector.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';

/** Null if the claim is expected to outlive the pod. Otherwise, the fields to override in the pod's volume. */
type ClaimState =
  | (Pick<Mount['volume'], 'outlivesPod' | 'description'> & {
      /** True if the claim's deletion has not begun, and a review can still deny it. */
      readonly mayBeKept?: boolean;
      /** The claim, if it is at risk only because its owner is deleted. */
      readonly orphan?: KubernetesObject | null;
    })
  | null;

/** The causes for which a claim does not outlive its pod. In messages `clause` follows the claim's name. */
const CLAIM_LOSSES = {
  Gone: { clause: 'which is gone', mayBeKept: false },
  Terminating: { clause: 'which is being deleted', mayBeKept: false },
  VolumeLost: { clause: 'whose volume is lost', mayBeKept: true },
  OwnedByPod: { clause: 'which goes with the pod', mayBeKept: true },
  OwnerDeleted: { clause: 'whose owner is deleted', mayBeKept: true },
} as const;

/** The states of a pod's claims, by claim name. */
export type ClaimStates = ReadonlyMap<string, ClaimState>;

/** Returns the names of the claims that may hold the pod's etcd data. Most pods have one. */
export function getClaimNames(pod: PodSnapshot, memberPort: number): readonly string[] {
  const mounts = listDataMounts(pod, memberPort);
  return [...new Set(mounts.flatMap((mount) => getClaimName(mount) ?? []))];
}

/** Returns the claims with the pod's data, if its spec shows both that it runs etcd and where the data is. */
export function listCertainClaims(pod: PodSnapshot, memberPort: number): readonly string[] {
  // TiKV's PD has etcd's ports and its --initial-cluster, but not --listen-client-urls.
  const runsEtcd = getEtcdContainers(pod, memberPort).every(
    ({ etcd, startsEtcdByImage }) => etcd.listenClientUrls !== null || startsEtcdByImage,
  );
  return runsEtcd && getDataRetention(pod, memberPort).kind === 'retained' ? getClaimNames(pod, memberPort) : [];
}

function getClaimName({ volume }: Mount): string | null {
  return nonEmpty(volume.definition.persistentVolumeClaim?.claimName);
}

/**
 * Reads and caches the PersistentVolumeClaims of one etcd cluster, and related objects such as the StatefulSets that
 * own them. Most claims are prefetched while the pods are being read.
 */
export class ClaimCache {
  readonly #api: ApiReader;
  readonly #claimsResource: Resource;
  readonly #labelSelector: string;
  readonly #cache = new Map<string, Promise<KubernetesObject | null>>();
  #hasListed = false;

  /** `podSelector` selects the cluster's pods. A StatefulSet puts the labels of its selector on its claims, too. */
  constructor(api: ApiReader, namespace: string, podSelector: LabelSelector) {
    this.#api = api;
    // Only the pods get the label with their name.
    const matchExpressions = podSelector.matchExpressions?.filter(({ key }) => key !== POD_NAME_LABEL);
    this.#labelSelector = formatSelector({ ...podSelector, matchExpressions });
    this.#claimsResource = claimsIn(namespace);
  }

  async get<T extends KubernetesObject>(resource: Resource<T>, name: string, timeoutMs: number): Promise<T | null> {
    const key = `${resource.plural}/${name}`;
    const pending = this.#cache.get(key) ?? this.#api.get(resource, name, timeoutMs);
    this.#cache.set(key, pending);
    const object = await pending;
    return object && resource.parse(object);
  }

  /** Prefetches claims with one LIST if more than one of them is not cached yet. Never rejects. */
  async prefetch(names: readonly string[], timeoutMs: number): Promise<void> {
    const missing = names.filter((name) => !this.#cache.has(`${this.#claimsResource.plural}/${name}`));
    if (missing.length > 1) await this.#prefetchLabelled(timeoutMs);
  }

  /**
   * Prefetches the claims of the named pods, guessing their names from the claims of `target` by the StatefulSet
   * convention (`data-etcd-0`, `data-etcd-1`). If `pods` is null, lists the claims by label instead. Never rejects.
   */
  async prefetchSiblings(
    target: PodSnapshot,
    memberPort: number,
    pods: Iterable<string> | null,
    timeoutMs: number,
  ): Promise<void> {
    const targetClaims = getClaimNames(target, memberPort);
    if (targetClaims.length === 0) return;
    if (pods === null) return this.#prefetchLabelled(timeoutMs);
    const suffix = `-${target.name}`;
    const names = [...pods].flatMap((other) =>
      targetClaims.map((name) => (name.endsWith(suffix) ? `${name.slice(0, -suffix.length)}-${other}` : name)),
    );
    await Promise.allSettled(names.map((name) => this.get(this.#claimsResource, name, timeoutMs)));
  }

  /**
   * Lists the claims that match the pods' selector, at most once. `get` later reads any claim that the LIST misses. A
   * LIST without the selector would also return the claims of all other etcd clusters in the namespace.
   */
  async #prefetchLabelled(timeoutMs: number): Promise<void> {
    if (this.#hasListed) return;
    this.#hasListed = true;
    const options = { labelSelector: this.#labelSelector };
    const objects = await this.#api.list(this.#claimsResource, options, timeoutMs).catch(() => []);
    for (const object of objects) {
      this.#cache.set(`${this.#claimsResource.plural}/${object.metadata.name}`, Promise.resolve(object));
    }
  }
}

/** Reads the states of a pod's claims in parallel. Never rejects because of an ApiError. */
export async function readClaimStates(
  api: ApiGetter,
  pod: PodSnapshot,
  memberPort: number,
  remainingMs: TimeBudget,
): Promise<ClaimStates> {
  const entries = getClaimNames(pod, memberPort).map(async (name): Promise<readonly [string, ClaimState]> => {
    try {
      const claim = await api.get(claimsIn(pod.namespace), name, remainingMs());
      const reason = await readClaimLossReason(claim, pod, api, remainingMs);
      if (reason === null) return [name, null];
      const { clause, ...outlook } = { ...CLAIM_LOSSES[reason], ...(reason === 'OwnerDeleted' && { orphan: claim }) };
      return [name, { outlivesPod: false, description: `PVC ${name}, ${clause}`, ...outlook }];
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return [name, { outlivesPod: null, description: `PVC ${name}, which can't be read` }];
    }
  });
  return new Map(await Promise.all(entries));
}

/** True if the claim outlives the pod. A failed read gives false. */
export async function isClaimKnownToOutlivePod(
  name: string,
  pod: PodSnapshot,
  { api, remainingMs }: { readonly api: ApiGetter; readonly remainingMs: TimeBudget },
  isOrphanKept: (claim: KubernetesObject) => boolean,
): Promise<boolean> {
  const claim = await orApiError(api.get(claimsIn(pod.namespace), name, remainingMs()));
  if (claim === null || claim instanceof ApiError) return false;
  const reason = await orApiError(readClaimLossReason(claim, pod, api, remainingMs));
  return reason === null || (reason === 'OwnerDeleted' && isOrphanKept(claim));
}

/** Returns why a claim will not outlive its pod, or null if it will. */
async function readClaimLossReason(
  claim: Stored<PersistentVolumeClaim> | null,
  pod: PodSnapshot,
  api: ApiGetter,
  remainingMs: TimeBudget,
): Promise<keyof typeof CLAIM_LOSSES | null> {
  if (claim === null) return 'Gone';
  const { deletionTimestamp, ownerReferences: owners = [] } = claim.metadata;
  if (deletionTimestamp !== undefined) return 'Terminating';
  if (claim.status?.phase === 'Lost') return 'VolumeLost';
  // persistentVolumeClaimRetentionPolicy sets an owner, and the claim is deleted with that owner.
  if (owners.some(({ kind, name, uid }) => kind === 'Pod' && name === pod.name && uid !== pod.uid))
    return 'OwnerDeleted';
  if (owners.some(({ kind }) => kind === 'Pod')) return 'OwnedByPod';
  for (const owner of owners.filter(isStatefulSet)) {
    // Orphaning counts as deleted: until the claim has lost its owner, a second deletion can still cascade to it.
    if ((await readOwnerLifecycle(api, pod.namespace, owner, remainingMs())) !== 'Live') return 'OwnerDeleted';
  }
  return null;
}

/** True if all claims are expected to outlive the pod. */
export function allOutlivePod(states: ClaimStates): boolean {
  return [...states.values()].every((state) => state === null);
}

/** Returns the pod with the states of its claims applied to its volumes. */
export function withClaimStates<Pod extends PodSnapshot>(pod: Pod, states: ClaimStates): Pod {
  if (allOutlivePod(states)) return pod;
  const applyState = (mount: Mount): Mount => {
    const state = states.get(getClaimName(mount) ?? '') ?? null;
    return state === null ? mount : { ...mount, volume: { ...mount.volume, ...state } };
  };
  const containers = pod.containers.map((container) => ({
    ...container,
    mounts: container.mounts.map(applyState),
  }));
  return { ...pod, containers };
}
