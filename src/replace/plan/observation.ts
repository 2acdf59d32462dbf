/* What a run knows when it chooses its next step. */
import type { ClusterView } from '../../decision/cluster-view.ts';
import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import type { EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import type { VolumeRecords } from '../../kubernetes/guards/volume-records.ts';
import type { ConfigSources } from '../../pods/etcd-config/settings.ts';
import type { Claim, PersistentVolume, Pod, StatefulSet } from '../../repair/objects.ts';

/** A PersistentVolume. `object` is null if it is gone, or can't be read. */
export type VolumeState = { readonly object: PersistentVolume | null } & (
  | { readonly kind: 'retained' | 'gone' }
  | { readonly kind: 'retainable'; readonly reclaimPolicy: string }
  | { readonly kind: 'not-retainable'; readonly detail: string }
);

/** The objects in Kubernetes. The pods were read before the PVCs, so a pod can't be newer than its PVC. */
export interface Objects {
  /** The name of the pod whose member is replaced. */
  readonly podName: string;
  readonly statefulSet: StatefulSet;
  readonly guard: EtcdGuard;
  readonly volumeRecords: VolumeRecords;
  /** The pods that the EtcdGuard selects. */
  readonly pods: readonly Pod[];
  readonly claims: readonly Claim[];
  /** The ConfigMaps that the template names. */
  readonly configMaps: ConfigSources;
  /** The volumes of the pod's PVCs, and those in the stored record, by name. */
  readonly volumes: ReadonlyMap<string, VolumeState>;
  /** The pod's node, if that node is lost. */
  readonly lostNode: string | null;
}

/**
 * etcd was asked before the objects were read. So if a member is listed while an old PVC exists, that member was not
 * added on the new PVC.
 */
export interface Observation extends Objects {
  /** By pod name. */
  readonly answers: ReadonlyMap<string, Answer>;
  readonly proof: ReadonlyMap<string, ProofAnswer>;
  readonly view: ClusterView;
}

export function findPod({ pods, podName }: Pick<Objects, 'pods' | 'podName'>, name = podName): Pod | undefined {
  return pods.find(({ metadata }) => metadata?.name === name);
}

export function findClaim({ claims }: Pick<Objects, 'claims'>, name: string): Claim | undefined {
  return claims.find(({ metadata }) => metadata?.name === name);
}

export function isTerminating({ metadata }: Pod | Claim): boolean {
  return metadata?.deletionTimestamp !== undefined;
}

/** True if the PersistentVolume will be deleted with its PVC, whatever its reclaim policy. */
export function isVolumeTerminating({ volumes }: Pick<Objects, 'volumes'>, name: string): boolean {
  return volumes.get(name)?.object?.metadata?.deletionTimestamp !== undefined;
}

export function isScheduled({ spec }: Pod): boolean {
  return Boolean(spec?.nodeName);
}

export function isReady(pod: Pod | undefined): boolean {
  return pod?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true;
}
