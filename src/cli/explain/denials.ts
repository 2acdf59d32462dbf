import type { DenialReason } from '../../decision/denial-reasons.ts';
import { formatGuardCommand } from '../../decision/messages/guard-command.ts';
import { formatRepairLink } from '../../decision/messages/repair-page.ts';
import { SEE_REPLACEMENT_STEPS } from './replacement.ts';

/**
 * One kind of denial, as `etcd-guard explain` prints it: how its message starts, its cause, and the steps to take.
 * In the heading, words in capitals and … stand for any text.
 */
export type DenialCase = readonly [heading: string, cause: string, ...next: string[]];

/** The kinds of denial by reason, in the order of docs/refused.md. */
export const DENIALS: Readonly<Record<string, readonly DenialCase[]> & Record<DenialReason, readonly DenialCase[]>> = {
  LeaderProtected: [
    [
      'POD leads etcd cluster NAME',
      'All writes pass through this member. If the message continues with "and can\'t be …", the quorum needs it as well: see QuorumAtRisk. If it says that leadership is not handed off, see CorruptAlarm.',
      'Evict it, with the command in the message or by `kubectl drain`: leadership is moved first.',
      `Or move leadership yourself, then retry: \`${formatGuardCommand('handoff POD -n NS --yes')}\`.`,
    ],
    [
      '… MEMBER did not serve a linearizable read',
      'That member answers, but applies no writes, as when its disk stalls. The quorum needs the others, and leadership is not moved.',
      'Check its disk and its log. The pod of MEMBER may be deleted while the others are healthy.',
    ],
    [
      'POD claims to lead etcd cluster NAME',
      'It has just won or lost an election, or it is cut off from the others.',
      'Retry in a few seconds.',
    ],
    [
      'Leadership of etcd cluster NAME is being handed to POD',
      'The leader is being evicted, and this member takes over.',
      'Retry in a few seconds.',
    ],
  ],
  QuorumAtRisk: [
    [
      'POD has to wait',
      'Nothing is broken: another member is starting, is being deleted, or was just allowed to go. If its pod is not deleted after all, that member counts as healthy again after two minutes.',
      `Retry once that member is healthy. To wait for it: \`${formatGuardCommand('wait POD -n NS --for=deletable --timeout=5m')}\`.`,
    ],
    [
      "… MEMBER doesn't answer",
      'Another member is down, or etcd-guard is cut off from it.',
      'Check its pod, node and network: `kubectl describe pod MEMBER -n NS`. The pod of MEMBER may be deleted while the others are healthy.',
    ],
    [
      '… MEMBER is down',
      "Another member's container has exited, or its pod waits for a cordoned node.",
      'Uncordon that node, or read why it exited: `kubectl logs MEMBER -n NS`.',
      'If a new template fixes it, delete its pod: a rollout begins at the highest ordinal, and may not get that far.',
      `Only if the log says that it can't rejoin (its data is lost or broken, or it was removed), replace it (${SEE_REPLACEMENT_STEPS}).`,
    ],
    [
      '… MEMBER is not healthy',
      'Another member answers, but lags, has a CORRUPT alarm, disagrees with the others, or refuses etcd-guard.',
      `Lag resolves by itself. For the other causes: \`${formatGuardCommand('status -n NS')}\`.`,
      `If it keeps listing members that the others don't, as after an upgrade to etcd 3.6, replace it (${SEE_REPLACEMENT_STEPS}).`,
    ],
    [
      '… no pod, and StatefulSet NAME … will make none',
      'etcd still counts a member whose ordinal is at or above the replicas, as after a scale-down.',
      `Remove the member with the command in the message, or scale up. See ${formatRepairLink('a-member-will-never-come-back')}.`,
    ],
    [
      '… MEMBER has no pod',
      'etcd still counts a member whose pod is gone or is not selected by the EtcdGuard, or that runs elsewhere.',
      'Unless the pod is about to be created, scale the StatefulSet up again, or compare spec.selector with `kubectl get pods -n NS --show-labels`.',
      'Only if the member is gone for good, and `etcdctl endpoint status --cluster` shows that it runs nowhere: `etcdctl member remove ID`.',
      "Members elsewhere are not supported. While there are any, or to let a tool such as a virtual cluster's syncer remove etcd, set spec.suspend of its EtcdGuard.",
    ],
    [
      '… StatefulSet NAME has updateStrategy Recreate',
      'It creates no pod until all outdated pods are gone, and the quorum needs those pods.',
      'Set its updateStrategy to RollingUpdate. Or, to stop etcd, set spec.suspend of its EtcdGuard until all pods are new.',
    ],
    ["… MEMBER can't be asked", 'Two pods have the same address.', 'Correct spec.members.addresses of the EtcdGuard.'],
    [
      '… MEMBER would lose its data with its pod',
      "Another member's PersistentVolumeClaim is being deleted, or its owner is.",
      'If its owner is deleted, run the `kubectl patch pvc` in the message. Otherwise replace that member first: see ClaimTerminating.',
    ],
    [
      '… the node of MEMBER is still drained, or down',
      'Another control-plane node has no running stand-in, so it may reboot at any moment.',
      'Once it is back: `kubectl uncordon NODE`.',
    ],
    [
      '… a cluster of … can spare none',
      'With one or two voters, the quorum is all of them.',
      'Add members with `etcdctl member add`. Not every chart can add members: more replicas may form a second cluster. Or accept that etcd stops until the pod is back: set spec.policy.quorum of the EtcdGuard to Warn.',
      'If its pod runs with --force-new-cluster, first take that out of the template, and restart the pod with break-glass. Its next start would drop the new members.',
    ],
    [
      '… only N of M expected voters are members',
      'Members were removed from etcd, and not yet replaced. Some charts do that whenever a pod restarts.',
      "Wait for the members that restart. Otherwise add them again, or lower the StatefulSet's replicas or spec.members.voters.",
    ],
    [
      '… a PodDisruptionBudget or another webhook refused it',
      'etcd-guard allowed this pod more than a minute ago, and it is still there. Meanwhile the pods of other members may be deleted instead.',
      'Look at `kubectl get pdb -n NS`, and retry when the message says, or once another pod has become Ready.',
    ],
    [
      '… StatefulSet NAME … would stop etcd cluster NAME',
      'Or "would leave … too few voters". The change would remove more pods than etcd can spare: it scales, renumbers or deletes the StatefulSet, or sets a new template with updateStrategy Recreate.',
      'For fewer members, remove them from etcd first. To keep the pods of a StatefulSet that you delete, add --cascade=orphan. To replace them one at a time, set updateStrategy to RollingUpdate.',
      `To stop etcd, suspend its EtcdGuard, then retry: \`kubectl patch etcdguard GUARD -n NS --type=merge -p '{"spec":{"suspend":true}}'\`.`,
    ],
  ],
  QuorumLost: [
    [
      'etcd cluster NAME has no leader',
      'An election takes seconds. If it lasts, too few members run, and etcd takes no writes.',
      "Bring back the members that don't answer. Their pods can be deleted once they are known to be down.",
      `If they are lost for good, restore etcd from a survivor or a snapshot with etcd-guard restore: ${formatRepairLink('the-quorum-is-lost')}.`,
    ],
    [
      '… Its node NODE is not Ready',
      'A pod on a lost node may go while etcd has no leader, unless its data would stay behind or etcd may still be running. The message says which.',
      'Bring the node back.',
      'Only once that machine is off for good: `kubectl taint node NODE node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`. That frees each pod whose data outlives it. Members on a hostPath then start empty, and have to be replaced or restored.',
    ],
  ],
  Unverifiable: [
    [
      "etcd-guard can't reach etcd cluster NAME",
      "No member answers: etcd is down, or etcd-guard's connection settings are wrong. A timeout where etcd once answered points to the network.",
      'See whether the pods run: `kubectl get pods -n NS`.',
      'If they run but none is Ready, read their logs. If a new pod would fix it, use break-glass on one pod: data on a PVC stays.',
      `If they are Ready, check NetworkPolicies, and compare spec.members with what \`${formatGuardCommand('init -n NS')}\` prints.`,
    ],
    [
      '… worked before …',
      "Members reject etcd-guard's certificate or login: a certificate has expired or is revoked, or the CA or the password has changed.",
      "If the message says that etcd rejects etcd-guard's client certificate, give the EtcdGuard another. etcd needs no restart for that.",
      `Otherwise follow ${formatRepairLink('the-certificate-authority-or-the-password-changes')}. If etcd has to restart, set spec.suspend of its EtcdGuard until it has restarted.`,
      'A controller that was refused waits up to 17 minutes. The message has the command that makes it retry at once.',
    ],
    [
      "Can't tell whether etcd cluster NAME can spare POD",
      "The message then gives the cause: members disagree or can't serve a read, time ran out, a Secret is unusable, or the reservation could not be written.",
      `If the message says that voters may run elsewhere, and they do, set spec.suspend of the EtcdGuard. Otherwise retry, and see what each member answers: \`${formatGuardCommand('status -n NS')}\`.`,
    ],
    [
      "… StatefulSet NAME … is refused: etcd cluster NAME can't be judged",
      'The StatefulSet would lose pods, and it is not known whether etcd can spare them.',
      'As above. To stop this etcd anyway, set spec.suspend of its EtcdGuard.',
    ],
    [
      '… the last good copy …',
      'The request would delete data that the other voters may not have: they have a lower raft index or another cluster id. No policy allows that.',
      `If the others came back empty, keep this data and restore etcd from it: ${formatRepairLink('a-survivor-has-the-data')}.`,
      'If you restored etcd or created it anew on purpose, set spec.suspend of its EtcdGuard, retry, then set it back.',
      'If the message names a CORRUPT alarm instead, see CorruptAlarm.',
    ],
  ],
  AmbiguousGuard: [
    [
      'POD is selected by N EtcdGuards',
      'Their selectors overlap. For a StatefulSet the message says "N EtcdGuards select its pods".',
      'Change them so that only one matches, or delete the others.',
    ],
  ],
  DataInUse: [
    [
      'PersistentVolumeClaim PVC holds the data of POD',
      'A member that comes back empty under its old id exits at once, or votes and can lose acknowledged writes.',
      'If the message says that etcd needs or may need this copy, repair the other members first.',
      `If etcd is healthy, replace the member (${SEE_REPLACEMENT_STEPS}). The message has the commands filled in, if the pod shows how it starts.`,
      'If an operator runs the pods without a StatefulSet, have the operator replace the member.',
      "If the message says that etcd-guard can't talk to a member whose pod is Ready, check its certificate, the login and the network first.",
      'To remove the whole etcd, first set spec.suspend of its EtcdGuard. If it is scaled to 0 already, retry once its pods are gone.',
    ],
  ],
  DeletionProtected: [
    [
      'which has deletion protection',
      'You may stop etcd, but to delete its data you have to turn deletion protection off first (docs/deletion-protection.md).',
      'If this was a mistake, apply etcd again: it starts on its PVCs.',
      `If you mean to delete the data: \`kubectl patch etcdguard NAME -n NS --type=merge -p '{"spec":{"policy":{"deletionProtection":false}}}'\`, then retry. Turn it on again if you keep this etcd. Where Argo CD or Flux manages the EtcdGuard, set the field in an earlier commit.`,
      "If that is Forbidden: it takes the ClusterRole etcd-guard-edit, which a namespace's admin does not have (docs/deletion-protection.md#delete-an-etcd-with-its-data).",
    ],
  ],
  Locked: [
    [
      'denied by ExclusiveLock NAME',
      "The message has the lock's reason, and who may make changes.",
      'Ask whoever set it: `kubectl get exclusivelocks -n NS`.',
    ],
  ],
  InternalError: [
    [
      "Refused, since etcd-guard can't find out …",
      'Or "ran out of time". The API server does not answer etcd-guard, or a permission or the CRD is missing.',
      'Retry. If it lasts: `kubectl logs -n etcd-guard deploy/etcd-guard`.',
    ],
  ],
};
