/** The name of etcd's StatefulSet, Service and EtcdGuard. It lacks "etcd", so that no protection can rely on that word. */
export const NAME = 'kv';
export const FIRST_POD = `${NAME}-0`;
export const PODS: readonly string[] = [FIRST_POD, `${NAME}-1`, `${NAME}-2`];
