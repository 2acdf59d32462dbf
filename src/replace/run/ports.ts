/* The interfaces for all I/O of a replacement. ../io implements them, and the tests with fakes. */
import type { Cause } from '../../decision/cause.ts';
import type { MemberId } from '../../decision/member-id.ts';
import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import type { KeyCount } from '../../etcd/types.ts';
import type { KubernetesObject } from '../../kubernetes/api/api.ts';
import type { EtcdGuard } from '../../kubernetes/guards/guard-resource.ts';
import type { LivePod } from '../../kubernetes/members/live-pod.ts';
import type { Claim, Pod, Service, StatefulSet } from '../../repair/objects.ts';
import type { RepairKubernetes, Runtime } from '../../repair/ports.ts';
import type { PatchOperation } from '../plan/edits.ts';
import type { StorageClasses } from '../plan/obstacles.ts';

/** The arguments of `kubectl auth can-i`, such as `['delete', 'pods']`. */
export type Permission = readonly string[];

export interface Kubernetes extends RepairKubernetes {
  /** Includes `managedFields`. Returns null if there is no such StatefulSet. */
  findStatefulSet(): Promise<StatefulSet | null>;
  listGuards(): Promise<readonly KubernetesObject[]>;
  listPods(labelSelector: string): Promise<readonly Pod[]>;
  /** Returns the data, or null if there is no such ConfigMap. */
  readConfigMap(name: string): Promise<Readonly<Record<string, string>> | null>;
  /** Returns null if there is no such Service. */
  readService(name: string): Promise<Service | null>;
  listStorageClasses(): Promise<StorageClasses>;
  isAllowed(permission: Permission): Promise<boolean>;
  /** True if a call has failed because the API server denied it, so that repeating it would not help. */
  isDenial(error: unknown): boolean;
  /** True if the admission policy of deletion protection has denied the call. It decides by the EtcdGuard's last status. */
  isPolicyDenial(error: unknown): boolean;
  /** Deletes the pod as a dry run. Returns null if the webhook has asked etcd about it, and otherwise what happened. */
  findWebhookProblem(pod: string): Promise<string | null>;
  patchStatefulSet(patch: readonly PatchOperation[]): Promise<void>;
  retainVolume(name: string, mode?: 'dry-run'): Promise<void>;
  /** These three fail if the object has been replaced. */
  labelPod(pod: Pod, label: string, value: string): Promise<void>;
  deletePod(pod: Pod, gracePeriodSeconds: number): Promise<void>;
  deleteClaim(claim: Claim, mode?: 'dry-run'): Promise<void>;
}

/** The members, by the names of their pods. The other calls go to the pods of the latest `ask`. */
export interface Etcd {
  /** Refuses if the EtcdGuard's credentials can't be read. A member's failure is its answer. */
  ask(guard: EtcdGuard, pods: readonly LivePod[]): Promise<ReadonlyMap<string, Answer>>;
  prove(pods: readonly string[]): Promise<ReadonlyMap<string, ProofAnswer>>;
  /** Returns null if the member does not count its keys. */
  countKeys(pod: string): Promise<KeyCount | null>;
  /** Returns null if the login may change the member list. */
  findRootProblem(pod: string): Promise<Cause | null>;
  moveLeader(leader: string, to: MemberId): Promise<void>;
  removeMember(via: string, id: MemberId): Promise<void>;
  addMember(via: string, peerUrls: readonly string[]): Promise<void>;
}

export interface Ports extends Runtime {
  readonly kubernetes: Kubernetes;
  readonly etcd: Etcd;
}
