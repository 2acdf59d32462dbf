/**
 * If a step contains this phrase, `REPLACEMENT_STEPS` is printed after it. In the docs the phrase is a
 * link.
 */
export const STEPS_BELOW = 'steps below';

/** The steps to replace a member and its data, for users without docs/claims.md at hand. */
export const REPLACEMENT_STEPS: readonly string[] = [
  'Save a snapshot of a healthy member: `etcdctl snapshot save FILE`.',
  'Remove the member: `etcdctl member remove ID`. Before that, `etcdctl member list` has its id and URL.',
  'Have its next pod start with --initial-cluster-state=existing. Where variables set etcd up: `kubectl set env statefulset/NAME -n NS ETCD_INITIAL_CLUSTER_STATE=existing`.',
  'Empty its data directory. In a StatefulSet: `kubectl delete pvc/CLAIM pod/POD -n NS`.',
  'Add it under its old name and URL: `etcdctl member add POD --peer-urls=URL`.',
  'If the new pod does not join, it started too early, or with the state new: delete claim and pod once more.',
  'Of members that run, replace one at a time, the leader last, and wait until all are healthy in between.',
  'Of members that are down, remove all first, then add and start them one by one.',
];
