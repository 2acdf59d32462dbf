import type { ApiError } from '../../kubernetes/api/api.ts';
import { formatNames } from '../../decision/messages/format.ts';
import { describeInitInPod, describeLocalInit, formatInitCommand } from '../../decision/messages/guard-command.ts';
import { MESH_LINK } from '../../decision/messages/proxy.ts';
import { formatCredentialsAdvice } from '../../decision/messages/rejected-credentials.ts';
import type { EtcdAccess } from '../../decision/etcd-access.ts';
import { describeChartUpgrade } from '../../text/chart-value.ts';
import type { NewEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';

const formatOptOutCommand = ({ kind, namespace, name }: ObjectReference): string =>
  `kubectl label ${kind.toLowerCase()} ${name} -n ${namespace} ${PROTECT_LABEL}=disabled`;

const describeNeededSecret = (initAdvice: string): string =>
  `connecting to it needs a Secret that etcd-guard may not read. Either ${describeChartUpgrade('autoProtect.secrets=true')}, or ${initAdvice}`;

/** For each reason why an etcd is unprotected, builds the Event's text with the next step. Null means no Event. */
export const UNPROTECTED_MESSAGES = {
  OptedOut: null,
  NotReady: null,
  NotReached: (etcd) =>
    `no quorum of its members has answered yet. A NetworkPolicy, or a service mesh or proxy (${MESH_LINK}), may block etcd-guard. See why: kubectl describe etcdguard ${etcd.name} -n ${etcd.namespace}`,
  NeedsSecrets: (etcd, otherCause) =>
    `${otherCause === '' ? '' : `${otherCause}. Otherwise, `}${describeNeededSecret(describeLocalInit(etcd))}`,
  UnknownConnection: (_, why) => why,
  HostNetwork: (etcd) =>
    `its pods are on the host network, which auto-protect does not connect to. Protect it with: ${formatInitCommand(etcd)}`,
  NoStatefulSet: (etcd) =>
    `its pods are not in a StatefulSet, and don't share an operator's headless Service and an owner. Protect it with: ${formatInitCommand(etcd)}`,
  SeveralStatefulSets: (etcd) =>
    `it has members outside of this ${etcd.kind}. If all of them are pods of this namespace, give it one EtcdGuard that selects them all (docs/protect/protect-your-etcd.md). Members elsewhere are not supported: an EtcdGuard would count them as down.`,
  SeveralClusters: () =>
    "its pods don't form one cluster: they run separate etcd clusters, each with its own data. Check that --initial-cluster lists all members. Before you replace a pod, check which one has your data.",
  SharedLabels: (_, others) =>
    `its pods have the same labels as ${others}. Give its pods a label of their own. Add it to the running pods first, and then to the pod template. Otherwise the rollout may be denied.`,
  NameTaken: ({ name }) =>
    `EtcdGuard ${name} selects other pods. Correct its selector, or write an EtcdGuard with another name.`,
  SystemNamespace: ({ namespace }) => `namespace ${namespace} is never protected. Run it in a namespace of its own.`,
  LabelRemoved: ({ namespace }, labelValue) =>
    labelValue === ''
      ? `the label of its namespace is missing, and could not be set yet. If a tool keeps removing it, add ${PROTECT_LABEL}: auto to the tool's manifest of the namespace. To opt out, set it to disabled. If a policy denies that, set it yourself: kubectl label namespace ${namespace} ${PROTECT_LABEL}=auto`
      : `its namespace has ${PROTECT_LABEL}=${labelValue}, which is not auto, enabled or disabled. To protect it: kubectl label namespace ${namespace} ${PROTECT_LABEL}=auto --overwrite`,
  TooManyGuards: (etcd) =>
    `its namespace has as many EtcdGuards as --auto-protect-limit allows. Raise the limit, or run: ${formatInitCommand(etcd)}`,
  NamespaceTooLarge: (etcd, why) =>
    `its namespace is too large for auto-protect (${why}). Protect it with: ${formatInitCommand(etcd)}`,
  GuardDeleted: (etcd) =>
    `its EtcdGuard was deleted, and will be recreated after a delay. To opt out: ${formatOptOutCommand(etcd)}`,
  GuardRefused: ({ namespace }, why) =>
    `the API server rejected a request, which will be retried (${why}). If that was the namespace's label, set it yourself: kubectl label namespace ${namespace} ${PROTECT_LABEL}=auto`,
} satisfies Record<string, null | ((etcd: ObjectReference, why: string) => string)>;

/** The state of one etcd after a reconcile. */
export interface ReconcileResult {
  /**
   * `Pending` means that the etcd's EtcdGuard has no status yet. `NotReplaced` means that an EtcdGuard written by a
   * user selects the etcd's pods too, but can't replace the EtcdGuard that auto-protect created. `EtcdDeleted` means
   * that only the EtcdGuard and its claims are left.
   */
  readonly reason:
    | keyof typeof UNPROTECTED_MESSAGES
    | 'AutoProtected'
    | 'NotReplaced'
    | 'ScaledToZeroOrPaused'
    | 'EtcdDeleted'
    | 'Pending';
  /** Details for the message of the Event. For `LabelRemoved`, the label's value, or absent if there is no label. */
  readonly why?: string;
  /** The error of a failed write, or of a list that exceeds its size limit. It is logged, and the reconcile retried. */
  readonly error?: ApiError;
  /** True if the guard's status names no leader, which new connection settings might fix. */
  readonly hasNoLeader?: boolean;
  /** True if only a password is missing, and the pods name no Secret with it. The right to read Secrets would not help. */
  readonly hasUnknownPassword?: boolean;
  /** For `NeedsSecrets`: true if the pods name the password's Secret, and no certificate has to be chosen. */
  readonly needsOnlyPassword?: boolean;
  /** For `UnknownConnection`: true if nothing outside of the pods can connect to etcd. */
  readonly listensOnlyLocally?: boolean;
}

/** What auto-protect found out about one etcd: whether it is protected, and if not, why. */
export interface Finding extends ReconcileResult {
  /** The etcd's StatefulSet or Service, or one of its pods if it has neither. For `EtcdDeleted`, its EtcdGuard. */
  readonly involvedObject: ObjectReference;
  /** The number of the etcd's pods. */
  readonly podCount: number;
  /** How the etcd's guard asks etcd. Absent if it has no guard, or one that uses the etcd client. */
  readonly access?: EtcdAccess['kind'];
  /** True if the etcd's guard does not protect its pods yet, but its deletion protection keeps PVCs. */
  readonly keepsOnlyData?: boolean;
}

export function isUnprotected(reason: string): reason is keyof typeof UNPROTECTED_MESSAGES {
  return Object.hasOwn(UNPROTECTED_MESSAGES, reason);
}

/** Builds the Event for a finding. Returns null if the finding gets none. */
export function buildFindingEvent(finding: Finding): NewEvent | null {
  const { involvedObject, reason, why = '', error } = finding;
  // `GuardRefused` has an `error` only if the API server's failure is transient. Such a failure is only logged.
  if (reason === 'GuardRefused' && error !== undefined) return null;
  const event = { involvedObjects: [involvedObject], reason, action: 'Discovered' } as const;
  if (reason === 'AutoProtected') {
    const message = `EtcdGuard ${involvedObject.name} protects this etcd. To opt out: ${formatOptOutCommand(involvedObject)}`;
    return { ...event, type: 'Normal', message };
  }
  if (reason === 'EtcdDeleted') {
    const message = 'Its etcd is deleted. This EtcdGuard stays until the PVCs in its status.volumes are deleted, too.';
    return { ...event, type: 'Normal', message };
  }
  if (reason === 'NotReplaced') {
    const message = `The auto-made EtcdGuard ${involvedObject.name} stays, and protects this etcd: ${why}`;
    return { ...event, type: 'Warning', message };
  }
  const explanation = explain(finding);
  if (explanation === undefined) return null;
  return { ...event, type: 'Warning', message: `${describeGap(finding)}: ${explanation}` };
}

function explain(finding: Finding): string | undefined {
  const { involvedObject, reason, why = '', hasUnknownPassword, needsOnlyPassword, access } = finding;
  if (needsOnlyPassword) return describeNeededSecret(describeInitInPod(involvedObject));
  // That advice edits the EtcdGuard, so there must be one.
  if (hasUnknownPassword && access !== undefined) return formatCredentialsAdvice(involvedObject);
  return isUnprotected(reason) ? UNPROTECTED_MESSAGES[reason]?.(involvedObject, why) : undefined;
}

function describeGap({ involvedObject, reason, access, keepsOnlyData }: Finding): string {
  if (access === 'metrics' && reason !== 'LabelRemoved')
    return `EtcdGuard ${involvedObject.name} can't log in to this etcd, and checks its pods by its metrics`;
  return keepsOnlyData
    ? `EtcdGuard ${involvedObject.name} keeps only the data of this etcd. The leader and the quorum are not protected`
    : 'This etcd is not protected';
}

/** The reasons of the Events whose messages say that an etcd is protected. */
const PROTECTING_REASONS: ReadonlySet<string> = new Set(['AutoProtected', 'NotReplaced', 'QuorumNotEnforced']);

/** Rewords an Event that claims protection, for audit mode. */
export function toAuditEvent(event: NewEvent): NewEvent {
  if (!PROTECTING_REASONS.has(event.reason)) return event;
  return { ...event, message: `Not enforced in audit mode. When enforcing: ${event.message}` };
}

/** Builds the Event for a guard whose `policy.quorum` was changed from `Enforce` to `Warn`. */
export function buildQuorumNotEnforcedEvent(involvedObject: ObjectReference): NewEvent {
  const message = `EtcdGuard ${involvedObject.name} now has policy.quorum: Warn, since this etcd has shrunk below three members and can spare none: a deletion that stops it is allowed with a warning. Enforce returns once three voters are healthy.`;
  return {
    involvedObjects: [involvedObject],
    type: 'Warning',
    reason: 'QuorumNotEnforced',
    action: 'Discovered',
    message,
  };
}

/** Builds the Event for the etcds and user guards of a namespace whose missing label has been set. */
export function buildLabelRestoredEvent(involvedObjects: readonly ObjectReference[], namespace: string): NewEvent {
  const message = `Namespace ${namespace} has an EtcdGuard, but its label ${PROTECT_LABEL} was removed or never set. Auto-protect has set it to auto. To opt out: kubectl label namespace ${namespace} ${PROTECT_LABEL}=disabled --overwrite`;
  return {
    involvedObjects,
    type: 'Warning',
    reason: 'LabelRestored',
    action: 'Discovered',
    message,
  };
}

/** Builds the Event for a guard that auto-protect has deleted. */
export function buildGuardRemovedEvent(involvedObject: ObjectReference, cause: string): NewEvent {
  const message = `The auto-made EtcdGuard ${involvedObject.name} was deleted: ${cause}.`;
  return {
    involvedObjects: [involvedObject],
    type: 'Normal',
    reason: 'GuardRemoved',
    action: 'Discovered',
    message,
  };
}

/** Builds the Event for claims that auto-protect has left without deletion protection. */
export function buildProtectionEndedEvent(involvedObject: ObjectReference, claims: readonly string[], cause: string) {
  const message = `Deletion protection of ${formatNames(claims)} has ended: ${cause}. A deletion that it denied earlier succeeds when it is retried.`;
  return {
    involvedObjects: [involvedObject],
    type: 'Warning',
    reason: 'GuardRemoved',
    action: 'Discovered',
    message,
  } satisfies NewEvent;
}
