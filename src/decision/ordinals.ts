/** The pods that a StatefulSet is to have. */
export interface OrdinalRange {
  /** The name of the StatefulSet. */
  readonly name: string;
  readonly firstOrdinal: number;
  readonly replicas: number;
}

/** True if the name is that of a pod of this StatefulSet, whatever its ordinal. */
export function isNamedAfter(pod: string, statefulSet: string): boolean {
  return pod.startsWith(`${statefulSet}-`) && /^\d+$/.test(pod.slice(statefulSet.length + 1));
}

/** True if the name is that of a pod of this StatefulSet, with an ordinal that it is not to have. */
export function isOutOfRange(pod: string, { name, firstOrdinal, replicas }: OrdinalRange): boolean {
  const ordinal = Number(pod.slice(name.length + 1));
  return isNamedAfter(pod, name) && (ordinal < firstOrdinal || ordinal >= firstOrdinal + replicas);
}
