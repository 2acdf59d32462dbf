import type { DenialReason } from '../../decision/denial-reasons.ts';
import { CREDENTIALS_LINK } from '../../decision/messages/by-metrics.ts';
import {
  describeLocalInit,
  formatGuardCommand,
  formatInitCommand,
  formatRetryCommand,
} from '../../decision/messages/guard-command.ts';
import { ADD_MEMBER_LINK, formatRepairLink } from '../../decision/messages/repair-page.ts';
import { describeChartUpgrade } from '../../text/chart-value.ts';
import type { Explanations } from './explanations.ts';
import { ON_OWN_MACHINE } from '../../decision/messages/replace-command.ts';
import { LOST_NODE_STEP, LOST_QUORUM_NODES_STEP, REMOVED_MEMBER_STEPS, SEE_REPLACEMENT_STEPS } from './replacement.ts';

// The texts that `etcd-guard explain` prints for the `reason` values of status conditions.

/** The consequence while policy.unknown is AllowUntilSeen and no quorum has been seen yet. */
const NOT_IN_FORCE = 'not enforcing yet: deletions are allowed without a check until a quorum is seen';

const LOCAL_INIT = describeLocalInit({ namespace: 'NS', name: 'NAME' });
/** The ways to give etcd-guard the credentials of an etcd cluster that auto-protect has found. */
export const FULL_PROTECTION_STEPS = [
  `To let etcd-guard read all Secrets, ${describeChartUpgrade('autoProtect.secrets=true')}.`,
  `To let it read only the Secret with the password that etcd's pods use, if etcd has no TLS: \`${formatInitCommand({ namespace: 'NS', name: 'NAME' })}\`.`,
  `To let it read only the Secrets of any other cluster, ${LOCAL_INIT}.`,
] as const;
export const METRICS_STEP =
  "To protect the leader and the quorum without credentials, let etcd-guard reach etcd's metrics: the client port if it has no TLS, or else an http:// URL in --listen-metrics-urls.";
const BY_METRICS =
  "etcd-guard can't log in to etcd or can't reach its client port, and protects the leader and the quorum by reading etcd's pages /metrics and /health.";
const WITH_CREDENTIALS = `Credentials would add leadership transfers, alarms, the check for the last good copy, and the commands replace and handoff: ${CREDENTIALS_LINK}.`;
const SEE_NEEDS_SECRETS = 'If the condition Accepted has the reason NeedsSecrets, see NeedsSecrets instead.';

const ROLLOUT_HELD = 'a rollout or a scale-down is blocked';
const RETRY_STEP = `Make the controller retry at once, instead of in up to 17 minutes: \`${formatRetryCommand({ namespace: 'NS', name: 'POD' })}\`.`;

/** Explains a rollout that is held up by a denial with this reason. */
function explainHeldRollout(reason: DenialReason, cause: string): Explanations[string] {
  return [
    ROLLOUT_HELD,
    `etcd-guard denies the deletion of a StatefulSet's next pod, because ${cause}. The condition Progressing quotes the denial.`,
    `Fix the cause: see ${reason}.`,
    RETRY_STEP,
  ];
}

/** The problems that the REASON column of `kubectl get etcdguards` can show, most severe first. */
export const FAILURE_REASONS: Explanations & Explanations<`RolloutHeld${DenialReason}`> = {
  ClaimTerminating: [
    'some members will lose their data when their pods are deleted',
    "The PVCs of these members are being deleted, are lost, or no longer exist. The members keep responding until their pods are deleted, but don't count towards the quorum when etcd-guard checks the deletion of another pod.",
    'If `kubectl get etcdguards -n NS` shows ClaimOwnerDeleted, nothing is deleted yet: see that reason instead.',
    `Save a snapshot now, then replace these members (${SEE_REPLACEMENT_STEPS}).`,
  ],
  ClaimOwnerDeleted: [
    'the garbage collector is waiting to delete PVCs with data',
    "The StatefulSet, pod or custom resource that owns these PVCs was deleted. The garbage collector keeps retrying, and deletes the PVCs as soon as nothing denies that. Members that use these PVCs again don't count towards the quorum when etcd-guard checks a deletion.",
    "To keep the PVCs, remove their owner references with the command in the condition's message: `kubectl describe etcdguard NAME -n NS`.",
    'After a scale-down with whenScaled: Delete, the StatefulSet recreates their pods only once you have run that command.',
    'A new etcd cluster of the same name can start on these PVCs, with the old data. To delete the data, stop etcd and turn deletion protection off (docs/operate/remove-etcd.md).',
  ],
  RestoreUnfinished: [
    'etcd may stay stopped until the restore ends',
    "A run of `etcd-guard restore`, or of its --undo, is still in progress or was interrupted. The StatefulSet's annotation etcd-guard.io/restore records it.",
    'If the restore is still running, wait for it.',
    `Otherwise run the same command again on your own machine, which resumes the restore. To see that command: \`${formatGuardCommand('status -A')}\`.`,
    'To go back to the old data instead, see docs/repair/lost-quorum.md#undo-a-restore.',
  ],
  Suspended: [
    'nothing is protected, on purpose',
    'This etcd cluster is being shut down (spec.suspend is true), so any of its pods can be deleted.',
    'Before you start the cluster again: `kubectl patch etcdguard NAME -n NS --type=merge -p \'{"spec":{"suspend":false}}\'`.',
  ],
  NeedsSecrets: [
    'at most the data is protected',
    "Auto-protect has no connection to etcd, usually because etcd requires a password or a client certificate that etcd-guard may not read. The condition's message has the cause, and the next step for it. etcd-guard can't check etcd by its metrics either: the pods serve none over plain HTTP, or they don't answer, or show no quorum yet. The EtcdGuard therefore keeps only the data. If its condition DeletionProtected is True, the PVCs and their namespace have deletion protection. The leader and the quorum are not protected: any pod can be deleted or evicted (docs/protect/auto-protect.md#with-and-without-credentials).",
    METRICS_STEP,
    ...FULL_PROTECTION_STEPS,
    'If etcd-guard may read all Secrets already, the credentials were not found or were rejected. The Events say why: `kubectl describe statefulset NAME -n NS`.',
  ],
  NamespaceNotLabelled: [
    'nothing is protected',
    "The namespace lacks the label etcd-guard.io/protect with the value enabled or auto, so the API server does not call etcd-guard for it. The other columns still show etcd's health, and how many members it could spare.",
    "Run the command in the condition's message: `kubectl describe etcdguard NAME -n NS`.",
    'In the namespace etcd-guard, the label has no effect, and uninstalling etcd-guard deletes that namespace. Move etcd to a namespace of its own.',
  ],
  WebhookNotRegistered: [
    'nothing is protected',
    "etcd-guard's webhook configuration is missing, so the API server does not call it in any namespace.",
    'Restore the webhook configuration by running an upgrade, even to the same version (docs/install/upgrading.md#upgrade).',
  ],
  NoSignOfEtcd: [
    'only evictions are checked',
    "These pods don't look like etcd, so the API server does not call etcd-guard before it deletes them.",
    "Run the command in the condition's message, which adds a label that marks them as etcd: `kubectl describe etcdguard NAME -n NS`.",
  ],
  Invalid: [
    'deletions of its pods are denied',
    'The spec is invalid, for example handOff: [Eviction] or a selector that no pod can match. etcd-guard normally rejects such a spec. This spec was stored without that check, for example while etcd-guard was down.',
    'Correct the field that the message names.',
    'To list a user in handOff whose name resembles Evictions or Controllers, use one of their groups: group:NAME.',
  ],
  OverlapsAnotherGuard: [
    'deletions of the pods are denied',
    'Two EtcdGuards select the same pods.',
    'Narrow one selector, or delete one EtcdGuard.',
  ],
  NoPodSelected: [
    'this EtcdGuard protects nothing',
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
    "Set etcd's client port in spec.members.port.",
    "If etcd is embedded in another program, it may listen only on loopback, whatever ports its pod declares. Such a cluster can't be protected. Exclude it with `kubectl label statefulset NAME -n NS etcd-guard.io/protect=disabled`, or delete the EtcdGuard if you created it yourself. Either ends the deletion protection of its PVCs.",
  ],
  NotInForceNoAnswer: [
    NOT_IN_FORCE,
    'The members are unreachable. They are not running, have no address, or their connections are reset or time out.',
    'Check whether the pods are running: `kubectl get pods -n NS -o wide`.',
    "If the pods are running, allow traffic from the namespace etcd-guard to etcd's client port. Check NetworkPolicies and service meshes.",
  ],
  NotInForceTLS: [
    NOT_IN_FORCE,
    "The TLS settings of the members and of the EtcdGuard don't match, or a service mesh closes the connections (docs/install/platforms.md#service-meshes).",
    `Set the CA in spec.members.tls, and a client certificate if etcd requires one. To find both, ${LOCAL_INIT}.`,
  ],
  NotInForceLogin: [
    NOT_IN_FORCE,
    'The members reject the user, or require authentication.',
    "If etcd's user has a password, set the user and the password in spec.members.auth (docs/reference/etcdguard.md#add-a-password).",
    `If etcd's user logs in by certificate, as in kamaji-etcd, the EtcdGuard needs that certificate. To find it, ${LOCAL_INIT}.`,
    'Keep the EtcdGuard, because it may protect PVCs. Letting etcd-guard read all Secrets does not change an EtcdGuard that you have applied yourself.',
  ],
  NotInForceNotAsked: [
    NOT_IN_FORCE,
    "etcd-guard can't authenticate to etcd. A Secret is missing or wrong, or etcd-guard has no permission to read it.",
    SEE_NEEDS_SECRETS,
    'Correct the Secret that the message names.',
    'Give etcd-guard a Role to read the Secret: docs/reference/etcdguard.md#members.',
  ],
  NotInForceNoQuorum: [
    NOT_IN_FORCE,
    'Members respond, but no quorum of them agrees on a member list and a leader.',
    'If each pod runs a separate etcd cluster, there is no quorum to protect. Keep the EtcdGuard only if its condition DeletionProtected is True.',
    'Otherwise check whether etcd itself has a leader, and bring back the members that the message names.',
  ],
  CorruptAlarm: [
    'etcd rejects writes',
    "etcd has found that the data of its members differs, and has raised a CORRUPT alarm. The alarm stays until it is disarmed, even if the member is replaced. While the alarm names no member, no voter's data can be deleted, and leadership is not transferred.",
    'Find the member whose hash differs from the others: `etcdctl endpoint hashkv --cluster`. On etcd 3.6 the alarm may name a healthy follower.',
    `Remove that member, run \`etcdctl alarm disarm\`, then replace it: ${formatRepairLink('an-alarm-is-raised')}.`,
  ],
  NoSpaceAlarm: [
    'etcd rejects writes',
    "A member's database has reached its quota, and etcd has raised a NOSPACE alarm. The alarm stays until it is disarmed, even if the member is replaced. Reads and deletions of keys still work, and pod deletions are checked as usual.",
    `Compact and defragment, or raise the quota, then run \`etcdctl alarm disarm\`: ${formatRepairLink('an-alarm-is-raised')}.`,
  ],
  RolloutHeldUnverifiable: explainHeldRollout(
    'Unverifiable',
    "it can't determine the state of etcd, for example after etcd's CA has changed",
  ),
  RolloutHeldQuorumLost: explainHeldRollout('QuorumLost', 'etcd has no leader'),
  RolloutHeldQuorumAtRisk: explainHeldRollout('QuorumAtRisk', "etcd can't spare that member"),
  RolloutHeldLeaderProtected: explainHeldRollout(
    'LeaderProtected',
    'the pod runs the leader, and leadership is not transferred',
  ),
  RolloutHeldAmbiguousGuard: explainHeldRollout('AmbiguousGuard', 'two EtcdGuards select the pod'),
  RolloutNotRetried: [
    ROLLOUT_HELD,
    'etcd-guard blocked a StatefulSet earlier, and would now allow the deletion of its next pod. The controller doubles its backoff after each denial, and has not retried yet.',
    RETRY_STEP,
    'If the pod is still not deleted, something else denies its deletion: `kubectl describe statefulset NAME -n NS`.',
  ],
  MetricsSilent: [
    "deletions can't be checked",
    "etcd-guard asks this etcd cluster by its metrics, and either no member's metrics answer, or those of a working member don't. etcd may be down or hang, or the network may block etcd-guard. Meanwhile etcd-guard denies the deletions that it can't check.",
    "Check etcd's pods, and whether a NetworkPolicy or a service mesh blocks etcd-guard: `kubectl get pods,networkpolicies -n NS`.",
  ],
  NotAsked: [
    "deletions can't be checked",
    "etcd-guard can't authenticate to etcd. A Secret is missing or wrong, or etcd-guard has no permission to read it. etcd itself may be healthy.",
    SEE_NEEDS_SECRETS,
    'Correct the Secret that the message names.',
    'Give etcd-guard a Role to read the Secret: docs/reference/etcdguard.md#members.',
  ],
  NoAgreedMemberList: [
    "deletions can't be checked",
    'Too few members respond with the same member list.',
    "Bring back the unreachable members. The message has each member's response. If all of them time out while their pods are running, check NetworkPolicies first.",
    LOST_QUORUM_NODES_STEP,
    `To see which members respond now: \`${formatGuardCommand('status -A')}\`.`,
  ],
  SeveralMemberLists: [
    "deletions can't be checked",
    'The pods belong to several clusters, each with a quorum. The message says which pod belongs to which cluster.',
    `Before you replace a pod, check which cluster has your data. It may be the smaller one: ${formatRepairLink('a-member-has-bootstrapped-its-own-cluster')}.`,
    'If you have just added replicas, scale back. Not every chart can add members.',
    'If they are two separate clusters, narrow spec.selector to the pods of one.',
  ],
  NoLeader: [
    'the quorum is lost',
    'Voters respond, but none of them reports a leader. During an election, that is normal for a few seconds.',
    'If this persists, bring back the unreachable members. The message names them.',
    LOST_QUORUM_NODES_STEP,
  ],
  LeaderUnclear: [
    "deletions can't be checked",
    'No quorum of voters agrees on a leader, as during an election.',
    'If this persists, check the members that the message names.',
  ],
  VolumesOfAnotherCluster: [
    'the cluster that responds may be empty',
    'One etcd cluster has a quorum, but the volumes of some pods hold the data of another cluster, which has no quorum. This happens when a member starts without its data and bootstraps a new cluster. The other columns describe only the cluster with the quorum.',
    `Before you add or replace a member, check which cluster has your data: ${formatRepairLink('a-member-has-bootstrapped-its-own-cluster')}.`,
    'If you restored or recreated the cluster on purpose, replace the members that the message names.',
  ],
  ServiceMissing: [
    'clients may fail, and a member that restarts may not rejoin',
    'The headless Service that gives the pods their DNS names does not exist: the serviceName of their StatefulSet, or their spec.subdomain. Open connections keep working, and etcd-guard connects to the members by IP address, so the other columns may look healthy.',
    'Apply the manifests of this etcd cluster again. After a failed `helm uninstall`, recreate all objects of the release: `helm rollback RELEASE REVISION -n NS`, with the last revision of `helm history RELEASE -n NS`.',
    'If this cluster has never had that Service, create it with `clusterIP: None` and the selector of the pods.',
  ],
  ReplacementUnfinished: [
    'etcd may have one voter less until the replacement ends',
    "A run of `etcd-guard replace` is still in progress, or was interrupted. The StatefulSet's annotation etcd-guard.io/replace records it.",
    'If the replacement is still running, wait for it.',
    `Otherwise run the same command again ${ON_OWN_MACHINE}, which finishes the replacement. To see that command: \`${formatGuardCommand('status -A')}\`.`,
    "Until the replacement has finished, don't add or remove members, and don't change the StatefulSet.",
    `If etcd loses its quorum meanwhile, recover that first: ${formatRepairLink('the-quorum-is-lost')}.`,
  ],
  NotAllVotersHealthy: [
    'fewer pods can be deleted, or none',
    'A leader is confirmed, but not every voter is healthy.',
    'Check the members that the message names. It gives the cause for each. A member without a pod counts as down, even if it runs elsewhere.',
    LOST_NODE_STEP,
    "If a member's container has exited, read its log: `kubectl logs POD -n NS`.",
    `On a working node, replace a member only if it can't rejoin, as when its data is damaged or lost (${SEE_REPLACEMENT_STEPS}).`,
  ],
  ClaimNotRead: [
    'fewer pods can be deleted, or none',
    "etcd-guard can't read the PVCs of these members, or the StatefulSet that owns those PVCs. etcd and its data may be fine. Until etcd-guard can tell that the PVCs stay, these members don't count towards the quorum when it checks a deletion.",
    'Check its permission: `kubectl auth can-i get pvc -n NS --as=system:serviceaccount:etcd-guard:etcd-guard`, and the same for statefulsets.',
    "If you manage etcd-guard's ClusterRole separately, apply the one of this version. Otherwise check whether the API server is overloaded.",
  ],
  TooFewVoters: [
    'deleting a pod stops etcd, and is allowed only with quorum: Warn',
    'All voters are healthy, but there are only one or two: etcd stops as soon as one is lost. Perhaps the cluster has shrunk.',
    ...REMOVED_MEMBER_STEPS,
    `Otherwise, or if only one voter is left, add members until there are three, one at a time: ${ADD_MEMBER_LINK}. A chart may have a value for that, but a scale alone adds no member. The message names pods that run no member.`,
  ],
  VotersLost: [
    'a quorum of the expected voters has to remain',
    'All voters are healthy, but members were removed, so etcd has fewer voters than expected. The expected number is spec.members.voters if that is set. Otherwise it is the earlier number of voters, capped at the replicas of the StatefulSet. A healthy voter can be deleted only if a quorum of that number remains.',
    ...REMOVED_MEMBER_STEPS,
    `Otherwise add the missing members, one at a time: ${ADD_MEMBER_LINK}.`,
    'If you want fewer members, lower the replicas of the StatefulSet, or spec.members.voters if that is set.',
  ],
  LearnerNotInSync: [
    'deletions are checked as usual',
    'All voters are healthy, but a learner is unreachable or has not caught up with the leader. A learner has no vote until it is promoted, so the cluster has fewer voters than planned. That is normal for a few minutes after the learner was added.',
    'If this persists, check the learner that the message names: whether it runs, its log, and its peer URL in `etcdctl member list`.',
    'When the learner has caught up, promote it: `etcdctl member promote` with its id from `etcdctl member list`.',
    'If the learner is no longer needed: `etcdctl member remove` with its id.',
  ],
  BreakGlassActive: [
    'some pods or PVCs can be deleted without a check',
    'The pods or PVCs that the message names have an active break-glass annotation. A drain or a deletion can therefore stop etcd, or delete its data.',
    `When you no longer need the override, remove it. To see the command for that: \`${formatGuardCommand('status -A')}\`.`,
    'If new pods have the annotation too, remove it from their pod template.',
  ],
  InjectionNotInstalled: [
    'nothing is injected into new pods',
    'The EtcdGuard has spec.inject, but the component injection is not installed. Protection does not depend on it.',
    `Either ${describeChartUpgrade('injection.enabled=true')} or add the component deploy/webhook/components/injection to your kustomization. Then restart the pods: \`kubectl rollout restart statefulset NAME -n NS\`.`,
  ],
  DataNotPersistent: [
    'with one or two members, drains and rollouts wait',
    "The pods that the message names keep etcd's data on an emptyDir, on an ephemeral volume or in the container, so the data is deleted with the pod. A member whose pod is drained or deleted comes back empty. A cluster of one or two members would not recover from that, so the deletion is denied, unless the EtcdGuard has both policy.quorum: Warn and policy.deletionProtection: false. A cluster's only member is also reported if its data is on a hostPath, unless a nodeSelector or a node affinity ties the pod to its node: the data stays behind when the pod moves.",
    'Save a snapshot first, and copy it out of the pod: any change of the template replaces the pods.',
    'Move the data to a PVC: docs/protect/deletion-protection.md#data-in-the-pods.',
    'If the data is disposable, turn deletion protection off instead, so that drains and rollouts need not wait.',
  ],
  QuorumOnOneNode: [
    'deletions are checked as usual',
    'One node runs so many voters that the remaining voters are not a quorum, so etcd stops if that node is lost. This is reported only if another node is available: Ready, not cordoned, and without a taint that this node lacks. To check that, etcd-guard needs the permission to list nodes.',
    'Give the pods a podAntiAffinity or a topologySpreadConstraint on kubernetes.io/hostname. Surviving the loss of any one node requires three nodes.',
    'A member on a local volume stays on its node: to move it, replace the member and its volume.',
  ],
  CredentialsMissing: [
    'rollouts and drains may stop once a member runs a version of etcd that requires a user',
    "etcd has authentication on, and the EtcdGuard has no spec.members.auth. From 3.4.42, 3.5.28 and 3.6 on, etcd answers etcd-guard's checks only with a user. An EtcdGuard that auto-protect has created then checks pods by etcd's metrics, if they answer, and can't check the deletion of a PVC.",
    "Put the password of etcd's root user into a Secret, name it in spec.members.auth, and give etcd-guard a Role to read that Secret (docs/reference/etcdguard.md#add-a-password).",
  ],
  PasswordRejected: [
    "clients and probes that use the same Secret can't log in",
    "etcd rejects the password that spec.members.auth names. etcd keeps its passwords with its data, so this happens if a chart generates a new password when it is installed again. If etcd requires a user for etcd-guard's checks, rollouts and drains stop too.",
    'Put the password that etcd has into the Secret. If nobody knows that password, reset it (docs/repair/alarms-and-credentials.md#the-root-password-is-lost).',
  ],
  CredentialsFailing: [
    "pods are still checked by etcd's metrics",
    "The EtcdGuard has got credentials, but etcd-guard has not seen a quorum with them. etcd's metrics stay in use until it has.",
    'Correct spec.members, or the Secrets that it names. The condition Authenticated has the cause: `kubectl describe etcdguard NAME -n NS`.',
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
    "The EtcdGuard is valid, but accepts any certificate from the members, because spec.members.tls.insecureSkipVerify is set. Any server that responds at a member's address can then report a false leader.",
    'Nothing, if the members use self-signed certificates (--auto-tls): there is no CA to verify them.',
    'Otherwise set the CA in spec.members.tls.ca and remove insecureSkipVerify.',
  ],
  NoEtcdInName: [
    'accepted',
    'The message lists the pods and PVCs that are not protected during an outage or timeout of etcd-guard. With failurePolicy=FailForEtcd, a pod can then be evicted if its name lacks "etcd" and has the form that a Deployment or a CronJob gives its pods. Without deletion protection, the deletion of a PVC is denied only if its name or the value of a label contains "etcd".',
    `You can ${describeChartUpgrade('failurePolicy=Fail')} to deny all evictions and PVC deletions in protected namespaces while etcd-guard is down.`,
    'Or give this etcd cluster a PodDisruptionBudget, which protects its quorum during drains.',
    'For PVCs, turning deletion protection on is enough.',
  ],
  Accepted: [
    'all is well',
    'The EtcdGuard is valid and selects pods, and the API server calls etcd-guard before it deletes them.',
  ],
  QuorumSeen: [
    'all is well',
    "etcd-guard has seen a quorum of this cluster, so deletions that can't be checked are denied.",
  ],
  MetricsAnswer: ['the leader and the quorum are protected', BY_METRICS, WITH_CREDENTIALS],
  MemberListEstimated: [
    'the leader and the quorum are protected',
    `Before etcd 3.6 the metrics have no member list, so the voters are an estimate. ${BY_METRICS} It misses a voter that was scaled away without \`etcdctl member remove\`, and may take a learner for a voter.`,
    WITH_CREDENTIALS,
  ],
  ClaimsProtected: ['all is well', 'Deletion protection is on, and covers the PVCs that the message names.'],
  ClaimsOverridden: [
    'deletion protection covers no PVC',
    'Deletion protection is on, but each PVC that it would cover has an active break-glass annotation, and so can be deleted.',
    'To protect a PVC again, remove its annotations etcd-guard.io/break-glass and etcd-guard.io/break-glass-until.',
  ],
  NamespaceOptedOut: [
    'deletion protection covers no PVC',
    'Deletion protection is on, but the namespace has the label etcd-guard.io/protect=disabled, which ends all protection in it. Its PVCs and the namespace itself can be deleted.',
    'To protect the whole namespace again: `kubectl label namespace NS --overwrite etcd-guard.io/protect=enabled`.',
  ],
  NoClaimRecorded: [
    'deletion protection covers no PVC',
    'The EtcdGuard has policy.deletionProtection: true, but has recorded no PVC yet. It records a PVC once its member responds. An EtcdGuard that auto-protect has created also records the PVC of a Ready pod.',
    "If you manage etcd-guard's CRDs separately, apply those of this version (docs/install/upgrading.md).",
    'If the data is not on a PVC, move it to one: only PVCs can be protected.',
  ],
  AuditMode: [
    'nothing is protected, on purpose',
    'etcd-guard is in audit mode. It allows every request, and reports those that it would deny. The other reasons describe what happens when it enforces.',
    'To protect etcd, switch to enforcing (docs/install/audit-mode.md).',
  ],
  QuorumAnswers: ['all is well', 'A quorum of voters responds with the same member list.'],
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

const READ_MESSAGE_STEP = 'Read the message under status.conditions in `kubectl get pod POD -n NS -o yaml`.';
const CLUSTER_STARTUP_STEP =
  'If the whole cluster is starting, no pod can pass the gate before a quorum is running. So podManagementPolicy must be Parallel, and the headless Service needs publishNotReadyAddresses: true.';

/** Every reason that the condition of a pod with the readiness gate can have. */
export const READINESS_GATE_REASONS: Explanations = {
  HealthyVoter: [
    POD_READY,
    "The pod's member is a healthy voter that has caught up with the leader.",
    'Nothing. If the pod is still not Ready, check its probes: `kubectl describe pod POD -n NS`.',
  ],
  Behind: [
    POD_NOT_READY,
    "The pod's member responds and follows the leader, but is at least spec.policy.maxRaftLag entries behind. A rolling update waits for this member.",
    `Wait, and watch LAG fall: \`${formatGuardCommand('status -A --watch')}\`.`,
    "If the lag does not fall, check the member's log, disk and network.",
    'If the member keeps catching up and falling behind because of a high write load, raise spec.policy.maxRaftLag.',
  ],
  Learner: [
    POD_NOT_READY,
    "The pod's member is a learner: it has no vote yet.",
    'When the learner has caught up, promote it: `etcdctl member promote` with its id from `etcdctl member list`.',
  ],
  Unhealthy: [
    POD_NOT_READY,
    "The pod's member responds, but does not follow the confirmed leader, reports another member list, or has a CORRUPT alarm.",
    READ_MESSAGE_STEP,
    'If the member follows no leader or a different leader, check its log and the network between the members. After an election, this resolves within seconds.',
    `Replace a CORRUPT member (${SEE_REPLACEMENT_STEPS}).`,
  ],
  NotAMember: [
    POD_NOT_READY,
    "The pod's member responds, but is not in the member list. It was removed, was never added, or has the data of another cluster.",
    'Compare the id in the message with `etcdctl member list`.',
    'If the member was removed on purpose, there is one pod too many. Scale the StatefulSet down only if this pod has the highest ordinal.',
    `Otherwise check first that the other members have your data. Then replace the member (${SEE_REPLACEMENT_STEPS}).`,
  ],
  NoAnswer: [
    READINESS_UNCHANGED,
    "The pod's member does not respond to etcd-guard, or denies access. The message has the cause. That is normal while etcd starts.",
    READ_MESSAGE_STEP,
    "If this persists, read etcd's log: `kubectl logs POD -n NS`.",
    `If no member responds to etcd-guard, check spec.members of the EtcdGuard (port, TLS, user) and the network: \`${formatGuardCommand('status -A')}\`.`,
  ],
  NoMemberList: [
    READINESS_UNCHANGED,
    "The pod's member responds, but no quorum of voters agrees on a member list.",
    CLUSTER_STARTUP_STEP,
    `If this persists, bring back the unreachable members: \`${formatGuardCommand('status -A')}\`.`,
  ],
  NoLeader: [
    READINESS_UNCHANGED,
    "The pod's member responds, but no quorum of voters agrees on a leader. During an election, that is normal for a few seconds.",
    CLUSTER_STARTUP_STEP,
    `If this persists, bring back the unreachable members: \`${formatGuardCommand('status -A')}\`.`,
  ],
};

/** Every reason that a condition of an ExclusiveLock can have, in the order of its conditions. */
export const LOCK_CONDITION_REASONS: Explanations = {
  InvalidSpec: [
    'the lock is enforced as far as it can be read, or has no effect',
    "Part of the spec can't be read: it was written by a newer version, or stored without validation. The readable part is enforced, and denials name the unreadable part. Without a readable selector the lock has no effect, and InForce says InvalidSpec, too.",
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
    'The whole spec can be read, and the API server has every resource that it lists.',
    'Nothing. The condition InForce says whether the lock has an effect now.',
  ],
  Terminating: ['the lock has no effect', 'The lock is being deleted. A finalizer may still keep the object.'],
  Expired: ['the lock has no effect', 'Its spec.until has passed.', 'Delete the lock, or extend spec.until.'],
  NamespaceNotLabelled: [
    'the lock has no effect',
    'The namespace lacks the label etcd-guard.io/lock, so the API server does not call the webhook for locks.',
    "Run the command in the condition's message: `kubectl describe exclusivelock NAME -n NS`.",
  ],
  ResourceNotAsked: [
    'some of its resources are not locked',
    'The webhook for locks does not cover every resource that the lock names.',
    "List the resource in the chart's value exclusiveLocks.resources (upgrade with --reset-then-reuse-values), or in a patch of your kustomization (docs/protect/locks.md#more-kinds). Or remove it from spec.resources.",
  ],
  WebhookNotRegistered: [
    'no lock has an effect',
    'There is no webhook configuration for locks: their component is not installed.',
    `Either ${describeChartUpgrade('exclusiveLocks.enabled=true')} or add the component deploy/webhook/components/exclusive-locks to your kustomization.`,
  ],
  Warns: [
    'changes by others are allowed with a warning',
    'The lock is active, and its enforcement is Warn.',
    'Set spec.enforcement to Deny once no legitimate user gets the warning.',
  ],
  Enforced: ['changes by others are denied', 'The lock is active.'],
  NotCounted: [
    'locked, but not counted',
    'MATCHED leaves out resources that etcd-guard has no permission to list, such as Secrets (the permission to list Secrets would also reveal their contents). While the lock is active, these resources are locked too.',
    'Nothing. To count resources of your own, grant etcd-guard the permission to list them.',
  ],
  Counted: ['MATCHED is complete', 'MATCHED counts everything that the lock covers.'],
};
