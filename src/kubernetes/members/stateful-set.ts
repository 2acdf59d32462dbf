import type { StatefulSet } from '../../objects/kinds.ts';
import type { PodSnapshot } from '../../pods/pod.ts';

/** True if the controller deletes all outdated pods at once, and creates none until they are gone. */
export function usesRecreate({ spec }: StatefulSet): boolean {
  return spec?.updateStrategy?.type === 'Recreate';
}

/** Returns the revision of the current template, or null if the controller has not yet recorded it. */
export function getUpdateRevision({ metadata = {}, status = {} }: StatefulSet): string | null {
  return status.observedGeneration === metadata.generation ? (status.updateRevision ?? null) : null;
}

/** Returns the revision of the template that the pod was created from. */
export function getPodRevision({ labels }: Pick<PodSnapshot, 'labels'>): string | undefined {
  return labels['controller-revision-hash'];
}

export function getFirstOrdinal({ spec }: StatefulSet): number {
  return spec?.ordinals?.start ?? 0;
}

/** True if the StatefulSet is being deleted together with its pods. */
export function isDeletedWithPods({ metadata = {} }: StatefulSet): boolean {
  return metadata.deletionTimestamp !== undefined && !metadata.finalizers?.includes('orphan');
}
