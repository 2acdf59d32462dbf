import { FULL_PROTECTION_STEPS, METRICS_STEP } from './condition-reasons.ts';
import type { Explanations } from './explanations.ts';

const NOT_PROTECTED = 'not protected';
const AT_MOST_DATA = 'at most the data is protected';
const BY_HAND = 'by hand (docs/protect/protect-your-etcd.md)';
const PROTECT_BY_HAND_STEP = `Protect the cluster ${BY_HAND}.`;

/** Explains every reason in auto-protect's Events and in the metric `etcdguard_unguarded_pods`. */
export const AUTO_PROTECT_REASONS: Explanations = {
  AutoProtected: [
    'protected',
    'The EtcdGuard that auto-protect created for this etcd cluster is enforcing, unless etcd-guard is in audit mode.',
  ],
  NotReplaced: [
    'protected',
    "Your own EtcdGuard selects the pods, but can't take over yet. It has not seen a quorum, or does not select all of the pods. The EtcdGuard that auto-protect created stays.",
    'Correct your EtcdGuard; the Event says what is wrong.',
  ],
  QuorumNotEnforced: [
    'protected',
    "The cluster has fewer than three members, so its EtcdGuard now has `policy.quorum: Warn`: a deletion that stops etcd is allowed with a warning. This happens when both the StatefulSet and the member list have shrunk below three, or when an operator's cluster has had fewer than three members and pods for ten minutes. It does not happen while etcd lists a learner.",
    'Grow the cluster to three members. `Enforce` returns once three voters are healthy.',
  ],
  GuardRemoved: [
    'changed',
    'Auto-protect deleted the EtcdGuard that it had created, because your own EtcdGuard has taken over or the cluster is now excluded. The Event says which. If the Event is a Warning, PVCs have lost their deletion protection, either with the EtcdGuard or because autoProtect.deletionProtection is off.',
    'If you did not mean that, undo it at once: the garbage collector may be waiting to delete these PVCs.',
  ],
  EtcdDeleted: [
    'changed',
    'The etcd cluster was deleted, and its PVCs remain. The EtcdGuard that auto-protect created stays until the PVCs are deleted too, and raises no alert.',
    'Nothing. A new StatefulSet of the same name adopts the EtcdGuard.',
  ],
  LabelRestored: [
    'changed',
    'The namespace has an EtcdGuard, but its label `etcd-guard.io/protect` was removed or never set. Auto-protect has set it to `auto`.',
    'If a tool removes the label at each sync, add `etcd-guard.io/protect: auto` to the namespace in Git. To opt out, set the label to `disabled`.',
  ],
  OptedOut: [
    NOT_PROTECTED,
    "The cluster's namespace, StatefulSet, Service or pod template has the label `etcd-guard.io/protect=disabled`.",
  ],
  NotReady: [
    AT_MOST_DATA,
    'Either no quorum responds and at most half of the replicas are Ready, or fewer than a quorum of the replicas have joined the cluster. An EtcdGuard keeps the data on PVCs once most replicas have been Ready.',
    'Check the status and the logs of the pods.',
  ],
  NotReached: [
    AT_MOST_DATA,
    'The cluster has an EtcdGuard, but etcd-guard has not yet been able to contact a quorum of its members, so the leader and the quorum are not protected. The condition DeletionProtected says whether its PVCs are kept.',
    'See why: `kubectl describe etcdguard NAME -n NS`.',
    'Allow traffic from etcd-guard in the NetworkPolicies of that namespace (docs/protect/auto-protect.md#a-networkpolicy-blocks-etcd-guard), and in your service mesh (docs/install/platforms.md#service-meshes).',
  ],
  NeedsSecrets: [
    AT_MOST_DATA,
    "Connecting to the cluster requires a Secret that etcd-guard has no permission to read, and etcd's metrics can't be used, so the leader and the quorum are not protected. If the pods show that etcd's data is on PVCs, and deletion protection is on, an EtcdGuard keeps only the data. Otherwise nothing is protected. An EtcdGuard that has seen a quorum before has this reason too, while it checks pods by the metrics.",
    METRICS_STEP,
    ...FULL_PROTECTION_STEPS,
  ],
  UnknownConnection: [
    AT_MOST_DATA,
    "The pod specs don't show how to connect to etcd, its password is in no Secret that they name, or a service mesh closes the connections. etcd's metrics can't be used either. If the pods show that etcd's data is on PVCs, an EtcdGuard keeps only the data, unless etcd listens only on loopback.",
    'The Event has the cause.',
  ],
  HostNetwork: [NOT_PROTECTED, 'The pods use the host network.', PROTECT_BY_HAND_STEP],
  NoStatefulSet: [
    NOT_PROTECTED,
    'The pods belong to a Deployment, have no owner, or are synced by vcluster. Or they belong to an operator, but have no common headless Service or owner.',
    PROTECT_BY_HAND_STEP,
  ],
  SeveralStatefulSets: [
    NOT_PROTECTED,
    'The cluster has members outside this StatefulSet or Service.',
    'If all members are pods in this namespace, protect the cluster by hand (docs/protect/protect-your-etcd.md). Members elsewhere are not supported.',
  ],
  SeveralClusters: [
    AT_MOST_DATA,
    "The pods don't form one cluster. They run separate etcd clusters, each with its own data. If the pods show that the data is on PVCs, an EtcdGuard keeps all of those PVCs.",
    'Check that `--initial-cluster` lists all members. Before you replace a pod, check which one has your data.',
  ],
  SharedLabels: [
    NOT_PROTECTED,
    "No selector can distinguish the cluster's pods from other pods.",
    "Give the cluster's pods a label of their own. Add it to the running pods first, and then to the pod template. Otherwise the rollout may be denied.",
  ],
  NameTaken: [
    NOT_PROTECTED,
    "An EtcdGuard with the same name selects other pods, or only some of this cluster's pods.",
    'Correct that EtcdGuard, or write one with another name.',
  ],
  SystemNamespace: [
    NOT_PROTECTED,
    'The cluster runs in `kube-system` or `etcd-guard`.',
    'Move it to a namespace of its own.',
  ],
  LabelRemoved: [
    NOT_PROTECTED,
    "The namespace's label has an unknown value, or the label is missing and auto-protect could not set it. Something keeps removing the label, or denies the change.",
    'Set `etcd-guard.io/protect` to `auto` or `disabled`, in Git if the namespace comes from there.',
  ],
  TooManyGuards: [
    NOT_PROTECTED,
    'The namespace has as many EtcdGuards as `--auto-protect-limit` allows.',
    `Raise the limit, or protect the cluster ${BY_HAND}.`,
  ],
  NamespaceTooLarge: [
    NOT_PROTECTED,
    'The namespace has more pods, Secrets or certificates than auto-protect reads.',
    `Protect the cluster ${BY_HAND}, or move it to a smaller namespace.`,
  ],
  GuardDeleted: [
    NOT_PROTECTED,
    "The cluster's EtcdGuard was deleted, and will be recreated soon.",
    'To opt out, label the StatefulSet or Service `etcd-guard.io/protect=disabled`.',
  ],
  GuardRefused: [
    NOT_PROTECTED,
    'A quota, an admission policy or RBAC denies the creation of the EtcdGuard, or the labelling of the namespace.',
    'The Event has the cause.',
  ],
};
