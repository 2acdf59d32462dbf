import type { Explanations } from './explanations.ts';

const NOT_PROTECTED = 'not protected';
const BY_HAND = 'by hand (docs/protect-your-etcd.md)';
const PROTECT_BY_HAND_STEP = `Protect it ${BY_HAND}.`;

/**
 * The texts that `etcd-guard explain` prints for the reasons in auto-protect's Events and in the metric
 * `etcdguard_unguarded_pods`. Each entry is [outcome, meaning, ...steps to take].
 */
export const AUTO_PROTECT_REASONS: Explanations = {
  AutoProtected: ['protected', 'The EtcdGuard that was made for this etcd is in force.'],
  NotReplaced: [
    'protected',
    'An EtcdGuard of yours selects its pods, but has not seen a quorum or leaves pods out. The auto-made one stays.',
    'Correct yours; the Event says what is wrong.',
  ],
  QuorumNotEnforced: [
    'protected',
    "Its StatefulSet and its member list have both shrunk below three, or an operator's etcd has listed fewer for ten minutes, so its EtcdGuard now has `policy.quorum: Warn`: a deletion that stops etcd is allowed with a warning.",
    'Grow it to three members. `Enforce` returns once three voters are healthy.',
  ],
  GuardRemoved: [
    'changed',
    'Its auto-made EtcdGuard was deleted: one of yours has taken over, or the etcd is left out now. The Event says which.',
  ],
  OptedOut: [
    NOT_PROTECTED,
    'Its namespace, StatefulSet, Service or pod template has the label `etcd-guard.io/protect=disabled`.',
  ],
  NotReady: [
    NOT_PROTECTED,
    'Not all replicas are Ready, or fewer than a quorum of them have joined.',
    'Look at the pods.',
  ],
  NotReached: [
    NOT_PROTECTED,
    'It has an EtcdGuard, to which no quorum has answered yet.',
    'See why: `kubectl describe etcdguard NAME -n NS`.',
    'Let the guard through the NetworkPolicies of that namespace.',
  ],
  NeedsSecrets: [
    NOT_PROTECTED,
    'Reaching it takes a Secret that the guard may not read.',
    `Turn on \`autoProtect.secrets\`, or protect it ${BY_HAND}, which grants that Secret alone.`,
  ],
  UnknownConnection: [
    NOT_PROTECTED,
    'No EtcdGuard that fits can be made from what its pods show.',
    'The Event has the cause.',
  ],
  HostNetwork: [NOT_PROTECTED, 'Its pods have the addresses of nodes.', PROTECT_BY_HAND_STEP],
  NoStatefulSet: [
    NOT_PROTECTED,
    'Its pods belong to a Deployment or nobody, or are synced by vcluster; or they belong to an operator, but lack a common headless Service or owner.',
    PROTECT_BY_HAND_STEP,
  ],
  SeveralStatefulSets: [
    NOT_PROTECTED,
    'It has members outside of this StatefulSet or Service.',
    PROTECT_BY_HAND_STEP,
  ],
  SharedLabels: [
    NOT_PROTECTED,
    'No selector tells its pods from others.',
    'Give them a label of their own.',
  ],
  NameTaken: [
    NOT_PROTECTED,
    'An EtcdGuard of its name selects other pods, or only some of its own.',
    'Correct that one, or write one of another name.',
  ],
  SystemNamespace: [
    NOT_PROTECTED,
    'It runs in `kube-system` or `etcd-guard`.',
    'Move it to a namespace of its own.',
  ],
  LabelRemoved: [
    NOT_PROTECTED,
    'The namespace has lost its label, which is not put back while its EtcdGuards are there, or the label has an unknown value.',
    'Set `etcd-guard.io/protect` to `auto` or `disabled`, in Git if the namespace comes from there.',
  ],
  TooManyGuards: [
    NOT_PROTECTED,
    'The namespace has as many EtcdGuards as `--auto-protect-limit` allows.',
    `Raise that, or protect it ${BY_HAND}.`,
  ],
  NamespaceTooLarge: [
    NOT_PROTECTED,
    'The namespace has more pods, Secrets or certificates than auto-protect reads.',
    `Protect it ${BY_HAND}, or move it to a smaller namespace.`,
  ],
  GuardDeleted: [
    NOT_PROTECTED,
    'Its EtcdGuard was deleted, and is about to come back.',
    'To do without, label the StatefulSet or Service `etcd-guard.io/protect=disabled`.',
  ],
  GuardRefused: [
    NOT_PROTECTED,
    "A quota, a policy or RBAC refuses the EtcdGuard or the namespace's label.",
    'The Event has the cause.',
  ],
};
