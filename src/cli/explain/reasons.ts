import type { Reason } from '../../decision/situation.ts';
import { formatGuardCommand } from '../../decision/messages/guard-command.ts';
import { AUTO_PROTECT_REASONS } from './auto-protect.ts';
import type { Explanations } from './explanations.ts';
import { DENIALS } from './denials.ts';
import { READINESS_GATE_REASONS, LOCK_CONDITION_REASONS, GUARD_CONDITION_REASONS } from './condition-reasons.ts';

function describeOverride(risk: string, object = 'pod POD'): string {
  return `Override (${risk}): \`kubectl annotate ${object} -n NS etcd-guard.io/break-glass="REASON"\`, then delete it again.`;
}

const POD_DECISION_REASONS: Explanations<Reason> = {
  NotGuarded: [
    'allowed',
    'No EtcdGuard in its namespace selects the pod, so it is not protected. Pods of Jobs are not members, and are never protected.',
    "If it is an etcd pod, look at the EtcdGuard's spec.selector and the pod's labels: `kubectl get etcdguards -n NS -o yaml`, `kubectl get pod POD -n NS --show-labels`.",
  ],
  AlreadyGoing: [
    'allowed',
    'The pod is being deleted already. The final DELETE must be allowed, or the pod would stay Terminating. etcd was not asked.',
    `Nothing. Wait for its replacement: \`${formatGuardCommand('wait POD -n NS --for=healthy')}\`.`,
  ],
  Suspended: [
    'allowed, with a warning and an Event',
    'The EtcdGuard has spec.suspend: true, or it has policy.shutdown: Allow and the StatefulSet is deleted, scaled to 0 or recreates its pods (updateStrategy: Recreate): this etcd is being shut down on purpose, and any of its pods may be deleted. etcd was not asked.',
    'Nothing, if it is to be shut down.',
    `To protect it again: \`kubectl patch etcdguard NAME -n NS --type=merge -p '{"spec":{"suspend":false}}'\`.`,
  ],
  NotRunningHere: [
    'allowed',
    'Deleting this pod object stops no etcd member: it mirrors a static pod, was never scheduled, or has ended (Succeeded, Failed) while its member is silent and no voter names it leader.',
    'Nothing. A static pod is removed by its manifest on the node, which no webhook sees.',
  ],
  PreconditionStale: [
    'allowed',
    'The request is for an earlier pod of that name: its uid precondition does not match. The API server itself rejects the request.',
    'Nothing. If it keeps happening, the client is working with stale data.',
  ],
  BreakGlass: [
    'allowed, with a warning, an Event and a metric',
    'The pod has the annotation etcd-guard.io/break-glass with a reason, and the annotation has not expired. etcd was not asked.',
    'If that was not intended, remove it: `kubectl annotate pod POD -n NS etcd-guard.io/break-glass-`.',
    'Next time set an expiry: etcd-guard.io/break-glass-until takes a time such as 2030-01-31T12:00:00Z.',
  ],
  ExemptCaller: [
    'allowed, with a warning and an Event',
    'The EtcdGuard names the caller, or one of its groups, in policy.exempt, and etcd was not asked. Or the EtcdGuard has policy.shutdown: Allow and the caller is etcd’s own operator, which gets a warning where anybody else is refused. Deletions of other pods are then judged as if this pod were gone.',
    'Nothing, if that caller is an operator that protects the quorum itself.',
    'Otherwise remove the caller from policy.exempt, or set policy.shutdown: Deny. To replace the leader, policy.handOff is enough.',
  ],
  AmbiguousGuard: [
    'refused',
    'More than one EtcdGuard selects the pod, so it is not clear which cluster it belongs to, and which EtcdGuard has to record its deletion.',
    describeOverride('unchecked, etcd may stop'),
  ],
  KnownDown: [
    'allowed',
    'The member does not answer, and is down for certain: either its Node is Ready and reports that the container is not running, or its Node has the taint node.kubernetes.io/out-of-service. Either its data outlives its pod, or the other healthy voters are a quorum and the member does not hold the last good copy. Data in an unknown directory outlives the pod if the container mounts a PVC and all its writable mounts do. A silent pod on a Node that is not Ready may also go while no member names a leader, if its data outlives it, other than on a hostPath.',
    'Nothing. Wait until its replacement is healthy before you delete the next one.',
  ],
  Unverifiable: [
    'refused (with policy.unknown Allow: allowed with a warning)',
    "etcd can't be judged, and without evidence etcd-guard refuses. With policy.unknown AllowUntilSeen it does so only once it has seen a quorum of this etcd. With policy.quorum Warn, the hung member of a one-member etcd may be deleted if its data outlives its pod.",
    describeOverride('unchecked, etcd may stop'),
  ],
  NotAMember: [
    'allowed',
    'The pod runs no member of the cluster: its etcd is not in the member list, every member is known to run in another pod, or it shows no sign of etcd and its EtcdGuard has never seen a quorum.',
    "If it should be a member, check whether `etcdctl member list` shows it, and look in the pod's log for why it never joined.",
  ],
  Learner: [
    'allowed',
    'Its member is a learner: it has no vote, so the quorum does not need it.',
    'Nothing. Once it is back, it has to catch up again before it can be promoted.',
  ],
  LeaderProtected: [
    'refused, or leadership is moved first for callers in policy.handOff',
    "The pod's member leads, or is about to. Killing a leader stops writes until another one is elected.",
    describeOverride('writes may stall, and the quorum is not checked'),
  ],
  QuorumLost: [
    'refused',
    'Voters answer, but none reports a leader. They may hold the last copy of the data.',
    describeOverride('data that is not on a PVC may be lost: save a snapshot first'),
  ],
  NothingToLose: [
    'allowed',
    'The member is unhealthy, and a quorum of the other voters has proven to be healthy.',
    'Nothing. Wait until its replacement is healthy before you delete the next one.',
  ],
  QuorumAtRisk: [
    'refused (with policy.quorum Warn: allowed with a warning)',
    'Without this pod fewer healthy voters than the quorum would be left, and etcd would stop. A deleted pod stays a voter: the quorum does not get smaller.',
    describeOverride('etcd may stop until the pod is back, and permanently if its data is lost with it'),
  ],
  Spared: [
    'allowed',
    "etcd can spare this member: it is a healthy follower, and a quorum of the other voters has proven to be healthy. The deletion is recorded in the EtcdGuard, so that concurrent deletions can't break the quorum.",
    'Nothing. Wait until it is healthy again before you delete the next one.',
  ],
};

const OTHER_REASONS: Explanations = {
  BadRequest: [
    'refused',
    'A request to /validate was not a valid AdmissionReview, or its client was not accepted. It was answered with an error, and counted; no pod is affected.',
    'Find the client: API servers send valid reviews. Send health checks to /healthz on the other port.',
  ],
  DataInUse: [
    'refused (PersistentVolumeClaim)',
    'The PVC holds the data of a member that is healthy, or whose pod is Ready. Once deleted, it would stay Terminating, and take the data with it when the pod ends.',
    describeOverride('its data is lost', 'pvc PVC'),
  ],
  DeletionProtected: [
    'refused (PersistentVolumeClaim, StatefulSet)',
    'The EtcdGuard has policy.deletionProtection: true, and the request would delete a PVC with data of its etcd. That holds while etcd is stopped or deleted, under spec.suspend, and for operators, too. The garbage collector gets such a PVC only once its member is removed from etcd.',
    describeOverride('its data is lost', 'pvc PVC'),
  ],
  InternalError: [
    'refused',
    'etcd-guard could not read the EtcdGuards or pods, or has a bug.',
    'Override (the pods and PVCs of a running etcd can then be deleted): `kubectl delete --ignore-not-found validatingwebhookconfiguration/etcd-guard validatingwebhookconfiguration/etcd-guard-locks mutatingwebhookconfiguration/etcd-guard-injection validatingadmissionpolicybinding/leader-floor.etcd-guard.io`. Before Kubernetes 1.30 leave out the last argument.',
  ],
  HandOffRefused: [
    'refused (Event)',
    "Leadership should have been moved first, but etcd can't spare this member even as a follower, so it was not moved.",
    'As for QuorumAtRisk: bring back the unhealthy members, then try again.',
  ],
  HandOffFailed: [
    'refused (Event)',
    'etcd-guard tried to move leadership, but etcd refused or timed out, or the new leader was not confirmed in time.',
    'Try again: leadership may have moved late.',
    'If a permission is missing, the message names it: some versions of etcd require the role root for MoveLeader.',
  ],
  LeadershipMoved: [
    'leadership was moved (Event)',
    'The caller is in policy.handOff, so leadership was moved first, and the pod was then judged as a follower. Or `etcd-guard handoff` has moved it.',
  ],
  UnverifiableAllowed: [
    'allowed by policy (Event)',
    'etcd could not be judged, and policy.unknown is Allow or AllowUntilSeen: the deletion was allowed without a check. Or its only member hangs, and policy.quorum is Warn.',
    `Check etcd now: \`${formatGuardCommand('status -A')}\`. Set policy.unknown to Deny if that is not what you want.`,
  ],
  QuorumAtRiskAllowed: [
    'allowed by policy (Event)',
    'The quorum needs the pod, but policy.quorum is Warn: the deletion was allowed.',
    `Check etcd now: \`${formatGuardCommand('status -A')}\`. Set policy.quorum to Enforce if that is not what you want.`,
  ],
  RolloutHeld: [
    'a rollout or a scale-down is blocked (Event)',
    'The StatefulSet has waited for over 30 s to delete its next pod, because etcd-guard refuses the deletion, or refused it earlier. The message has the cause.',
    'Remove the cause, then run the last command of the message, which makes the controller retry at once (docs/operating.md#a-rollout-is-held-up).',
  ],
  Locked: [
    'refused',
    'An ExclusiveLock covers the object, and the user is not among its exclusive actors. If several locks cover it, each has to allow the user.',
    'Override (ends the lock for everybody): `kubectl delete exclusivelock LOCK -n NS`. If the lock refuses that, too, temporarily remove the label etcd-guard.io/lock from the namespace (docs/locks.md#removing-a-lock).',
  ],
  LockedAllowed: [
    'allowed with a warning (Event)',
    'An ExclusiveLock covers the object, and the user is not among its exclusive actors, but its enforcement is Warn.',
    'Set spec.enforcement to Deny once no legitimate user gets the warning.',
  ],
  NotLocked: [
    'allowed',
    'No ExclusiveLock in force covers the object.',
    "If one should, compare the object's labels with the lock's selector, resources and conditions: `kubectl describe exclusivelock NAME -n NS`.",
  ],
  Exclusive: ['allowed', 'The object is locked, and the user is an exclusive actor of every lock that covers it.'],
  Essential: [
    'allowed',
    "The cluster can't work without this change, so it is allowed whether the object is locked or not.",
    'Nothing. docs/locks.md#always-allowed lists these changes.',
  ],
  Warned: [
    'allowed, with a warning',
    'The object is locked, and the user is not an exclusive actor, but every lock that would refuse the change only warns.',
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
