import { CONTROLLER_MANAGER, SCHEDULERS } from '../../decision/callers.ts';
import { isDeepStrictEqual } from 'node:util';
import { formatResourceName, type Change, type ObjectFacts } from './change.ts';

/** A change whose old object is known, either from the review or from a separate read. */
export type ChangeWithOldObject = Change & { readonly before: ObjectFacts | null };

/**
 * A kind of request that an ExclusiveLock never denies, because Kubernetes would get stuck without it. docs/protect/locks.md
 * lists these requests.
 */
export interface EssentialRequest {
  readonly id: string;
  /** Describes the request and why it is always allowed. It is for readers of this file; no code uses it. */
  readonly why: string;
  readonly applies: (change: ChangeWithOldObject) => boolean;
}

/** The changes that are always allowed, in the order in which they are checked. */
export const ESSENTIAL_REQUESTS: readonly EssentialRequest[] = [
  {
    id: 'status',
    why: 'the status that kubelets, the scheduler, controllers and etcd-guard report; status writes by users are checked',
    applies: (change) =>
      change.subresource === 'status' &&
      (isKubelet(change) || isControlPlane(change) || change.user.name === ETCD_GUARD_ACCOUNT),
  },
  {
    id: 'last-delete',
    why: "the kubelet's or the pod garbage collector's DELETE of an object that is already terminating, which would otherwise hang",
    applies: (change) =>
      change.operation === 'DELETE' &&
      change.before?.terminating === true &&
      (isKubelet(change) || isController(change, 'pod-garbage-collector')),
  },
  {
    id: 'mirror',
    why: "the kubelet's mirror pod of a static pod, which runs whether or not the mirror is allowed",
    applies: (change) =>
      isKubelet(change) && formatResourceName(change.location) === 'pods' && change.operation === 'CREATE',
  },
  {
    id: 'garbage',
    why: 'the garbage collector deletes objects whose owner is gone, and removes owner references and finalizers',
    applies: (change) => isController(change, 'generic-garbage-collector') && isGarbageCollection(change),
  },
  {
    id: 'namespace',
    why: 'the namespace controller empties a namespace that is being deleted',
    applies: (change) => isController(change, 'namespace-controller') && change.operation === 'DELETE',
  },
  {
    id: 'disruption',
    why: 'the disruption controller updates PodDisruptionBudgets, and marks pods that are about to be disrupted',
    applies: (change) => isController(change, 'disruption-controller') && keepsLabels(change),
  },
  {
    id: 'endpoints',
    why: 'the EndpointSlice and Endpoints controllers track the pods, so that traffic reaches the right ones',
    applies: (change) =>
      ['endpoints', 'endpointslices.discovery.k8s.io'].includes(formatResourceName(change.location)) &&
      ENDPOINT_CONTROLLERS.some((name) => isController(change, name)),
  },
  {
    id: 'volume',
    why: 'the volume controller binds a PVC to a volume, and the scheduler chooses a node for the PVC; otherwise the pod that uses the PVC never starts',
    applies: (change) =>
      (isController(change, 'persistent-volume-binder') || SCHEDULERS.includes(change.user.name)) &&
      formatResourceName(change.location) === 'persistentvolumeclaims' &&
      keepsLabels(change),
  },
  {
    id: 'finalizers',
    why: 'a controller removes its finalizer from a terminating object',
    applies: (change) => change.before?.terminating === true && isControlPlane(change) && keepsLabels(change),
  },
];

/** True if the change is allowed regardless of any lock. */
export function isEssential(change: ChangeWithOldObject): boolean {
  return ESSENTIAL_REQUESTS.some((essential) => essential.applies(change));
}

const ENDPOINT_CONTROLLERS = ['endpoint-controller', 'endpointslice-controller', 'endpointslicemirroring-controller'];

/**
 * True if the user has a node's credentials. The group is checked too, because the name alone
 * proves nothing.
 */
function isKubelet({ user }: Change): boolean {
  return user.name.startsWith('system:node:') && user.groups.includes('system:nodes');
}

const KUBE_SYSTEM_ACCOUNT_PREFIX = 'system:serviceaccount:kube-system:';
/** etcd-guard's default service account, which sets the readiness gate conditions of pods. */
const ETCD_GUARD_ACCOUNT = 'system:serviceaccount:etcd-guard:etcd-guard';

function isController({ user }: Change, name: string): boolean {
  return user.name === `${KUBE_SYSTEM_ACCOUNT_PREFIX}${name}` || user.name === CONTROLLER_MANAGER;
}

function isControlPlane({ user }: Change): boolean {
  return (
    user.name.startsWith(KUBE_SYSTEM_ACCOUNT_PREFIX) ||
    user.name === CONTROLLER_MANAGER ||
    SCHEDULERS.includes(user.name)
  );
}

function isGarbageCollection(change: ChangeWithOldObject): boolean {
  if (change.operation === 'DELETE') return change.before?.hasOwner === true;
  return keepsLabels(change);
}

/**
 * True if the change is an update that leaves the labels unchanged, so the same locks match
 * afterwards.
 */
function keepsLabels({ operation, before, after }: ChangeWithOldObject): boolean {
  if (operation !== 'UPDATE' || before === null) return false;
  return after === null || isDeepStrictEqual(before.labels, after.labels);
}
