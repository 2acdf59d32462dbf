import { formatRepairLink } from '../../decision/messages/repair-page.ts';

/**
 * If a step of an explanation contains this phrase, `etcd-guard explain` also prints `REPLACEMENT_STEPS`. In the
 * documentation the phrase becomes a link instead.
 */
export const SEE_REPLACEMENT_STEPS = 'steps below';

/** The steps to replace a member and its data, for users without docs/repair.md at hand. */
export const REPLACEMENT_STEPS: readonly string[] = [
  "These steps delete the member's data. Continue only if the other members are healthy and have a quorum. Otherwise this member may have the last copy.",
  'If the member is the leader, transfer leadership: `etcd-guard handoff POD -n NS --yes`.',
  "Note the member's id and peer URL from `etcdctl member list`. Then remove the member: `etcdctl member remove ID`.",
  'Delete its PVC, which is removed once the pod is gone: `kubectl delete pvc PVC -n NS --wait=false`.',
  "Add the member with its old name and peer URL. Skip this step if the image's start script does it, as Bitnami's does: `etcdctl member add POD --peer-urls=URL`.",
  "Make the member's next pod start with --initial-cluster-state=existing. If etcd is configured by environment variables: `kubectl set env statefulset/NAME -n NS ETCD_INITIAL_CLUSTER_STATE=existing`.",
  'Delete the pod: `kubectl delete pod POD -n NS`.',
  'Replace one member at a time, and wait until all are healthy in between.',
  `Snapshots, TLS, authentication and other cases: ${formatRepairLink('replace-a-member-and-its-volume')}.`,
];
