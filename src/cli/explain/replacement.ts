import { formatRepairLink } from '../../decision/messages/repair-page.ts';
import { ON_DELETE_PATCH } from '../../decision/messages/replace-member.ts';

/**
 * If a step of an explanation contains this phrase, `etcd-guard explain` also prints `REPLACEMENT_STEPS`. In the
 * documentation the phrase becomes a link instead.
 */
export const SEE_REPLACEMENT_STEPS = 'steps below';

/** The steps to replace a member and its data, for users without docs/repair.md at hand. */
export const REPLACEMENT_STEPS: readonly string[] = [
  "These steps delete the member's data. Continue only if the other members are healthy and have a quorum. Otherwise this member may have the last copy.",
  "If the member's node is lost, power it off. Then: `kubectl delete pod POD -n NS --force --ignore-not-found`.",
  `Note the update strategy, and turn rolling updates off, so that no healthy member restarts: \`kubectl patch statefulset NAME -n NS -p '${ON_DELETE_PATCH}'\`.`,
  'Make new pods start with --initial-cluster-state=existing. If etcd is configured by environment variables: `kubectl set env statefulset/NAME -n NS ETCD_INITIAL_CLUSTER_STATE=existing`.',
  'If the member is the leader, transfer leadership: `etcd-guard handoff POD -n NS --yes`.',
  `If the image adds the member by itself, as Bitnami's does, a pause would let it rejoin on the old volume. Use the single line in ${formatRepairLink('setups-that-need-other-steps')} instead of the next five steps.`,
  "Note the member's id and peer URL from `etcdctl member list`. Then remove the member: `etcdctl member remove ID`.",
  'Replace the pod, so that no pod with the old template starts on the new volume: `kubectl delete pod POD -n NS --now --ignore-not-found --wait=false`.',
  'Delete its PVC: `kubectl delete pvc PVC -n NS --wait=false`.',
  'Delete the pod again, which releases the old PVC: `kubectl delete pod POD -n NS --now --ignore-not-found --wait=false`.',
  'Add the member with its old name and peer URL. It joins when its container next starts: `etcdctl member add POD --peer-urls=URL`.',
  'Replace one member at a time, and wait until all are healthy in between.',
  `Set the update strategy back only when all members are healthy and all PVCs are Bound, because that restarts the other members: ${formatRepairLink('resume-rolling-updates')}.`,
  `Snapshots, TLS, authentication and other cases: ${formatRepairLink('replace-a-member-and-its-volume')}.`,
];
