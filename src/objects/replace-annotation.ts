/** The annotation on etcd's StatefulSet that records an unfinished replacement. Its value is JSON, with the field `pod`. */
export const REPLACE_ANNOTATION = 'etcd-guard.io/replace';
