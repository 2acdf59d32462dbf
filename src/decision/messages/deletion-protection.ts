import type { Advice } from '../../text/denial.ts';
import type { Evidence, Guard } from '../situation.ts';
import { formatRepairLink } from './repair-page.ts';

/** The EtcdGuard whose `policy.deletionProtection` a message is about. */
export interface DeletionProtector {
  readonly namespace: string;
  readonly name: string;
  /** The tool that applies the EtcdGuard, and would revert a patch; null if none is known. */
  readonly managedBy: string | null;
}

/** The page with the steps that delete an etcd cluster's data on purpose. */
export const REMOVAL_PAGE = 'docs/operate/remove-etcd.md';

export const DATA_IN_PODS_LINK = 'docs/protect/deletion-protection.md#data-in-the-pods';

export const UNPROTECTED_IN_AUDIT_MODE = 'Deletion protection has no effect in audit mode.';

/**
 * Returns the step that turns deletion protection off. The PVCs of a running etcd cluster are still kept after that,
 * unless the step also `suspends` the EtcdGuard.
 */
export function buildUnprotectAdvice(protector: DeletionProtector, { suspends = false } = {}): Advice {
  const step = suspends
    ? 'if you mean to stop etcd and delete all data, turn deletion protection off and suspend the EtcdGuard'
    : 'if you mean to delete the data, turn deletion protection off';
  const how = describeManagingTool(protector);
  const ifForbidden = `if the command is Forbidden, see ${REMOVAL_PAGE}#if-you-may-not-change-the-etcdguard`;
  return [
    `${step}${how}, and undo that afterwards if you keep this etcd (${ifForbidden})`,
    formatPatchCommand(protector, { ...(suspends && { suspend: true }), policy: { deletionProtection: false } }),
  ];
}

/** The first step for data that would be lost with its pod. */
export const SNAPSHOT_ADVICE: Advice = [
  `save a snapshot (${formatRepairLink('save-a-snapshot')}), and move the data to a PVC: see ${DATA_IN_PODS_LINK}`,
];

/** Returns the step after which `quorum: Warn` also covers a pod whose data is lost with it. */
export function buildDisposableDataAdvice({ namespace, name, managedBy }: Guard): Advice {
  const protector = { namespace, name, managedBy: managedBy ?? null };
  return [
    `only if this etcd's data is disposable, turn deletion protection off${describeManagingTool(protector)}. Each drain or rollout may then delete the data`,
    formatPatchCommand(protector, { policy: { deletionProtection: false } }),
  ];
}

function describeManagingTool({ managedBy }: DeletionProtector): string {
  return managedBy === null ? '' : ` (${managedBy} manages the EtcdGuard: make the change there, in an earlier commit)`;
}

/** Returns the step that turns deletion protection on. */
export function describeHowToProtect(protector: DeletionProtector): string {
  const { managedBy } = protector;
  return managedBy === null
    ? `\`${formatPatchCommand(protector, { policy: { deletionProtection: true } })}\``
    : `set spec.policy.deletionProtection: true in the manifest that ${managedBy} applies`;
}

function formatPatchCommand({ namespace, name }: DeletionProtector, spec: object): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '${JSON.stringify({ spec })}'`;
}

/** Returns the command after which the garbage collector no longer wants these claims. */
export function formatRemoveOwnersCommand(namespace: string, claims: readonly string[]): string {
  return `kubectl patch pvc ${claims.join(' ')} -n ${namespace} --type=merge -p '{"metadata":{"ownerReferences":null}}'`;
}

/** Advises on members that don't count only because their claims' owner is deleted. Returns null if there are none. */
export function findDeletedOwnerAdvice({ guards: [guard], pods }: Evidence): Advice | null {
  const claims = pods.flatMap(({ claimsOfDeletedOwner = [] }) => claimsOfDeletedOwner).toSorted();
  return guard === undefined || claims.length === 0 ? null : buildRemoveOwnersAdvice(guard.namespace, claims);
}

export function buildRemoveOwnersAdvice(namespace: string, claims: readonly string[]): Advice {
  return [
    `to keep a PVC whose owner is deleted, remove that reference (${REMOVAL_PAGE} shows how to delete the data instead)`,
    formatRemoveOwnersCommand(namespace, claims),
  ];
}
