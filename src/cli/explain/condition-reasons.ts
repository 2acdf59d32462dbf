import type { DenialReason } from '../../decision/denial-reasons.ts';
import { formatGuardCommand, formatRetryCommand } from '../../decision/messages/guard-command.ts';
import { formatRepairLink } from '../../decision/messages/repair-page.ts';
import type { Explanations } from './explanations.ts';
import { SEE_REPLACEMENT_STEPS } from './replacement.ts';

// The texts that `etcd-guard explain` prints for the `reason` values of status conditions.

/** The consequence while policy.unknown is AllowUntilSeen and no quorum has been seen yet. */
const NOT_IN_FORCE = 'not in force yet: deletions pass unchecked until a quorum is seen';

const ROLLOUT_HELD = 'a rollout or a scale-down is blocked';
const RETRY_STEP = `Make the controller retry at once, instead of in up to 17 minutes: \`${formatRetryCommand({ namespace: 'NS', name: 'POD' })}\`.`;

/** Explains a rollout that is held up by a denial with this reason. */
function explainHeldRollout(reason: DenialReason, cause: string): Explanations[string] {
  return [
    ROLLOUT_HELD,
    `etcd-guard refuses a StatefulSet's next pod: ${cause}. The condition Progressing quotes the refusal.`,
    `Remove the cause: see ${reason}.`,
    RETRY_STEP,
  ];
}

/** The problems that the REASON column of `kubectl get etcdguards` can show, most severe first. */
export const FAILURE_REASONS: Explanations & Explanations<`RolloutHeld${DenialReason}`> = {
  ClaimTerminating: [
    'the data of some members is lost when their pods end',
    "Their PersistentVolumeClaim is being deleted, is lost or is gone. They keep answering until their pods end, but don't count towards the quorum when another pod is to be deleted.",
    'If `kubectl get etcdguards -n NS` shows ClaimOwnerDeleted, nothing is deleted yet: see that reason instead.',
    `Save a snapshot now, then replace these members (${SEE_REPLACEMENT_STEPS}).`,
  ],
  ClaimOwnerDeleted: [
    'the garbage collector is waiting to delete PVCs with data',
    "The StatefulSet, pod or operator's object that owns these PVCs is deleted. The garbage collector keeps retrying, and deletes the PVCs as soon as nothing refuses that. Members that run on them again don't count towards the quorum when a pod is to be deleted.",
    "To keep them, remove their owner references with the command in the condition's message: `kubectl describe etcdguard NAME -n NS`.",
    'To delete them, turn deletion protection off (docs/deletion-protection.md).',
  ],
  Suspended: [
    'nothing is protected, on purpose',
    'This etcd is being shut down (spec.suspend is true): each of its pods may be deleted.',
    `Before you start it again: \`kubectl patch etcdguard NAME -n NS --type=merge -p '{"spec":{"suspend":false}}'\`.`,
  ],
  NamespaceNotLabelled: [
    'nothing is protected',
    "The namespace lacks the label, so the API server does not call etcd-guard for it. The other columns still show etcd's health, and how many members it could spare.",
    "Run the command in the condition's message: `kubectl describe etcdguard NAME -n NS`.",
  ],
  WebhookNotRegistered: [
    'nothing is protected',
    "etcd-guard's webhook configuration is missing, so the API server does not call it in any namespace.",
    'Restore it by an upgrade, even to the same version (docs/upgrading.md#upgrade).',
  ],
  NoSignOfEtcd: [
    'only evictions are judged',
    "These pods don't look like etcd, so the API server does not ask etcd-guard before it deletes them.",
    "Run the command in the condition's message, which adds a label that marks them as etcd: `kubectl describe etcdguard NAME -n NS`.",
  ],
  Invalid: [
    'deletions of its pods are refused',
    'The spec is invalid, for example handOff: [Eviction] or a selector that no pod can match. etcd-guard normally refuses such a spec. This spec was stored while no replica of etcd-guard answered, or under an earlier version.',
    'Correct the field that the message names.',
    'To list a user in handOff whose name resembles Evictions or Controllers, use one of their groups: group:NAME.',
  ],
  OverlapsAnotherGuard: [
    'deletions of the pods are refused',
    'Two EtcdGuards select the same pods.',
    'Narrow one selector, or delete one EtcdGuard.',
  ],
  NoPodSelected: [
    'nothing is protected by it',
    'No pod matches the selector in the message.',
    'Correct spec.selector, or start the pods.',
  ],
  PodsNotRead: [
    'its pods are not known',
    "etcd-guard can't list the pods.",
    "Read etcd-guard's log, which names the missing permission.",
  ],
  NotInForceConnectionRefused: [
    NOT_IN_FORCE,
    'Nothing listens at the address and port that etcd-guard connects to.',
    "Name etcd's client port in spec.members.port.",
    "An etcd that is embedded in another program may listen on loopback only, whatever ports its pod declares. It can't be protected: `kubectl label statefulset NAME -n NS etcd-guard.io/protect=disabled`, or delete an EtcdGuard that you wrote.",
  ],
  NotInForceNoAnswer: [
    NOT_IN_FORCE,
    "Members don't answer: they don't run, have no address, or their connections are reset or time out.",
    'See whether the pods run: `kubectl get pods -n NS -o wide`.',
    "If they do, open the network from the namespace etcd-guard to etcd's client port: look at NetworkPolicies and service meshes.",
  ],
  NotInForceTLS: [
    NOT_IN_FORCE,
    'The members and etcd-guard do not agree on TLS.',
    `Name the CA, and the client certificate where etcd demands one, in spec.members.tls: \`${formatGuardCommand('init -n NS')}\` finds both.`,
  ],
  NotInForceLogin: [
    NOT_IN_FORCE,
    'The members refuse the user, or ask for one.',
    'Name user and password in spec.members.auth.',
  ],
  NotInForceNotAsked: [
    NOT_IN_FORCE,
    "etcd-guard can't log in to etcd: a Secret is missing, wrong, or may not be read.",
    'Correct the Secret that the message names.',
    'The component deploy/webhook/components/secrets grants the permission to read it.',
  ],
  NotInForceNoQuorum: [
    NOT_IN_FORCE,
    'Members answer, but no quorum of them gives one member list and one leader.',
    'If each pod runs an etcd of its own, delete the EtcdGuard: there is no quorum to protect.',
    'Otherwise check whether etcd itself has a leader, and bring back the members that the message names.',
  ],
  CorruptAlarm: [
    'etcd refuses writes',
    "etcd has found that the data of its members differs, and has raised a CORRUPT alarm. The alarm stays until it is disarmed, even if the member is replaced. While the alarm names no member, no voter's data may be deleted, and leadership is not handed off.",
    'Find the member whose hash differs from the others: `etcdctl endpoint hashkv --cluster`. On etcd 3.6 the alarm may name a healthy follower.',
    `Remove that member, run \`etcdctl alarm disarm\`, then replace it: ${formatRepairLink('an-alarm-is-raised')}.`,
  ],
  NoSpaceAlarm: [
    'etcd refuses writes',
    "A member's database has reached its quota, and etcd has raised a NOSPACE alarm. The alarm stays until it is disarmed, even if the member is replaced. Reads and deletions of keys still work, and pods are judged as usual.",
    `Compact and defragment, or raise the quota, then run \`etcdctl alarm disarm\`: ${formatRepairLink('an-alarm-is-raised')}.`,
  ],
  RolloutHeldUnverifiable: explainHeldRollout(
    'Unverifiable',
    "it can't judge etcd, for example after a change of its CA",
  ),
  RolloutHeldQuorumLost: explainHeldRollout('QuorumLost', 'etcd has no leader'),
  RolloutHeldQuorumAtRisk: explainHeldRollout('QuorumAtRisk', "etcd can't spare that member"),
  RolloutHeldLeaderProtected: explainHeldRollout('LeaderProtected', 'the pod leads, and leadership is not handed off'),
  RolloutHeldAmbiguousGuard: explainHeldRollout('AmbiguousGuard', 'two EtcdGuards select the pod'),
  RolloutNotRetried: [
    ROLLOUT_HELD,
    'etcd-guard has held up a StatefulSet, and would now allow the deletion of its next pod. The controller doubles its wait after each refusal, and has not tried again yet.',
    RETRY_STEP,
    'If the pod still stays, something else refuses its deletion: `kubectl describe statefulset NAME -n NS`.',
  ],
  NotAsked: [
    "deletions can't be judged",
    "etcd-guard can't log in to etcd: a Secret is missing, wrong, or may not be read. etcd itself may be healthy.",
    'Correct the Secret that the message names.',
    'The component deploy/webhook/components/secrets grants the permission to read it.',
  ],
  NoAgreedMemberList: [
    "deletions can't be judged",
    'Too few members answer with the same member list.',
    "Bring back the members that don't answer; the message has each member's answer. If all of them time out while their pods run, check NetworkPolicies first.",
    `To see which members answer now: \`${formatGuardCommand('status -A')}\`.`,
  ],
  SeveralMemberLists: [
    "deletions can't be judged",
    'The pods belong to several clusters, each with a quorum. The message says which pod answers for which.',
    `Before you replace a pod, check which cluster has your data. It may be the smaller one: ${formatRepairLink('a-member-has-founded-its-own-cluster')}.`,
    'If you have just added replicas, scale back. Not every chart can add members.',
    'If they are two separate clusters, narrow spec.selector to the pods of one.',
  ],
  NoLeader: [
    'the quorum is lost',
    'Voters answer, but none reports a leader. During an election that is normal for some seconds.',
    "If it lasts, bring back the members that don't answer. The message names them.",
  ],
  LeaderUnclear: [
    "deletions can't be judged",
    'No quorum of voters agrees on a leader, as during an election.',
    'If it lasts, check the members that the message names.',
  ],
  ServiceMissing: [
    'clients may fail, and a member that restarts may not rejoin',
    'The headless Service that gives the pods their DNS names does not exist: the serviceName of their StatefulSet, or their spec.subdomain. Open connections keep working, and etcd-guard asks members at their IPs, so the other columns may look healthy.',
    'Apply the manifests of this etcd again. After a failed `helm uninstall`: `helm rollback RELEASE REVISION -n NS`, with the last revision of `helm history RELEASE -n NS`.',
    'If this etcd has never had that Service, create it with `clusterIP: None` and the selector of the pods.',
  ],
  NotAllVotersHealthy: [
    'fewer pods may be deleted, or none',
    'A leader is confirmed, but not every voter is healthy.',
    'Check the members that the message names, with the cause for each. One without a pod counts as down, even if it runs elsewhere.',
    `Replace any member that can't rejoin (${SEE_REPLACEMENT_STEPS}).`,
  ],
  TooFewVoters: [
    'no pod may be deleted',
    'All voters are healthy, but there are only one or two: etcd stops as soon as one is lost. Perhaps the cluster has shrunk.',
    'Add members until there are three, one at a time: `etcdctl member add NAME --peer-urls=URL`, then start it. A chart may have a value for that, but a scale alone adds no member. The message names pods that run no member.',
  ],
  VotersLost: [
    'a quorum of the expected voters has to remain',
    'All voters are healthy, but members were removed, so etcd has fewer voters than expected. The expected number is spec.members.voters if that is set. Otherwise it is the earlier number of voters, capped at the replicas of the StatefulSet. A healthy voter may be deleted only if a quorum of that number remains.',
    'Add the missing members, one at a time: `etcdctl member add NAME --peer-urls=URL`, then start it.',
    'If you want fewer members, lower the replicas of the StatefulSet, or spec.members.voters if that is set.',
  ],
  LearnerNotInSync: [
    'deletions are judged as usual',
    'All voters are healthy, but a learner does not answer, or has not caught up with the leader. It has no vote until it is promoted, so the cluster has fewer voters than planned. That is normal for some minutes after it was added.',
    'If it lasts, check the learner that the message names: whether it runs, its log, and its peer URL in `etcdctl member list`.',
    'Once it has caught up, promote it: `etcdctl member promote` with its id from `etcdctl member list`.',
    'If it is not needed any more: `etcdctl member remove` with its id.',
  ],
  InjectionNotInstalled: [
    'nothing is injected into new pods',
    'The EtcdGuard has spec.inject, but the component injection is not installed. Protection does not depend on it.',
    'Set injection.enabled=true of the chart, or add the component deploy/webhook/components/injection to your kustomization. Then restart the pods: `kubectl rollout restart statefulset NAME -n NS`.',
  ],
  DataNotPersistent: [
    'deletions are judged as usual',
    "The pods that the message names keep etcd's data on no volume that outlives them: on an emptyDir, an ephemeral volume, or in the container. A member whose pod is drained or deleted comes back empty. With one member that is all of the data, and policy.quorum Warn allows it. An only member on a hostPath is reported too, unless a nodeSelector or a node affinity ties it to its node: its data stays behind when the pod moves.",
    'Save a snapshot first, and copy it out of the pod: any change of the template replaces the pods.',
    'Mount a PersistentVolumeClaim, and point --data-dir at it. A StatefulSet has to be created anew to get volumeClaimTemplates.',
    'Nothing, if this etcd holds only data that you can do without.',
  ],
  QuorumOnOneNode: [
    'deletions are judged as usual',
    'One node runs so many voters that the others do not make a quorum: etcd stops if that node is lost. Another node is Ready, not cordoned, and has no taint that this node lacks. etcd-guard needs the permission to list nodes to see that.',
    'Give the pods a podAntiAffinity or a topologySpreadConstraint on kubernetes.io/hostname. It takes three nodes to survive the loss of any one.',
    'A member on a local volume stays on its node: to move it, replace the member and its volume.',
  ],
};

/** The remaining condition reasons, which are healthy states or consequences of a failure above. */
const OTHER_REASONS: Explanations = {
  NotReachable: [
    'not known',
    'It is not known whether etcd is healthy, or could lose a member, because the condition Reachable is not True.',
    'See the reason of the condition Reachable.',
  ],
  FieldsIgnored: [
    'accepted',
    'The spec has fields that this version of etcd-guard does not know, and ignores.',
    'Upgrade etcd-guard, or remove the fields that the message names.',
  ],
  CertificatesNotChecked: [
    'accepted',
    "The EtcdGuard is valid, but accepts any certificate from the members, because spec.members.tls.insecureSkipVerify is set. A server that answers at a member's address can then lie about who leads.",
    'Nothing, if the members use self-signed certificates (--auto-tls): there is no CA to verify them.',
    'Otherwise name the CA in spec.members.tls.ca and remove insecureSkipVerify.',
  ],
  NoEtcdInName: [
    'accepted',
    'With autoProtect.failurePolicy=FailForEtcd, evictions and PVC deletions are refused while etcd-guard is late or down only if "etcd" is in the name of the pod or PVC. The message lists those that pass unchecked meanwhile. While etcd-guard answers, they are protected like any other.',
    'Set autoProtect.failurePolicy=Fail, which refuses all evictions and PVC deletions in these namespaces meanwhile.',
    'Or give this etcd a PodDisruptionBudget, which keeps its quorum in drains.',
  ],
  Accepted: ['all is well', 'The EtcdGuard is valid, selects pods, and the API server asks about their deletions.'],
  QuorumSeen: ['all is well', "A quorum of this etcd has been seen, so deletions that can't be judged are refused."],
  ClaimsProtected: ['all is well', 'Deletion protection is on, and keeps the PVCs that the message names.'],
  NoClaimRecorded: [
    'deletion protection keeps nothing',
    'Deletion protection is on, but no member whose data is on a PVC has answered yet.',
    'If the data is not on a PVC, move it to one: only PVCs can be protected.',
  ],
  QuorumAnswers: ['all is well', 'A quorum of voters answers with one member list.'],
  AllVotersHealthy: ['all is well', 'A leader is confirmed, and every voter is healthy.'],
  LossTolerated: ['all is well', 'There are enough voters to lose one, and no learner is behind.'],
};

/** Every reason that a condition of an EtcdGuard can have. */
export const GUARD_CONDITION_REASONS: Explanations = { ...FAILURE_REASONS, ...OTHER_REASONS };

const POD_READY = 'the pod is Ready once its containers are';
/**
 * The consequence when the member itself reports a failure. Unlike an unknown state, such a failure
 * also makes a Ready pod unready.
 */
const POD_NOT_READY = 'the pod is not Ready';
const READINESS_UNCHANGED = 'a new pod is not Ready yet, a Ready pod stays Ready';

const READ_MESSAGE_STEP = 'Read the message: `kubectl get pod POD -n NS -o yaml` has it, under status.conditions.';
const CLUSTER_STARTUP_STEP =
  'While a whole cluster starts: no pod can pass the gate before a quorum runs, so podManagementPolicy has to be Parallel, and the headless Service needs publishNotReadyAddresses: true.';

/** Every reason that the condition of a pod with the readiness gate can have. */
export const READINESS_GATE_REASONS: Explanations = {
  HealthyVoter: [
    POD_READY,
    'Its member is a healthy voter that has caught up with the leader.',
    'Nothing. If the pod is still not Ready, check its probes: `kubectl describe pod POD -n NS`.',
  ],
  Behind: [
    POD_NOT_READY,
    'Its member answers and follows the leader, but is spec.policy.maxRaftLag entries behind, or more. A rolling update waits for it.',
    `Wait, and watch LAG fall: \`${formatGuardCommand('status -A --watch')}\`.`,
    "If it does not fall, check the member's log, disk and network.",
    'If it keeps catching up and falling behind, because of a high write load, raise spec.policy.maxRaftLag.',
  ],
  Learner: [
    POD_NOT_READY,
    'Its member is a learner: it has no vote yet.',
    'Once it has caught up, promote it: `etcdctl member promote` with its id from `etcdctl member list`.',
  ],
  Unhealthy: [
    POD_NOT_READY,
    'Its member answers, but does not follow the confirmed leader, gives another member list, or has a CORRUPT alarm.',
    READ_MESSAGE_STEP,
    'If it follows no leader or another one, check its log, and the network between the members. After an election this ends within seconds.',
    `Replace a CORRUPT member (${SEE_REPLACEMENT_STEPS}).`,
  ],
  NotAMember: [
    POD_NOT_READY,
    'Its member answers, but the member list does not have it: it was removed, was never added, or has the data of another cluster.',
    'Compare the id in the message with `etcdctl member list`.',
    'If it was removed on purpose, there is one pod too many: scale the StatefulSet down.',
    'Otherwise add it again (`etcdctl member add`), and start it with an empty data directory.',
  ],
  NoAnswer: [
    READINESS_UNCHANGED,
    'Its member does not answer etcd-guard, or denies access; the message has the cause. That is normal while etcd starts.',
    READ_MESSAGE_STEP,
    "If it lasts, read etcd's log: `kubectl logs POD -n NS`.",
    `If no member answers etcd-guard, check spec.members of the EtcdGuard (port, TLS, user) and the network: \`${formatGuardCommand('status -A')}\`.`,
  ],
  NoMemberList: [
    READINESS_UNCHANGED,
    'Its member answers, but no quorum of voters agrees on a member list.',
    CLUSTER_STARTUP_STEP,
    `If it lasts, bring back the members that don't answer: \`${formatGuardCommand('status -A')}\`.`,
  ],
  NoLeader: [
    READINESS_UNCHANGED,
    'Its member answers, but no quorum of voters agrees on a leader. During an election that is normal for some seconds.',
    CLUSTER_STARTUP_STEP,
    `If it lasts, bring back the members that don't answer: \`${formatGuardCommand('status -A')}\`.`,
  ],
};

/** Every reason that a condition of an ExclusiveLock can have, in the order of its conditions. */
export const LOCK_CONDITION_REASONS: Explanations = {
  InvalidSpec: [
    'the lock is enforced as far as it can be read, or has no effect',
    "Part of the spec can't be read: it was written by a newer version, or admitted by an API server before 1.25. The readable part is enforced, and refusals name the rest. Without a readable selector the lock has no effect, and InForce says InvalidSpec, too.",
    'Correct the field that the message names.',
  ],
  ImpossibleSelector: [
    'the lock has no effect',
    'No labels can match the selector.',
    'Correct spec.selector; the message names the label.',
  ],
  UnknownResource: [
    'the resource is not locked',
    'The API server has no namespaced resource of that name.',
    'Correct spec.resources: plural names in lower case, with their group, such as statefulsets.apps. The message has a suggestion.',
  ],
  Accepted: [
    'the spec is valid',
    'All of it can be read, and the API server has every resource that it names.',
    'Nothing. The condition InForce says whether the lock has an effect now.',
  ],
  Terminating: ['the lock has no effect', 'It is being deleted. A finalizer may still keep the object.'],
  Expired: ['the lock has no effect', 'Its spec.until has passed.', 'Delete it, or extend spec.until.'],
  NamespaceNotLabelled: [
    'the lock has no effect',
    'The namespace lacks the label, so the API server does not call the webhook for locks.',
    "Run the command in the condition's message: `kubectl describe exclusivelock NAME -n NS`.",
  ],
  ResourceNotAsked: [
    'some of its resources are not locked',
    'The webhook for locks does not cover every resource that the lock names.',
    "Name it in the chart's value exclusiveLocks.resources, or in a patch of your kustomization (docs/locks.md#more-kinds). Or remove it from spec.resources.",
  ],
  WebhookNotRegistered: [
    'no lock has an effect',
    'There is no webhook configuration for locks: their component is not installed.',
    'Set exclusiveLocks.enabled=true of the chart, or add the component deploy/webhook/components/exclusive-locks to your kustomization.',
  ],
  Warns: [
    'changes by others are allowed with a warning',
    'The lock is in force, and its enforcement is Warn.',
    'Set spec.enforcement to Deny once no legitimate user gets the warning.',
  ],
  Enforced: ['changes by others are refused', 'The lock is in force.'],
  NotCounted: [
    'locked, but not counted',
    'MATCHED leaves out resources that etcd-guard has no permission to list, such as Secrets (the permission to list Secrets would also reveal their contents). While the lock is in force, these resources are locked too.',
    'Nothing. To count resources of your own, grant list for them.',
  ],
  Counted: ['MATCHED is complete', 'It counts everything that the lock covers.'],
};
