import type { Explanations } from './explanations.ts';

const NOT_PROTECTED = 'not protected';
const BY_HAND = 'by hand (docs/protect-your-etcd.md)';
const PROTECT_BY_HAND_STEP = `Protect it ${BY_HAND}.`;

/** Explains every reason in auto-protect's Events and in the metric `etcdguard_unguarded_pods`. */
export const AUTO_PROTECT_REASONS: Explanations = {
  AutoProtected: ['protected', 'The EtcdGuard that was made for this etcd is in force.'],
  NotReplaced: [
    'protected',
    'An EtcdGuard of yours selects its pods, but has not seen a quorum, does not select all of them, or would end deletion protection by leaving the field out. The auto-made EtcdGuard stays.',
    'Correct your EtcdGuard; the Event says what is wrong.',
  ],
  QuorumNotEnforced: [
    'protected',
    "Its StatefulSet and its member list have both shrunk below three, or an operator's etcd has had fewer than three members and pods for ten minutes, and etcd lists no learner. So its EtcdGuard now has `policy.quorum: Warn`: a deletion that stops etcd is allowed with a warning.",
    'Grow it to three members. `Enforce` returns once three voters are healthy.',
  ],
  GuardRemoved: [
    'changed',
    'Its auto-made EtcdGuard was deleted: one of yours has taken over, or the etcd is now excluded. The Event says which. As a Warning, it says that PVCs have lost their deletion protection, with the EtcdGuard or because autoProtect.deletionProtection is off.',
    'If you did not mean that, undo it at once: the garbage collector may be waiting for these PVCs.',
  ],
  EtcdDeleted: [
    'changed',
    'The etcd is deleted, and its PVCs are left. Its auto-made EtcdGuard stays until they are deleted, too, and raises no alert.',
    'Nothing. A new StatefulSet of the same name adopts the EtcdGuard.',
  ],
  LabelRestored: [
    'changed',
    'The label `etcd-guard.io/protect` was removed from the namespace, and auto-protect has put it back.',
    'If a tool removes it at each sync, add `etcd-guard.io/protect: auto` to the namespace in Git. To opt out, set it to `disabled`.',
  ],
  OptedOut: [
    NOT_PROTECTED,
    'Its namespace, StatefulSet, Service or pod template has the label `etcd-guard.io/protect=disabled`.',
  ],
  NotReady: [
    NOT_PROTECTED,
    'No quorum answers and not all replicas are Ready, or fewer than a quorum of them have joined.',
    'Look at the pods.',
  ],
  NotReached: [
    NOT_PROTECTED,
    'It has an EtcdGuard, but etcd-guard has not yet been able to contact a quorum of its members.',
    'See why: `kubectl describe etcdguard NAME -n NS`.',
    'Let etcd-guard through the NetworkPolicies of that namespace.',
  ],
  NeedsSecrets: [
    NOT_PROTECTED,
    'Connecting to it needs a Secret that etcd-guard may not read.',
    `Turn on \`autoProtect.secrets\`, or protect it ${BY_HAND}, which grants access to that Secret only.`,
  ],
  UnknownConnection: [
    NOT_PROTECTED,
    "Its pod specs don't say how to connect to etcd, so no working EtcdGuard can be generated.",
    'The Event has the cause.',
  ],
  HostNetwork: [NOT_PROTECTED, 'Its pods use the host network.', PROTECT_BY_HAND_STEP],
  NoStatefulSet: [
    NOT_PROTECTED,
    'Its pods belong to a Deployment, have no owner, or are synced by vcluster; or they belong to an operator, but lack a common headless Service or owner.',
    PROTECT_BY_HAND_STEP,
  ],
  SeveralStatefulSets: [
    NOT_PROTECTED,
    'It has members outside of this StatefulSet or Service.',
    'If all are pods of its namespace, protect it by hand (docs/protect-your-etcd.md). Members elsewhere are not supported.',
  ],
  SeveralClusters: [
    NOT_PROTECTED,
    "Its pods don't form one cluster. They run separate etcd clusters, each with its own data.",
    'Check that `--initial-cluster` lists all members. Before you replace a pod, check which one has your data.',
  ],
  SharedLabels: [
    NOT_PROTECTED,
    'No selector can distinguish its pods from other pods.',
    'Give them a label of their own.',
  ],
  NameTaken: [
    NOT_PROTECTED,
    "An EtcdGuard with the same name selects other pods, or only some of this etcd's pods.",
    'Correct that EtcdGuard, or write one with another name.',
  ],
  SystemNamespace: [NOT_PROTECTED, 'It runs in `kube-system` or `etcd-guard`.', 'Move it to a namespace of its own.'],
  LabelRemoved: [
    NOT_PROTECTED,
    "The namespace's label has an unknown value, or it was removed and is not back yet: something keeps removing it, or refuses it.",
    'Set `etcd-guard.io/protect` to `auto` or `disabled`, in Git if the namespace comes from there.',
  ],
  TooManyGuards: [
    NOT_PROTECTED,
    'The namespace has as many EtcdGuards as `--auto-protect-limit` allows.',
    `Raise the limit, or protect it ${BY_HAND}.`,
  ],
  NamespaceTooLarge: [
    NOT_PROTECTED,
    'The namespace has more pods, Secrets or certificates than auto-protect reads.',
    `Protect it ${BY_HAND}, or move it to a smaller namespace.`,
  ],
  GuardDeleted: [
    NOT_PROTECTED,
    'Its EtcdGuard was deleted, and will be recreated soon.',
    'To opt out, label the StatefulSet or Service `etcd-guard.io/protect=disabled`.',
  ],
  GuardRefused: [
    NOT_PROTECTED,
    "A quota, a policy or RBAC refuses the EtcdGuard or the namespace's label.",
    'The Event has the cause.',
  ],
};
