import type { DenialReason } from '../../decision/denial-reasons.ts';
import { DATA_IN_PODS_LINK } from '../../decision/messages/deletion-protection.ts';
import { formatGuardCommand, SUSPEND_WARNING } from '../../decision/messages/guard-command.ts';
import { NETWORK_POLICY_LINK } from '../../decision/messages/network-policy.ts';
import { MESH_LINK } from '../../decision/messages/proxy.ts';
import { ADD_MEMBER_LINK, formatRepairLink } from '../../decision/messages/repair-page.ts';
import { PEER_URL_GUIDE } from '../../decision/messages/tls-switch.ts';
import { LOST_NODE_STEP, LOST_QUORUM_NODES_STEP, REMOVED_MEMBER_STEPS, SEE_REPLACEMENT_STEPS } from './replacement.ts';

/**
 * One kind of denial, as `etcd-guard explain` prints it: how its message starts, its cause, and the steps to take.
 * In the heading, words in capitals and … stand for any text.
 */
export type DenialCase = readonly [heading: string, cause: string, ...next: string[]];

const NEW_TEMPLATE_STEP =
  "If a new pod template fixes the problem, the rollout may be blocked before it reaches MEMBER, because it starts at the highest ordinal. Deleting MEMBER's pod alone can bring the old template back. Run the commands that the denial of `kubectl delete pod POD -n NS --dry-run=server` prints, which set `partition: 0` first where that is needed. It prints none if MEMBER's data would be lost with its pod.";

/** The kinds of denial by reason, in the order of docs/operate/refused.md. */
export const DENIALS: Readonly<Record<string, readonly DenialCase[]> & Record<DenialReason, readonly DenialCase[]>> = {
  LeaderProtected: [
    [
      'POD leads etcd cluster NAME',
      'All writes pass through this member. If the message continues with "and can\'t be …", the quorum also needs this member, so an eviction is denied too: see QuorumAtRisk. If the message says that leadership is not transferred, see CorruptAlarm.',
      'Evict the pod, with the command in the message. etcd-guard then transfers leadership first or, if it has no credentials, leaves that to etcd. It does the same for `kubectl drain`, which evicts all pods on the node.',
      `Or, if etcd-guard has credentials, transfer leadership yourself, then retry: \`${formatGuardCommand('handoff POD -n NS --yes')}\`.`,
    ],
    [
      '… MEMBER did not serve a linearizable read',
      'MEMBER responds but does not apply writes, for example because its disk has stalled. The quorum needs the other members, so leadership is not transferred.',
      'Check the disk and the log of MEMBER. Its pod can be deleted while the other members are healthy.',
    ],
    [
      'The data of POD would be lost with its pod',
      'The quorum needs the leader, and its data is not on a PVC. So an eviction is denied too.',
      'Take the steps for the same message under QuorumAtRisk.',
    ],
    [
      'POD claims to lead etcd cluster NAME',
      'The member has just won or lost an election, or is cut off from the other members.',
      'Retry in a few seconds.',
    ],
    [
      'Leadership of etcd cluster NAME is being transferred to POD',
      'The leader is being evicted, and leadership is being transferred to this member.',
      'Retry in a few seconds.',
    ],
  ],
  QuorumAtRisk: [
    [
      'POD has to wait',
      'Nothing shows a lasting fault. Another member is starting, has only just stopped answering, is being deleted or was just deleted, or its deletion was just allowed. If its pod is not deleted after all, that member counts as healthy again after two minutes.',
      `Retry once that member is healthy. This command waits until POD can be deleted: \`${formatGuardCommand('wait POD -n NS --for=deletable --timeout=5m')}\`.`,
      `A pod on a lost node stays Terminating. ${LOST_NODE_STEP}`,
    ],
    [
      "… MEMBER doesn't answer",
      "Another member is down, or etcd-guard can't reach it.",
      "Check that member's pod, node and network: `kubectl describe pod MEMBER -n NS`. The pod of MEMBER can be deleted while the other members are healthy.",
      LOST_NODE_STEP,
      NEW_TEMPLATE_STEP,
    ],
    [
      '… MEMBER is down',
      "Another member's container has exited, can't start or only idles, or its pod waits for a cordoned node.",
      'If the pod waits for a cordoned node, uncordon that node when its maintenance has ended.',
      LOST_NODE_STEP,
      'If the container has exited, find out why: `kubectl logs MEMBER -n NS`.',
      'If the container has not started, it has no log. Find out why: `kubectl describe pod MEMBER -n NS`.',
      "If the container's command only idles, as in a chart's diagnostic mode, restore etcd's command in the pod template.",
      NEW_TEMPLATE_STEP,
      `On a working node, replace the member (${SEE_REPLACEMENT_STEPS}) only if the log says that it can't rejoin: its data is lost or damaged, or it was removed from the cluster.`,
    ],
    [
      '… MEMBER is not healthy',
      "Another member responds, but it lags, has a CORRUPT alarm, disagrees with the other members, or rejects etcd-guard's requests.",
      `Lag resolves by itself. For the other causes: \`${formatGuardCommand('status -n NS')}\`.`,
      `If the member keeps listing members that the others don't list, as can happen after an upgrade to etcd 3.6, replace it (${SEE_REPLACEMENT_STEPS}).`,
      NEW_TEMPLATE_STEP,
    ],
    [
      '… only some members serve TLS',
      'A rollout is switching etcd between HTTP and TLS. An EtcdGuard connects to all members in the same way, so no setting reaches them all until the rollout is done.',
      `If the rollout switches the peer URLs too, undo it, for example with \`kubectl rollout undo\` or in etcd's chart. etcd's member list keeps the old peer URLs, so only this denial keeps etcd running. Switch the peer URLs and the client URLs in separate rollouts. For the peer URLs, follow etcd's guide (${PEER_URL_GUIDE}).`,
      `Don't suspend the EtcdGuard unless the peer URLs keep their scheme. ${SUSPEND_WARNING}. Data that does not outlive its pod is lost. If the pods show that the scheme stays, the message has three commands: run them in order.`,
      'If the pods hide their peer URLs, as with a config file, compare the new ones with `etcdctl member list`. Only if they are the same, and etcd may stop, suspend the EtcdGuard until the rollout is done (docs/operate/overrides.md#suspend-an-etcdguard).',
      'Auto-protect adopts the new settings. In an EtcdGuard of your own, update spec.members.tls.',
    ],
    [
      '… no pod, and StatefulSet NAME … will make none',
      'etcd still lists a member whose pod the StatefulSet no longer creates, usually after a scale-down.',
      `Remove the member with the command in the message, or scale up. See ${formatRepairLink('a-member-will-never-come-back')}.`,
    ],
    [
      '… MEMBER has no pod',
      "etcd lists a member whose pod is gone or is not selected by the EtcdGuard, or that runs outside this namespace's pods.",
      'Unless the pod is about to be created, scale the StatefulSet up again, or compare spec.selector with `kubectl get pods -n NS --show-labels`.',
      LOST_NODE_STEP,
      'Remove the member only if no pod will run it again, and `etcdctl endpoint status --cluster` shows that it is not running anywhere: `etcdctl member remove ID`.',
      `Don't suspend the EtcdGuard unless members run elsewhere, which is not supported, or a tool such as vcluster is removing etcd. ${SUSPEND_WARNING}. In those two cases, set spec.suspend: true in the EtcdGuard until those members are gone, or etcd is removed.`,
    ],
    [
      '… StatefulSet NAME has updateStrategy Recreate',
      'The StatefulSet creates no pod until all outdated pods are gone, and the quorum needs those pods.',
      `Set the StatefulSet's updateStrategy to RollingUpdate, also in its chart or manifests: ${formatRepairLink('update-the-chart-or-the-manifests')}.`,
      'Or, if etcd may stop, set spec.suspend: true in the EtcdGuard until all pods are replaced.',
    ],
    ["… MEMBER can't be asked", 'Two pods have the same address.', 'Correct spec.members.addresses of the EtcdGuard.'],
    [
      '… MEMBER would lose its data with its pod',
      "Another member's PVC is being deleted, or the owner of that PVC is.",
      "If the PVC's owner is deleted, run the `kubectl patch pvc` command in the message. Otherwise replace that member first: see ClaimTerminating.",
    ],
    [
      '… the node of MEMBER is still drained, or down',
      'Another control-plane node has no running stand-in, so it may reboot at any moment.',
      'When that node is back, uncordon it. Any pod can then start on that node: `kubectl uncordon NODE`.',
    ],
    [
      '… a cluster of … can spare none',
      'With one or two voters, the quorum needs all of them.',
      `Add members: ${ADD_MEMBER_LINK}. Not every Helm chart can add members: if you only raise the replicas, the new pods may form a second cluster.`,
      'Or accept that etcd stops until the pod is back: set spec.policy.quorum of the EtcdGuard to Warn.',
      'If the pod runs with --force-new-cluster, first remove that flag from the pod template, and restart the pod with break-glass. Otherwise its next start would remove the new members.',
    ],
    [
      'The data of POD would be lost with its pod',
      'The pod keeps its data on an emptyDir or in its container, and the quorum needs its member. While deletion protection is on, policy.quorum: Warn does not allow that deletion, so drains and rollouts wait.',
      'If the message names another member that is down, bring that member back.',
      `Otherwise save a snapshot, and move the data to a PVC: ${DATA_IN_PODS_LINK}.`,
      "Only if etcd's data is disposable, turn deletion protection off, with the command in the message.",
    ],
    [
      '… only N of M expected voters are members',
      'Members were removed from etcd, and not yet replaced. Some charts do that whenever a pod restarts.',
      ...REMOVED_MEMBER_STEPS,
      "Otherwise add the members again, or lower the StatefulSet's replicas or spec.members.voters.",
    ],
    [
      '… a PodDisruptionBudget or another webhook denied it',
      'etcd-guard allowed the deletion of this pod more than a minute ago, but the pod still exists. Meanwhile, the pods of other members can be deleted instead.',
      'Check `kubectl get pdb -n NS`. Retry after the time that the message gives, or when another pod has become Ready.',
    ],
    [
      '… StatefulSet NAME … would stop etcd cluster NAME',
      'The message may also say "would leave … too few voters". The change would remove more pods than the cluster can spare. The change scales or deletes the StatefulSet, changes its start ordinal, or sets a new pod template with updateStrategy Recreate.',
      'To scale down, remove the members from etcd first. To keep the pods of a StatefulSet that you delete, add --cascade=orphan. To replace the pods one at a time, set updateStrategy to RollingUpdate.',
      `To stop etcd, suspend its EtcdGuard, then retry. Data on emptyDirs is then lost, and so are PVCs that the StatefulSet's retention policy deletes: \`kubectl patch etcdguard NAME -n NS --type=merge -p '{"spec":{"suspend":true}}'\`.`,
    ],
    [
      'StatefulSet NAME is scaled to 0, but the data of POD would be lost',
      'The scale-down passed without a review, for example while etcd-guard was down. It would lose the data, so etcd-guard keeps the leader and a quorum of the pods. The reason can also be LeaderProtected.',
      `To keep the data, scale up again with the command in the message. A member whose pod was deleted comes back empty, and may have to be replaced (${SEE_REPLACEMENT_STEPS}).`,
      `Don't suspend the EtcdGuard unless you mean to lose the data. ${SUSPEND_WARNING}.`,
    ],
  ],
  QuorumLost: [
    [
      'etcd cluster NAME has no leader',
      'An election takes a few seconds. If there is no leader for longer, too few members are running, and etcd accepts no writes.',
      'Bring back the unreachable members. Their pods can be deleted once they are known to be down.',
      LOST_QUORUM_NODES_STEP,
      `If their nodes work, but their data is lost permanently, restore etcd from a surviving member or a snapshot with etcd-guard restore: ${formatRepairLink('the-quorum-is-lost')}.`,
    ],
    [
      '… belongs to a removed member',
      'A member was removed from etcd and added again, but its pod has started on the old PVC. etcd rejects that data, so the new member never joins. If etcd had only one voter before, it has no quorum without the new member. The deletions are denied because the surviving member could still fail.',
      `Save a snapshot of the surviving member: ${formatRepairLink('save-a-snapshot')}. You don't need to restore it.`,
      'Override the denial for the PVC, with the command in its message. Then delete the PVC, whose data is lost: `kubectl delete pvc PVC -n NS --wait=false`.',
      'Override the denial for the pod too, and delete the pod. The next pod starts on a new PVC. It joins etcd if its template has --initial-cluster-state=existing.',
    ],
    [
      '… Its node NODE is not Ready',
      'While etcd has no leader, a pod on a lost node can be deleted, unless its data would stay on that node or etcd may still be running there. The message says which applies.',
      LOST_QUORUM_NODES_STEP,
      'Only if the denial offers this command, and only after that machine has been powered off permanently, declare it out of service. Kubernetes then force-deletes all pods on that node, including those of other workloads, and detaches their volumes: `kubectl taint node NODE node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`. etcd-guard then allows the deletion of each etcd pod whose data outlives the pod. Members with data on a hostPath start empty on their new node, and have to be replaced or restored.',
    ],
  ],
  Unverifiable: [
    [
      "etcd-guard can't reach etcd cluster NAME",
      "No member responds. Either etcd is down, or the EtcdGuard's connection settings are wrong. If the requests time out although etcd responded earlier, suspect the network.",
      'Check whether the pods are running: `kubectl get pods -n NS`.',
      LOST_QUORUM_NODES_STEP,
      'If the pods are running but none is Ready, read their logs, and check whether a new NetworkPolicy cuts them off from each other. If a new pod would fix the problem, use break-glass on one pod. Data on a PVC is kept.',
      `If the pods are Ready, check NetworkPolicies (${NETWORK_POLICY_LINK}) and any service mesh (${MESH_LINK}), and compare spec.members with what \`${formatGuardCommand('init -n NS')}\` prints. That output omits settings that have their default value.`,
    ],
    [
      "etcd-guard can't reach the metrics of etcd cluster NAME",
      "etcd-guard checks this etcd by its metrics, and no member's metrics answer. Either etcd is down, or something blocks their port.",
      `Check the pods, NetworkPolicies (${NETWORK_POLICY_LINK}) and any service mesh (${MESH_LINK}): \`kubectl get pods,networkpolicies -n NS\`.`,
      "If etcd is healthy and you can't unblock the port, see docs/protect/auto-protect.md#if-the-metrics-stop-answering.",
    ],
    [
      '… etcd has not started in POD, but its volume may hold data',
      'A pod in which nothing has ever run can be deleted if its data would be on an emptyDir or in the container. In this pod another container has run, such as an init container that may have restored a snapshot. Or its data is on another kind of volume, or in an unknown place.',
      'Find out why etcd has not started: `kubectl describe pod POD -n NS`.',
      'If you need nothing that is on the volume, or the next pod restores it again, correct the pod template and use the override.',
      'To keep the data, fix the cause in the pod itself, and save a snapshot when etcd runs. If the image is wrong, the message has the command. It omits that command if you have already changed the pod template, because the rollout would delete the pod as soon as it runs. Undo that change first.',
    ],
    [
      '… worked before …',
      "The members reject etcd-guard's certificate or password. A certificate has expired or was revoked, or the CA or the password has changed.",
      "If the message says that etcd rejects etcd-guard's client certificate, give the EtcdGuard a new certificate. etcd does not need a restart for that.",
      `Otherwise follow ${formatRepairLink('the-ca-or-the-password-changes')}.`,
      `Don't suspend the EtcdGuard unless etcd has to restart for those steps. ${SUSPEND_WARNING}. For such a restart, set spec.suspend: true in the EtcdGuard until etcd has restarted.`,
      'After a denial, a controller waits up to 17 minutes before it retries. The message has the command that makes it retry at once.',
    ],
    [
      "Can't tell whether etcd cluster NAME can spare POD",
      "The rest of the message gives the cause: the members disagree or can't serve a read, the check timed out, a Secret is unusable, or etcd-guard could not record the deletion in the EtcdGuard's status. The message calls that record a reservation.",
      `Retry, and check what each member reports: \`${formatGuardCommand('status -n NS')}\`.`,
      `Don't suspend the EtcdGuard unless the message says that voters may run elsewhere, and you know that they do. ${SUSPEND_WARNING}. If voters do run elsewhere, set spec.suspend: true in the EtcdGuard.`,
    ],
    [
      "… StatefulSet NAME … is denied: etcd cluster NAME can't be checked",
      "The change would delete pods of the StatefulSet, and etcd-guard can't tell whether the cluster can spare them.",
      'Follow the steps for the messages above. To stop this etcd cluster anyway, set spec.suspend: true in its EtcdGuard.',
    ],
    [
      '… the last good copy …',
      "The request would delete data that the other voters may not have, because they have a lower raft index or another cluster id. Neither policy.unknown: Allow nor policy.quorum: Warn allows that. With policy.shutdown: Allow, etcd's own operator only gets a warning, unless the data is on a PVC with deletion protection.",
      `If the other members came back empty, keep this data and restore etcd from it: ${formatRepairLink('a-survivor-has-the-data')}.`,
      `Don't suspend the EtcdGuard unless you restored or recreated the cluster on purpose. ${SUSPEND_WARNING}. If you did so on purpose, set spec.suspend: true in the EtcdGuard, retry, and then set it back to false. For a PVC with deletion protection, use break-glass instead.`,
      'If the message names a CORRUPT alarm instead, see CorruptAlarm.',
    ],
  ],
  AmbiguousGuard: [
    [
      'POD is selected by N EtcdGuards',
      'The selectors of several EtcdGuards overlap. For a StatefulSet the message says "N EtcdGuards select its pods".',
      'Change the selectors so that only one matches, or delete the other EtcdGuards.',
    ],
  ],
  DataInUse: [
    [
      'PersistentVolumeClaim PVC holds the data of POD',
      'A member that restarts with an empty data directory and its old id either exits at once, or votes in elections and can cause acknowledged writes to be lost.',
      'If the message says that etcd needs or may need this copy, repair the other members first.',
      `If etcd is healthy, replace the member (${SEE_REPLACEMENT_STEPS}).`,
      'If an operator runs the pods without a StatefulSet, let the operator replace the member.',
      "If the message says that etcd-guard can't talk to a member whose pod is Ready, check the certificate, the credentials and the network first.",
      'To delete the whole cluster, first stop it and turn its deletion protection off (docs/operate/remove-etcd.md). If the cluster is already scaled to 0, retry when its pods are gone.',
    ],
  ],
  DeletionProtected: [
    [
      '… which has deletion protection',
      'You can stop etcd, but to delete its data you have to turn deletion protection off first (docs/protect/deletion-protection.md).',
      'If the message says that the member was healthy at the last check, and the member has just failed or been removed, retry for a minute.',
      'If you deleted etcd by mistake, apply its manifests again. It restarts with the data on its PVCs.',
      'If you mean to delete the data: `kubectl patch etcdguard NAME -n NS --type=merge -p \'{"spec":{"policy":{"deletionProtection":false}}}\'`, then retry. Turn deletion protection on again if you keep this cluster. The PVCs of a running etcd cluster also need spec.suspend: true, which the command in the denial sets.',
      'If Argo CD or Flux manages the EtcdGuard, set deletionProtection: false in Git instead. Let that commit sync, and delete etcd in a later commit.',
      "If `kubectl patch` is Forbidden, as it is for a namespace's admin, use break-glass instead (docs/operate/remove-etcd.md#if-you-may-not-change-the-etcdguard).",
    ],
  ],
  Locked: [
    [
      'denied by ExclusiveLock NAME',
      "The message has the lock's reason, and who may make changes.",
      'Ask whoever created the lock: `kubectl get exclusivelocks -n NS`.',
    ],
  ],
  Busy: [
    [
      'etcd-guard is busy',
      'This happens when the pods or PVCs of many etcd clusters are evicted or deleted at once. A dry run gets the same message with the reason InternalError, and is not retried.',
      'Leave the drain running: it retries by itself.',
      'Repeat a deletion. If kubectl shows this message, it has already retried ten times.',
      'If drains or deletions take too long, give etcd-guard more CPU or more replicas (docs/reference/performance.md#cpu).',
    ],
  ],
  InternalError: [
    [
      "etcd-guard can't find out …",
      'The message may also say "ran out of time". The API server does not respond to etcd-guard, or a permission or the CRD is missing.',
      'Retry. If the error persists, read the log: `kubectl logs -n etcd-guard deploy/etcd-guard`.',
    ],
  ],
};
