import type { Reason } from '../../decision/situation.ts';
import { formatGuardCommand } from '../../decision/messages/guard-command.ts';
import { formatBreakGlassArguments, SHELL_EXPIRY } from '../../decision/rules/break-glass.ts';
import { AUTO_PROTECT_REASONS } from './auto-protect.ts';
import type { Explanations } from './explanations.ts';
import { SEARCH_REASONS } from './search.ts';
import { DENIALS } from './denials.ts';
import {
  READINESS_GATE_REASONS,
  LOCK_CONDITION_REASONS,
  GUARD_CONDITION_REASONS,
  METRICS_STEP,
} from './condition-reasons.ts';

function describeOverride(risk: string, object = 'pod POD'): string {
  return `Override (${risk}): \`kubectl annotate ${object} -n NS ${formatBreakGlassArguments(SHELL_EXPIRY)}\`, then retry the deletion within 15 minutes.`;
}

const POD_DECISION_REASONS: Explanations<Reason> = {
  NotGuarded: [
    'allowed',
    'No EtcdGuard in its namespace selects the pod, so it is not protected. Pods of Jobs are not members, and are never protected.',
    "If the pod runs etcd, compare the EtcdGuard's spec.selector with the pod's labels: `kubectl get etcdguards -n NS -o yaml`, `kubectl get pod POD -n NS --show-labels`.",
  ],
  AlreadyGoing: [
    'allowed',
    'The pod is already being deleted. The final DELETE must be allowed, or the pod would stay Terminating. etcd was not queried.',
    `Nothing. Wait for its replacement: \`${formatGuardCommand('wait POD -n NS --for=healthy')}\`.`,
  ],
  Suspended: [
    'allowed, with a warning and an Event',
    'This etcd cluster is being shut down on purpose, so any of its pods can be deleted. etcd was not queried. Either the EtcdGuard has spec.suspend: true, or it has policy.shutdown: Allow and the StatefulSet is deleted, scaled to 0, or recreating its pods (updateStrategy: Recreate).',
    'Nothing, if you mean to shut the cluster down.',
    'To protect the cluster again: `kubectl patch etcdguard NAME -n NS --type=merge -p \'{"spec":{"suspend":false}}\'`.',
  ],
  NotRunningHere: [
    'allowed',
    'Deleting this pod object does not stop an etcd member. The pod mirrors a static pod, was never scheduled, or has terminated (Succeeded or Failed). A terminated pod gets this reason only if its member does not respond and no voter reports it as the leader.',
    'Nothing. A static pod is stopped by removing its manifest from the node, which no webhook can see.',
  ],
  PreconditionStale: [
    'allowed',
    'The request is for an earlier pod with the same name: its uid precondition does not match. The API server itself rejects the request.',
    'Nothing. If it keeps happening, the client is working with stale data.',
  ],
  BreakGlass: [
    'allowed, with a warning, an Event and a metric',
    'The pod has the annotation etcd-guard.io/break-glass with a reason, and the annotation has not expired. etcd was not queried.',
    'If that was not intended, remove the annotation: `kubectl annotate pod POD -n NS etcd-guard.io/break-glass- etcd-guard.io/break-glass-until-`.',
  ],
  ExemptCaller: [
    'allowed, with a warning and an Event',
    "The EtcdGuard lists the caller, or one of its groups, in policy.exempt, so etcd was not queried. Or the EtcdGuard has policy.shutdown: Allow and the caller is etcd's own operator, which gets a warning where other callers are denied. Deletions of other pods are then checked as if this pod were gone.",
    'Nothing, if that caller is an operator that protects the quorum itself.',
    "Otherwise remove the caller from policy.exempt, or set policy.shutdown: Deny. A caller that only has to replace the leader's pod needs no more than policy.handOff.",
  ],
  AmbiguousGuard: [
    'denied',
    "More than one EtcdGuard selects the pod. etcd-guard can't tell which cluster the pod belongs to, or which EtcdGuard must record its deletion.",
    describeOverride('skips all checks, so etcd may stop, and data that does not outlive the pod is lost'),
  ],
  KnownDown: [
    'allowed',
    "The member does not respond and is known to be down. Either its Node is Ready and the container is not running or only idles (for example with sleep infinity), or its Node has the taint node.kubernetes.io/out-of-service. The deletion is allowed if the member's data outlives its pod, or if the other healthy voters form a quorum and the member does not hold the last good copy. It is also allowed if the pod is on a Ready Node, no container has ever run in it, and its data would be on an emptyDir or in the container. Data in an unknown directory is taken to outlive the pod if the container mounts a PVC and all of its writable mounts outlive the pod. While no member reports a leader, an unreachable pod on a Node that is not Ready can also be deleted, provided that its data outlives the pod and is not on a hostPath. If its directory is unknown, all of its writable mounts must be PVCs.",
    'Nothing. Wait until its replacement is healthy before you delete the next pod.',
  ],
  Unverifiable: [
    'denied (with policy.unknown Allow: allowed with a warning)',
    "etcd-guard can't determine the state of the etcd cluster, so it denies the deletion. With policy.unknown: AllowUntilSeen, deletions are allowed until etcd-guard first sees a quorum of this cluster. With policy.quorum: Warn, the hung member of a one-member cluster can be deleted if its data outlives its pod.",
    describeOverride('skips all checks, so etcd may stop, and data that does not outlive the pod is lost'),
  ],
  NotAMember: [
    'allowed',
    'The pod does not run a member of the cluster. Either its etcd is not in the member list, or every member is known to run in another pod, or the pod does not look like etcd and its EtcdGuard has never seen a quorum.',
    "If the pod should run a member, check whether `etcdctl member list` shows that member. The pod's log may say why it never joined.",
  ],
  Learner: [
    'allowed',
    "The pod's member is a learner. It has no vote, so the quorum does not need it.",
    'Nothing. When the learner is back, it has to catch up again before it can be promoted.',
  ],
  LeaderProtected: [
    'denied; for callers in policy.handOff, leadership is transferred first',
    "The pod's member is the leader, or is about to become the leader. If the leader is killed, writes stall until a new leader is elected. The fallback policy gives this reason too, for a pod with the label etcd-guard.io/role: leader.",
    describeOverride('writes may stall, the quorum is not checked, and data that does not outlive the pod is lost'),
  ],
  QuorumLost: [
    'denied',
    'Voters respond, but none of them reports a leader. They may hold the last copy of the data.',
    describeOverride('data that is not on a PVC may be lost: save a snapshot first'),
  ],
  NothingToLose: [
    'allowed',
    'The member is unhealthy, and a quorum of the other voters has passed the quorum check.',
    'Nothing. Wait until its replacement is healthy before you delete the next pod.',
  ],
  QuorumAtRisk: [
    'denied (policy.quorum Warn may allow it, with a warning)',
    'Without this pod, too few healthy voters would remain for a quorum, and etcd would stop. The member of a deleted pod remains a voter, so the quorum does not get smaller.',
    describeOverride("etcd may stop until the pod is back, or permanently if the pod's data is deleted with it"),
  ],
  Spared: [
    'allowed',
    "The cluster can spare this member. It is a healthy follower, and a quorum of the other voters has passed the quorum check. The deletion is recorded in the EtcdGuard's status (a reservation), so that concurrent deletions can't break the quorum.",
    'Nothing. Wait until the member is healthy again before you delete the next pod.',
  ],
};

const OTHER_REASONS: Explanations = {
  BadRequest: [
    'denied',
    'A request to /validate was not a valid AdmissionReview, or its client was not accepted. etcd-guard returned an error and counted the request. No pod is affected.',
    'Find the client that sent the request: it is unlikely to be an API server. Send health checks to /healthz on the metrics port.',
  ],
  Busy: [
    'denied',
    'etcd-guard had too many requests at once, and no time to review this eviction or deletion. This says nothing about the health of etcd.',
    'Retry. An eviction has no override. A deletion with break-glass does not wait, but then etcd is not checked.',
  ],
  DataInUse: [
    'denied (PersistentVolumeClaim)',
    'The PVC holds the data of a member that is healthy, or whose pod is Ready. If you deleted the PVC, it would stay Terminating, and its data would be lost as soon as the pod is deleted.',
    describeOverride("the PVC's data is lost", 'pvc PVC'),
  ],
  DeletionProtected: [
    'denied (PersistentVolumeClaim, StatefulSet, Namespace, EtcdGuard)',
    "The request would delete a PVC that holds the cluster's data, the namespace of that PVC, or the EtcdGuard. Deletion protection is on unless the EtcdGuard has policy.deletionProtection: false. It also applies while etcd is stopped or deleted, and while the EtcdGuard is suspended (spec.suspend: true). It applies to operators too. The garbage collector can delete such a PVC only after its member has been removed from etcd.",
    describeOverride("the PVC's data is lost", 'pvc PVC'),
  ],
  InternalError: [
    'denied',
    'etcd-guard could not read the EtcdGuards or pods, or has a bug.',
    'Override (switches off etcd-guard and its locks in all namespaces, so the pods and PVCs of any running etcd cluster can be deleted): `kubectl delete --ignore-not-found validatingwebhookconfiguration/etcd-guard validatingwebhookconfiguration/etcd-guard-locks mutatingwebhookconfiguration/etcd-guard-injection validatingadmissionpolicybinding/leader-floor.etcd-guard.io`.',
  ],
  HandOffRefused: [
    'denied (Event)',
    'The caller qualifies for a leadership transfer, but the cluster could not spare this member even as a follower. Leadership was not transferred.',
    'As for QuorumAtRisk: bring back the unhealthy members, then try again.',
  ],
  HandOffFailed: [
    'denied (Event)',
    'etcd-guard tried to transfer leadership, but etcd rejected the request or timed out, or the new leader was not confirmed in time.',
    'Try again. The transfer may have completed late.',
    'If a permission is missing, the message names it: some versions of etcd require the role root for MoveLeader.',
  ],
  LeadershipMoved: [
    'leadership was transferred (Event)',
    'The caller is listed in policy.handOff, so etcd-guard transferred leadership first, and then checked the pod as a follower. `etcd-guard handoff` records this Event too.',
  ],
  WouldDeny: [
    'allowed in audit mode (Event)',
    'etcd-guard is in audit mode, so it allowed a request that it would deny when enforcing. The message has the reason of that denial in parentheses. A PodDisruptionBudget or another webhook may still have rejected the request.',
    'Look up that reason. Before you switch to enforcing, make sure that the caller can handle the denial (docs/install/audit-mode.md).',
  ],
  UnverifiableAllowed: [
    'allowed by policy (Event)',
    "etcd-guard could not determine the state of the cluster, and allowed the deletion without a check. Either policy.unknown is Allow or AllowUntilSeen, or the cluster's only member hangs and policy.quorum is Warn.",
    `Check etcd now: \`${formatGuardCommand('status -A')}\`. Set policy.unknown to Deny if that is not what you want.`,
  ],
  QuorumAtRiskAllowed: [
    'allowed by policy (Event)',
    'The quorum needs the pod, but policy.quorum is Warn: the deletion was allowed.',
    `Check etcd now: \`${formatGuardCommand('status -A')}\`. Set policy.quorum to Enforce if that is not what you want.`,
  ],
  MetricsLost: [
    'pods are no longer checked (Event)',
    "etcd-guard has stopped asking etcd by its metrics, because a pod no longer serves them over plain HTTP. Until all pods do again, the EtcdGuard keeps only the data. One that has been given credentials waits until those work. If it has seen a quorum with the etcd client before, it denies the deletions that it can't check instead.",
    METRICS_STEP,
  ],
  PortUnreachable: [
    "deletions can't be checked (Event)",
    "etcd's pods are Ready, but none of them answers etcd-guard any more. The usual cause is a new NetworkPolicy, for example from an upgrade of etcd's chart.",
    'Admit etcd-guard to the port in the message (docs/protect/auto-protect.md#a-networkpolicy-blocks-etcd-guard). If no NetworkPolicy is the cause, check the nodes and the logs of the pods.',
  ],
  LeftoverClaims: [
    'PVCs without a pod can block a repair (Event)',
    "The EtcdGuard has recorded PVCs that no pod uses, as after a shrink, and etcd-guard can't see whether their members were removed. They still count as members' data, so the PVC of a member that fails later may need break-glass. After an accident, they may hold the only copy of the data.",
    'Check whether etcd still needs them, before you delete them (docs/protect/deletion-protection.md#delete-leftover-pvcs).',
  ],
  RolloutHeld: [
    'a rollout or a scale-down is blocked (Event)',
    "The StatefulSet has waited for more than 30 s to delete its next pod, because etcd-guard denies the deletion or denied it earlier. The Event's message has the cause.",
    'Fix the cause. Then run the last command in the message, which makes the controller retry at once (docs/operate/operating.md#a-rollout-is-held-up).',
  ],
  Locked: [
    'denied',
    'An ExclusiveLock covers the object, and its spec.exclusive does not list the user or one of their groups. If several locks cover it, each has to allow the user.',
    'Override (ends the lock for everybody): `kubectl delete exclusivelock NAME -n NS`. If the lock denies that too, temporarily remove the label etcd-guard.io/lock from the namespace (docs/protect/locks.md#removing-a-lock).',
  ],
  LockedAllowed: [
    'allowed with a warning (Event)',
    'An ExclusiveLock covers the object, and its spec.exclusive does not list the user or one of their groups. The change was allowed because the lock has enforcement Warn.',
    'Set spec.enforcement to Deny once no legitimate user gets the warning.',
  ],
  NotLocked: [
    'allowed',
    'No active ExclusiveLock covers the object.',
    "If a lock should cover it, compare the object's labels with the lock's selector, resources and conditions: `kubectl describe exclusivelock NAME -n NS`.",
  ],
  Exclusive: [
    'allowed',
    'The object is locked, and every lock that covers it lists the user, or one of their groups, in spec.exclusive.',
  ],
  Essential: [
    'allowed',
    "The cluster can't work without this change, so it is allowed whether the object is locked or not.",
    'Nothing. docs/protect/locks.md#always-allowed lists these changes.',
  ],
  Warned: [
    'allowed, with a warning',
    'The object is locked, and spec.exclusive does not list the user or one of their groups, but every lock that would deny the change has enforcement Warn.',
    'Set spec.enforcement to Deny once no legitimate user gets the warning.',
  ],
};

/**
 * All groups of explanations, in the order of the docs. `source` says where the reasons of a group appear, and is
 * printed after the outcome. The reasons of reviews and their Events have no `source`.
 */
const GROUPS: readonly (readonly [Explanations, source?: string])[] = [
  [POD_DECISION_REASONS],
  [OTHER_REASONS],
  [GUARD_CONDITION_REASONS, 'status of an EtcdGuard'],
  [READINESS_GATE_REASONS, 'condition etcd-guard.io/InSync'],
  [LOCK_CONDITION_REASONS, 'status of an ExclusiveLock'],
  [AUTO_PROTECT_REASONS, 'auto-protect'],
  [SEARCH_REASONS, 'output of etcd-guard status'],
];

/**
 * All explanations. A reason used by several sources, such as guards and locks, appears once per
 * source.
 */
export const EXPLANATIONS = GROUPS.flatMap(([group, source]) =>
  Object.entries(group).map(([reason, [outcome, meaning, ...next]]) => ({
    reason,
    source,
    outcome: source === undefined ? outcome : `${outcome} (${source})`,
    meaning,
    // The kinds of denial that have this reason, each with its own cause and steps.
    denialKinds: (source === undefined && DENIALS[reason]) || [],
    next: next.length === 0 ? ['Nothing.'] : next,
  })),
);

/** The distinct reasons that have an explanation. */
export const EXPLAINED_REASONS: readonly string[] = [...new Set(EXPLANATIONS.map(({ reason }) => reason))];
