/** The desired ordinals of a StatefulSet's pods. */
export interface OrdinalRange {
  /** The name of the StatefulSet. */
  readonly name: string;
  readonly firstOrdinal: number;
  readonly replicas: number;
}

/** True if the pod's name is the StatefulSet's name plus an ordinal. */
export function isNamedAfter(pod: string, statefulSet: string): boolean {
  return pod.startsWith(`${statefulSet}-`) && /^\d+$/.test(pod.slice(statefulSet.length + 1));
}

/** Returns the ordinal of a pod that is named after the StatefulSet. */
export function getOrdinal(pod: string, statefulSet: string): number {
  return Number(pod.slice(statefulSet.length + 1));
}

/** True if the pod is named after the StatefulSet, and its ordinal is outside the range. */
export function isOutOfRange(pod: string, { name, firstOrdinal, replicas }: OrdinalRange): boolean {
  const ordinal = getOrdinal(pod, name);
  return isNamedAfter(pod, name) && (ordinal < firstOrdinal || ordinal >= firstOrdinal + replicas);
}
