import type { Reason } from '../../decision/situation.ts';
import { guardCommand } from '../../decision/words/guard-command.ts';
import { GATE_STATES, LOCK_STATES, STATES } from './states.ts';

/**
 * Reasons that answers, Events, conditions, metrics and logs give, for people: what becomes of the request, what that
 * means, and what to do next, a step each. Without a step there is nothing to do.
 */
export type Explanations<Name extends string = string> = Readonly<
  Record<Name, readonly [outcome: string, means: string, ...next: string[]]>
>;

const DECISIONS: Explanations<Reason> = {
  NotGuarded: [
    'allowed',
    'No EtcdGuard in its namespace selects the pod, so it is not protected. Pods of Jobs are no members, and never protected.',
    "If it is an etcd pod, look at the guard's spec.selector and the pod's labels: kubectl get etcdguards -o yaml, kubectl get pod POD --show-labels.",
  ],
  AlreadyGoing: [
    'allowed',
    'The pod is being deleted already. Its last DELETE has to pass, or it would hang in Terminating. etcd was not asked.',
    `Nothing. Wait for its replacement: ${guardCommand('wait POD -n NS --for=healthy')}.`,
  ],
  Suspended: [
    'allowed, with a warning and an Event',
    'The EtcdGuard has spec.suspend: true, or it has policy.shutdown: Allow and the StatefulSet is deleted or scaled to 0: this etcd is being shut down on purpose, and each of its pods may go. etcd was not asked.',
    'Nothing, if it is to be shut down.',
    `To protect it again: kubectl patch etcdguard NAME --type=merge -p '{"spec":{"suspend":false}}'.`,
  ],
  NotRunningHere: [
    'allowed',
    'Deleting this pod object stops no etcd member: it mirrors a static pod, was never scheduled, or has ended (Succeeded, Failed) while its member is silent and no voter names it leader.',
    'Nothing. A static pod is removed by its manifest on the node, which no webhook sees.',
  ],
  PreconditionStale: [
    'allowed',
    'The request is for an earlier pod of that name: its uid precondition does not match. The API server refuses it itself.',
    'Nothing. If it keeps coming, the client works with outdated data.',
  ],
  BreakGlass: [
    'allowed, with a warning, an Event and a metric',
    'The pod has the annotation etcd-guard.io/break-glass with a reason, and that has not expired. etcd was not asked.',
    'If that was not intended, remove it: kubectl annotate pod POD etcd-guard.io/break-glass-',
    'Next time set an end: etcd-guard.io/break-glass-until takes a time such as 2030-01-31T12:00:00Z.',
  ],
  ExemptCaller: [
    'allowed, with a warning and an Event',
    'The EtcdGuard names the caller, or one of its groups, in policy.exempt. etcd was not asked. Other deletions are judged as if the pod were gone.',
    'Nothing, if that caller is an operator that protects the quorum itself.',
    'Otherwise remove the caller from policy.exempt. To replace the leader, policy.handOff is enough.',
  ],
  AmbiguousGuard: [
    'refused',
    'More than one EtcdGuard selects the pod, so it is not clear which cluster it belongs to, and which EtcdGuard has to record its deletion.',
    'Change the selectors of the EtcdGuards that the message names so that only one matches, or delete the others.',
  ],
  KnownDown: [
    'allowed',
    'The member is down for certain: it does not answer, and its container is not running on a Ready Node, or its Node has the taint node.kubernetes.io/out-of-service. Its data outlives its pod, or a quorum of healthy voters is left without it.',
    'Nothing. Wait until its replacement is healthy before you delete the next one.',
  ],
  Unverifiable: [
    'refused (with policy.unknown Allow: allowed with a warning)',
    "etcd can't be judged: no quorum of voters agrees on a member list or a leader, the other members could not prove that they work without this one, time ran out, or the reservation could not be written. Without evidence the guard refuses; with policy.unknown AllowUntilSeen it does so once it has seen a quorum of this etcd.",
    'Read the message: it has the cause, and the members that did not answer.',
    `See which members answer: ${guardCommand('status -A')}.`,
    'To ask again with kubectl, without deleting anything: kubectl delete pod POD --dry-run=server.',
    'During an election: try again after some seconds.',
    "Too many reviews at once: try again. If it returns, raise the guard's CPU request, or add replicas.",
    "If members stay silent, check their pods, their network, and the Secrets with the guard's certificate and password.",
    'To delete the pod anyway, first: kubectl annotate pod POD etcd-guard.io/break-glass="REASON".',
  ],
  NotAMember: [
    'allowed',
    'The pod runs no member of the cluster: it answers as none, every member is known to run in another pod, or nothing in it hints at etcd and its EtcdGuard has never seen one.',
    'If it should be a member, compare etcdctl member list, and read in its log why it never joined.',
  ],
  Learner: [
    'allowed',
    'Its member is a learner: it has no vote, so the quorum does not need it.',
    'Nothing. Once it is back, it has to catch up again before it can be promoted.',
  ],
  LeaderProtected: [
    'refused, or leadership is moved first for callers in policy.handOff',
    'Its member leads the cluster, claims to lead it and is not refuted, or is about to take over. Killing a leader stops writes until another one is elected.',
    'Evict it instead of deleting it, with the command in the message or kubectl drain: then etcd-guard moves leadership first. (This needs Evictions in policy.handOff, which is the default.)',
    `Or move leadership yourself: ${guardCommand('handoff POD -n NS --yes')}. If it can't reach etcd, it prints the command to run in the pod.`,
    'Or delete one of the followers that the message names.',
    'An etcd of one member has no other to hand over to: with policy.quorum Warn its pod is allowed to go with a warning, and etcd stops until it is back.',
    'To ask again with kubectl, without deleting anything: kubectl delete pod POD --dry-run=server.',
  ],
  QuorumLost: [
    'refused',
    'Voters answer, but none reports a leader: the quorum is lost, or an election is in progress. The remaining members may hold the last copy of the data.',
    'Wait some seconds for an election to end.',
    "Bring back the members that don't answer; their pods can be deleted once they are known to be down.",
    "If they are lost for good, save the survivor's data, which takes no quorum: etcdctl snapshot save FILE. Then restore that snapshot, or start the survivor once with --force-new-cluster. If that takes a new pod, delete the old one as below.",
    'To delete the pod anyway, first: kubectl annotate pod POD etcd-guard.io/break-glass="REASON".',
  ],
  NothingToLose: [
    'allowed',
    'The member is unhealthy, and a quorum of healthy voters has proven that it works without it.',
    'Nothing. Wait until its replacement is healthy before you delete the next one.',
  ],
  QuorumAtRisk: [
    'refused (with policy.quorum Warn: allowed with a warning)',
    'Without this pod fewer healthy voters than the quorum would be left, and etcd would stop. A deleted pod stays a voter: the quorum does not get smaller.',
    `See the numbers: ${guardCommand('check POD -n NS')}.`,
    'To ask again with kubectl, without deleting anything: kubectl delete pod POD --dry-run=server.',
    `Bring back the unhealthy members, which the message names with the cause. Then try again: ${guardCommand('wait POD -n NS --for=deletable')}.`,
    'A pod whose deletion was just allowed counts as gone for up to two minutes.',
    "A member without a pod: wait until its pod is back, scale its StatefulSet up again if it was scaled down, or correct the EtcdGuard (spec.selector and the pod's labels; with guards from files, the addresses).",
    'Remove a member from etcd only if it is gone for good. First check that it runs nowhere and does not lead (etcdctl endpoint status --cluster), then: etcdctl member remove with its id from etcdctl member list.',
    "A member that can't rejoin (its log says that its data is lost or broken, or that it was removed) is replaced under its old name and URL: etcdctl member remove ID, then etcdctl member add NAME --peer-urls=URL; then start it with an empty data directory and --initial-cluster-state=existing. If there are several, remove all of them first, then add and start them one by one.",
    "To start it like that in a StatefulSet: set ETCD_INITIAL_CLUSTER_STATE=existing in the template, then delete the member's PersistentVolumeClaim and its pod, which etcd-guard allows while the container is down.",
    'A cluster of one or two voters can spare none: add members first. Or set policy.quorum to Warn: its pods are then allowed to go with a warning, and etcd stops until they are back.',
  ],
  Spared: [
    'allowed',
    "A healthy follower, and a quorum of healthy voters has proven that it works without it. The deletion is recorded in the EtcdGuard, so that concurrent ones can't cost the quorum.",
    'Nothing. Wait until it is healthy again before you delete the next one.',
  ],
};

const OTHERS: Explanations = {
  BadRequest: [
    'refused',
    'A request to /validate was no valid AdmissionReview, or its client was not accepted. It was answered with an error, and counted; no pod is affected.',
    'Find the client: API servers send valid reviews. Health checks belong to /healthz on the other port.',
  ],
  DataInUse: [
    'refused (PersistentVolumeClaim)',
    'The claim holds the data of a healthy member. It would stay Terminating for as long as the pod runs, and the data would be lost with its next end. A member that comes back empty under its old id ends at once, or votes and can lose writes that were acknowledged.',
    'To replace the member, save a snapshot first. Then: etcdctl member remove ID; kubectl delete pvc/CLAIM pod/POD; etcdctl member add NAME --peer-urls=URL. The message has the commands filled in.',
    'Its new pod needs --initial-cluster-state=existing. If it ran before the member was added, delete that pod once more.',
    'To remove the whole etcd, suspend its guard first: spec.suspend.',
  ],
  InternalError: [
    'refused',
    'etcd-guard could not read the EtcdGuards or pods (the API server does not answer, a right or the CRD is missing), or has a bug.',
    "Read the message and the guard's log: kubectl logs -n etcd-guard deploy/etcd-guard.",
    'To allow deletions meanwhile, delete the webhook configuration: kubectl delete validatingwebhookconfiguration etcd-guard. Nothing is protected then.',
    'With the fallback policy the leader is still protected. To end that, too: kubectl delete validatingadmissionpolicybinding leader-floor.etcd-guard.io.',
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
    'If a right is missing, the message names it: some versions of etcd require the role root for MoveLeader.',
  ],
  LeadershipMoved: [
    'leadership was moved (Event)',
    'The caller is in policy.handOff, so leadership was moved first, and the pod was then judged as a follower.',
  ],
  UnverifiableAllowed: [
    'allowed by policy (Event)',
    'etcd could not be judged, and policy.unknown is Allow: the deletion was allowed without a check.',
    `Look now: ${guardCommand('status -A')}. Set policy.unknown to Deny if that is not what you want.`,
  ],
  QuorumAtRiskAllowed: [
    'allowed by policy (Event)',
    'The quorum needs the pod, but policy.quorum is Warn: the deletion was allowed.',
    `Look now: ${guardCommand('status -A')}. Set policy.quorum to Enforce if that is not what you want.`,
  ],
  Locked: [
    'refused',
    'An ExclusiveLock covers the object, and the user is not among its exclusive actors. If several locks cover it, each has to allow the user.',
    'See who is allowed: kubectl get exclusivelocks. The message names the lock and its reason.',
    'To remove it, if you have the right: kubectl delete exclusivelock NAME. If the lock refuses that, too, docs/locks.md has the commands.',
  ],
  LockedAllowed: [
    'allowed with a warning (Event)',
    'An ExclusiveLock covers the object, and the user is not among its exclusive actors, but its enforcement is Warn.',
    'Set spec.enforcement to Deny once no user is warned who should be allowed.',
  ],
  NotLocked: [
    'allowed',
    'No ExclusiveLock in force covers the object.',
    "If one should, compare the object's labels with the lock's selector, resources and conditions: kubectl describe exclusivelock NAME.",
  ],
  Exclusive: [
    'allowed',
    'The object is locked, and the user is an exclusive actor of every lock that covers it.',
  ],
  Essential: [
    'allowed',
    "The cluster can't work without this change, so it is allowed whether the object is locked or not.",
    'Nothing. docs/locks.md lists what is always allowed.',
  ],
  Warned: [
    'allowed, with a warning',
    'The object is locked, and the user is no exclusive actor, but every lock that would refuse the change only warns.',
    'Set spec.enforcement to Deny once no user is warned who should be allowed.',
  ],
};

/** All that there are, in the order of the docs, and what conditions are those of. */
const GROUPS: readonly (readonly [Explanations, saidBy?: string])[] = [
  [DECISIONS],
  [OTHERS],
  [STATES, 'status of an EtcdGuard'],
  [GATE_STATES, 'condition etcd-guard.io/InSync'],
  [LOCK_STATES, 'status of an ExclusiveLock'],
];

/** In that order; a reason that is given for several things, such as guards and locks, stands there for each. */
export const EXPLANATIONS = GROUPS.flatMap(([group, saidBy]) =>
  Object.entries(group).map(([reason, [outcome, means, ...next]]) => ({
    reason,
    outcome: saidBy === undefined ? outcome : `${outcome} (${saidBy})`,
    means,
    next: next.length === 0 ? ['Nothing.'] : next,
  })),
);

/** What they explain, in that order, each once. */
export const EXPLAINED: readonly string[] = [...new Set(EXPLANATIONS.map(({ reason }) => reason))];
