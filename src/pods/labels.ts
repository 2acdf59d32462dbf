/** The StatefulSet controller sets this label on each of its pods, to the pod's name. Orphaned pods keep it. */
export const POD_NAME_LABEL = 'statefulset.kubernetes.io/pod-name';

/** Adds the label that the controller sets to the labels of a pod template. An EtcdGuard's selector may require it. */
export function withPodNameLabel(
  templateLabels: Readonly<Record<string, string>> | undefined,
  podName = '',
): Readonly<Record<string, string>> {
  return { ...templateLabels, [POD_NAME_LABEL]: podName };
}
