/* Finds out why a member's volume can't be opened. */
import type { PersistentVolume, Pod } from '../../repair/objects.ts';

/** A node whose kubelet no longer reports. */
export interface LostNode {
  readonly name: string;
  /** False once its Node has been deleted. */
  readonly isRegistered: boolean;
}

/** A PVC that permanently prevents its pod from starting. */
export interface DeadClaim {
  readonly name: string;
  readonly isBeingDeleted: boolean;
  /** The PersistentVolume and the lost node that it is tied to. Null if the PersistentVolume no longer exists. */
  readonly volume: { readonly name: string; readonly node: LostNode } | null;
}

export type Cause =
  | { readonly kind: 'node-lost'; readonly node: LostNode }
  | { readonly kind: 'unschedulable'; readonly detail: string }
  /** OrderedReady creates no pod until the ones before it are Ready. */
  | { readonly kind: 'not-created' }
  | { readonly kind: 'not-running'; readonly state: string };

/** A member whose volume can't be opened. */
export interface Unreachable {
  readonly pod: string;
  readonly cause: Cause;
  readonly deadClaims: readonly DeadClaim[];
  /** The PVCs whose PersistentVolume, or its node, could not be read. */
  readonly uncheckedClaims: readonly string[];
}

/** Returns null if the volume can be opened. `lostNode` is the pod's node, if that node is lost. */
export function findCause(
  pod: Pod | undefined,
  state: string,
  lostNode: LostNode | null,
  isParallel: boolean,
): Cause | null {
  if (lostNode !== null) return { kind: 'node-lost', node: lostNode };
  if (state === 'Running') return null;
  if (pod === undefined && !isParallel) return { kind: 'not-created' };
  const detail = pod?.status?.conditions?.find(({ reason }) => reason === 'Unschedulable')?.message;
  return detail === undefined ? { kind: 'not-running', state } : { kind: 'unschedulable', detail };
}

/** An unschedulable pod may start soon too, because the scheduler rejects a pod while its new PVC is being created. */
export function mayStartSoon({ cause, deadClaims }: Unreachable): boolean {
  return (
    cause.kind !== 'node-lost' &&
    cause.kind !== 'not-created' &&
    deadClaims.every(({ isBeingDeleted }) => isBeingDeleted)
  );
}

/** Labels that name one node: kubernetes.io/hostname, and those of drivers for local disks. */
const NODE_LABEL = /[./](hostname|node|node-?name|node-?id)$/i;

/** Returns the label of the only node that can mount the volume, or null if there may be several. */
export function findNodeLabel({ spec }: PersistentVolume): { readonly key: string; readonly value: string } | null {
  const terms = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const labels = terms
    .flatMap(({ matchExpressions = [] }) => matchExpressions)
    .filter(({ key, operator, values = [] }) => NODE_LABEL.test(key) && operator === 'In' && values.length === 1)
    .map(({ key, values = [] }) => ({ key, value: values.join() }));
  // Terms are alternatives, so several terms may match several nodes.
  return terms.length === 1 ? (labels[0] ?? null) : null;
}
