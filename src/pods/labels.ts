/** The StatefulSet controller sets this label on each of its pods, to the pod's name. Orphaned pods keep it. */
export const POD_NAME_LABEL = 'statefulset.kubernetes.io/pod-name';
