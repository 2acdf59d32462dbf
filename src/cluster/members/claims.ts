import type { PodSnapshot } from '../../pods/pod.ts';
import type { Mount } from '../../pods/volumes.ts';
import type { PersistentVolumeClaim } from '../../objects/kinds.ts';
import { nonEmpty } from '../../text/json.ts';
import { etcdContainers } from './data-place.ts';
import {
  ApiError,
  type KubernetesObject,
  type Resource,
  type Stored,
  type ApiReader,
  type ApiGetter,
} from '../api/api.ts';
import { claimsIn, statefulSetsIn, isStatefulSet } from '../api/resources.ts';
import type { TimeLeft } from '../../webhook/admission/deadline.ts';

/** What is to be known of a claim's volume instead of what its pod says; null: the pod is right. */
type Fate = Pick<Mount['volume'], 'outlivesPod' | 'type'> | null;

/** The fates of a pod's claims, by their names. */
export type Fates = ReadonlyMap<string, Fate>;

/** The claims that etcd sees in that pod, by name: most have one. */
export function claimNamesOf(pod: PodSnapshot, memberPort: number): readonly string[] {
  const mounts = etcdContainers(pod, memberPort).flatMap((one) => one.mounts);
  return [...new Set(mounts.flatMap((mount) => claimOf(mount) ?? []))];
}

function claimOf({ volume }: Mount): string | null {
  return nonEmpty(volume.definition.persistentVolumeClaim?.claimName);
}

/** What is read to know the claims of one cluster's pods: nothing twice, and most of it beside the pods. */
export class ClaimReads {
  readonly #api: ApiReader;
  readonly #claims: Resource;
  readonly #found = new Map<string, Promise<KubernetesObject | null>>();

  constructor(api: ApiReader, namespace: string) {
    this.#api = api;
    this.#claims = claimsIn(namespace);
  }

  async get<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    withinMs: number,
  ): Promise<T | null> {
    const key = `${resource.plural}/${name}`;
    const found = this.#found.get(key) ?? this.#api.get(resource, name, withinMs);
    this.#found.set(key, found);
    const object = await found;
    return object && resource.parse(object);
  }

  /** Reads the claims of these names by one LIST, if more than one of them is new. Never rejects. */
  async fetch(names: readonly string[], withinMs: number): Promise<void> {
    const missing = names.filter((name) => !this.#found.has(`${this.#claims.plural}/${name}`));
    if (missing.length > 1) await this.#fetchAll(withinMs);
  }

  /**
   * Reads the claims of these pods before the pods are known, by guessing that they are called like the target's, as a
   * StatefulSet does it: `data-etcd-0` beside `data-etcd-1`. Without names it lists all. Never rejects.
   */
  async fetchLike(
    target: PodSnapshot,
    memberPort: number,
    pods: Iterable<string> | null,
    withinMs: number,
  ): Promise<void> {
    const own = claimNamesOf(target, memberPort);
    if (own.length === 0) return;
    if (pods === null) return this.#fetchAll(withinMs);
    const end = `-${target.name}`;
    const names = [...pods].flatMap((other) =>
      own.map((name) => (name.endsWith(end) ? `${name.slice(0, -end.length)}-${other}` : name)),
    );
    await Promise.allSettled(names.map((name) => this.get(this.#claims, name, withinMs)));
  }

  /** What does not come so is read by itself. */
  async #fetchAll(withinMs: number): Promise<void> {
    const objects = await this.#api.list(this.#claims, {}, withinMs).catch(() => []);
    for (const object of objects) {
      this.#found.set(`${this.#claims.plural}/${object.metadata.name}`, Promise.resolve(object));
    }
  }
}

/** Reads the claims of one pod side by side. Never rejects because of the API server. */
export async function readFates(
  reads: ApiGetter,
  pod: PodSnapshot,
  memberPort: number,
  left: TimeLeft,
): Promise<Fates> {
  const found = claimNamesOf(pod, memberPort).map(
    async (name): Promise<readonly [string, Fate]> => {
      try {
        const claim = await reads.get(claimsIn(pod.namespace), name, left());
        const why = await whyItGoes(claim, reads, left);
        return [name, why === null ? null : { outlivesPod: false, type: `claim ${name}, ${why}` }];
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // With a role from before claims were read, a volume is taken for what its pod says.
        if (error.code === 'forbidden') return [name, null];
        return [name, { outlivesPod: null, type: `claim ${name}, which can't be read` }];
      }
    },
  );
  return new Map(await Promise.all(found));
}

/** Why a claim does not outlive its pod; null: it does. */
async function whyItGoes(
  claim: Stored<PersistentVolumeClaim> | null,
  reads: ApiGetter,
  left: TimeLeft,
): Promise<string | null> {
  if (claim === null) return 'which is gone';
  const { namespace = '', deletionTimestamp, ownerReferences: owners = [] } = claim.metadata;
  if (deletionTimestamp !== undefined) return 'which is being deleted';
  if (claim.status?.phase === 'Lost') return 'whose volume is lost';
  // By persistentVolumeClaimRetentionPolicy the end of an owner is that of the claim.
  if (owners.some(({ kind }) => kind === 'Pod')) return 'which goes with the pod';
  for (const { name, uid } of owners.filter(isStatefulSet)) {
    const set = await reads.get(statefulSetsIn(namespace), name, left());
    if (!isAlive(set, uid)) return 'which goes with its StatefulSet';
  }
  return null;
}

/** True if the object exists, has this uid, and is not terminating. */
function isAlive(object: KubernetesObject | null, uid: string): boolean {
  return object?.metadata.uid === uid && object.metadata.deletionTimestamp === undefined;
}

/** Whether all claims stay as the pod has them. */
export function areLasting(fates: Fates): boolean {
  return [...fates.values()].every((fate) => fate === null);
}

/** The pod as it is seen by who knows its claims. */
export function withFates<Pod extends PodSnapshot>(pod: Pod, fates: Fates): Pod {
  if (areLasting(fates)) return pod;
  const known = (mount: Mount): Mount => {
    const fate = fates.get(claimOf(mount) ?? '') ?? null;
    return fate === null ? mount : { ...mount, volume: { ...mount.volume, ...fate } };
  };
  const containers = pod.containers.map((one) => ({ ...one, mounts: one.mounts.map(known) }));
  return { ...pod, containers };
}
