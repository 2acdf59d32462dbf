export const PODS: readonly string[] = ['etcd-0', 'etcd-1', 'etcd-2'];
