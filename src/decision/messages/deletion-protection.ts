import type { Advice } from '../../text/denial.ts';
import type { Evidence } from '../situation.ts';

/** The EtcdGuard whose `policy.deletionProtection` a message is about. */
export interface DeletionProtector {
  readonly namespace: string;
  readonly name: string;
  /** The tool that applies the EtcdGuard, and would revert a patch; null if none is known. */
  readonly managedBy: string | null;
}

/** The page with the steps that delete an etcd cluster's data on purpose. */
export const REMOVAL_PAGE = 'docs/operate/remove-etcd.md';

export const UNPROTECTED_IN_AUDIT_MODE = 'Deletion protection has no effect in audit mode.';

/** Returns the step that turns deletion protection off. */
export function buildUnprotectAdvice({ namespace, name, managedBy }: DeletionProtector): Advice {
  const how =
    managedBy === null ? '' : ` (${managedBy} manages the EtcdGuard: set the field there, in an earlier commit)`;
  return [
    `if you mean to delete the data, turn deletion protection off${how}, and on again afterwards if you keep this etcd`,
    formatPatchCommand(namespace, name, false),
  ];
}

/** Returns the step that turns deletion protection on. */
export function describeHowToProtect({ namespace, name, managedBy }: DeletionProtector): string {
  return managedBy === null
    ? `\`${formatPatchCommand(namespace, name, true)}\``
    : `set spec.policy.deletionProtection: true in the manifest that ${managedBy} applies`;
}

function formatPatchCommand(namespace: string, name: string, isOn: boolean): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '{"spec":{"policy":{"deletionProtection":${isOn}}}}'`;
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
