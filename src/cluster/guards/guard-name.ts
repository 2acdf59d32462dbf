/** What names a guard; no two have the same. */
export interface GuardName {
  readonly namespace: string;
  readonly name: string;
}

/** `default/etcd`; neither part holds a slash. */
export function guardKey({ namespace, name }: GuardName): string {
  return `${namespace}/${name}`;
}

/** What `guardKey` was made of. */
export function guardOf(key: string): GuardName {
  const [namespace = '', name = ''] = key.split('/');
  return { namespace, name };
}

/**
 * The namespace of the pods that stand for the members of a control plane. Its EtcdGuards alone may have the guard
 * show the certificate of its node, which opens all of that etcd.
 */
export const CONTROL_PLANE_NAMESPACE = 'etcd-control-plane';
