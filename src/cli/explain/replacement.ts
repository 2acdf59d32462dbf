/** A step that has these words gets `REPLACEMENT` printed after it; in the docs they are a link. */
export const STEPS_BELOW = 'steps below';

/** How to replace a member with its data, for those who don't have docs/claims.md at hand. */
export const REPLACEMENT: readonly string[] = [
  'Save a snapshot of a healthy member: `etcdctl snapshot save FILE`.',
  "If the member is down, set ETCD_INITIAL_CLUSTER_STATE=existing in its StatefulSet's template.",
  'Remove the member: `etcdctl member remove ID`. Before that, `etcdctl member list` has its id and URL.',
  'Empty its data directory. In a StatefulSet: `kubectl delete pvc/CLAIM pod/POD -n NS`.',
  'Add it under its old name and URL: `etcdctl member add POD --peer-urls=URL`.',
  'Its new pod needs --initial-cluster-state=existing. If it ran before the member was added, delete that pod once more.',
  'Of members that run, replace one at a time, the leader last, and wait until all are healthy in between.',
  'Of members that are down, remove all first, then add and start them one by one.',
];
