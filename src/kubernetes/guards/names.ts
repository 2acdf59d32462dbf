/** Uniquely identifies an EtcdGuard, or a namespaced object of another kind. */
export interface NamespacedName {
  readonly namespace: string;
  readonly name: string;
}

/** Returns `namespace/name`. Neither part can contain a slash. */
export function toObjectKey({ namespace, name }: NamespacedName): string {
  return `${namespace}/${name}`;
}

/** The inverse of `toObjectKey`. */
export function parseObjectKey(key: string): NamespacedName {
  const [namespace = '', name = ''] = key.split('/');
  return { namespace, name };
}

/**
 * The namespace of the stand-in pods for control-plane members. Only EtcdGuards in this namespace
 * may use the node's client certificate, which gives full access to that etcd.
 */
export const CONTROL_PLANE_NAMESPACE = 'etcd-control-plane';
