/**
 * The label that turns protection on for a namespace. The value `disabled` excludes a namespace, StatefulSet or
 * Service.
 */
export const PROTECT_LABEL = 'etcd-guard.io/protect';
