import { formatRepairLink, formatReplacementLink } from '../../decision/messages/repair-page.ts';
import { ON_DELETE_PATCH } from '../../decision/messages/replace-member.ts';

/**
 * If a step of an explanation contains this phrase, `etcd-guard explain` also prints `REPLACEMENT_STEPS`. In the
 * documentation the phrase becomes a link instead.
 */
export const SEE_REPLACEMENT_STEPS = 'steps below';

const WAIT_FOR_NODE = "If a member's node is down, wait for it or bring it back, because it may only be rebooting.";

/** The step for a lost node while the other members have a quorum. */
export const LOST_NODE_STEP = `${WAIT_FOR_NODE} Only if the node won't come back, and etcd runs as a StatefulSet, replace the member (${SEE_REPLACEMENT_STEPS}).`;

/** The step for lost nodes that have cost etcd its quorum. */
export const LOST_QUORUM_NODES_STEP = `${WAIT_FOR_NODE} Only if the nodes won't come back, etcd has no quorum without them, and etcd runs as a StatefulSet, follow ${formatRepairLink('nodes-are-lost')}.`;

/** The steps to replace a member and its data, for users without docs/members.md at hand. */
export const REPLACEMENT_STEPS: readonly string[] = [
  "These steps are for a StatefulSet, and delete the member's data. Continue only if the other members are healthy and have a quorum. Otherwise this member may have the last copy.",
  `If the image adds the member by itself, as Bitnami's does, follow ${formatReplacementLink('bitnamis-image')} instead. With the steps here, it could rejoin on the old volume.`,
  "If the member's node is down, wait for it. Only if it won't come back, power it off. Then: `kubectl delete pod POD -n NS --force --ignore-not-found`.",
  `Note the update strategy, and turn rolling updates off, so that no healthy member restarts: \`kubectl patch statefulset NAME -n NS -p '${ON_DELETE_PATCH}'\`.`,
  "Make new pods start with --initial-cluster-state=existing. If a flag or a config file sets that state, change it there. Otherwise, with the name of etcd's container: `kubectl set env statefulset/NAME -n NS -c CONTAINER ETCD_INITIAL_CLUSTER_STATE=existing`.",
  'If the member is the leader, transfer leadership: `etcd-guard handoff POD -n NS --yes`.',
  "Note the member's id and peer URL from `etcdctl member list`. Then remove the member: `etcdctl member remove ID`.",
  'Replace the pod, so that no pod with the old template starts on the new volume: `kubectl delete pod POD -n NS --now --ignore-not-found --wait=false`.',
  'Delete its PVC: `kubectl delete pvc PVC -n NS --wait=false`.',
  'Delete the pod again, which releases the old PVC: `kubectl delete pod POD -n NS --now --ignore-not-found --wait=false`.',
  'Add the member with its old name and peer URL. It joins when its container next starts: `etcdctl member add POD --peer-urls=URL`.',
  'Replace one member at a time, and wait until all are healthy in between.',
  `Set the update strategy back only when all members are healthy and all PVCs are Bound, because that restarts the other members: ${formatReplacementLink('resume-rolling-updates')}.`,
  `Before you upgrade etcd or resume GitOps, make the same changes in etcd's chart or manifests: ${formatRepairLink('update-the-chart-or-the-manifests')}.`,
  `Snapshots, TLS, authentication and other cases: ${formatReplacementLink()}.`,
];
