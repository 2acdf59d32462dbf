import { buildTrueCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import type { Mode } from '../webhook/admission/mode.ts';
import type { ClusterStatus } from './cluster-status.ts';

// A status is computed as when enforcing. This file then marks it with the mode of the installation.

/** The value of `status.mode` for each mode. */
export const MODE_NAMES = { enforce: 'Enforce', audit: 'Audit' } as const satisfies Record<Mode, string>;

const AUDITING = buildTrueCondition(
  'AuditMode',
  'etcd-guard is in audit mode, and protects nothing: it allows every request, and reports those that it would deny',
);

/** The reason of a condition that is True, but has no effect in audit mode. ExclusiveLocks use it too. */
export const AUDIT_MODE_REASON = AUDITING.reason;

/** The reasons that themselves say that something is protected or denied. In audit mode they become AuditMode. */
const PROTECTING_REASONS: ReadonlySet<string> = new Set(['QuorumSeen', 'ClaimsProtected']);

/** The reasons whose messages describe what etcd-guard does when it enforces. */
const REASONS_WITH_ENFORCING_MESSAGE: ReadonlySet<string> = new Set([
  ...PROTECTING_REASONS,
  'Accepted',
  'CertificatesNotChecked',
  'MetricsSilent',
  'NeedsSecrets',
  'NoEtcdInName',
  'OverlapsAnotherGuard',
]);

/** Returns the status as an installation in this mode reports it. */
export function withMode(status: ClusterStatus, mode: Mode): ClusterStatus {
  if (mode === 'enforce') return { ...status, mode: MODE_NAMES.enforce };
  const auditing = { type: 'Auditing', ...AUDITING, lastTransitionTime: status.lastCheckTime } as const;
  return { ...status, mode: MODE_NAMES.audit, conditions: [...status.conditions.map(toAuditCondition), auditing] };
}

/**
 * Rewords a condition that claims protection. The condition keeps its status, so that `kubectl wait` and health checks
 * behave the same in both modes.
 */
export function toAuditCondition<T extends ConditionState>(condition: T): T {
  const { reason, message } = condition;
  if (!REASONS_WITH_ENFORCING_MESSAGE.has(reason)) return condition;
  return {
    ...condition,
    reason: PROTECTING_REASONS.has(reason) ? AUDIT_MODE_REASON : reason,
    message: `not enforced in audit mode. When enforcing: ${message}`,
  };
}

/**
 * Returns the mode of the etcd-guard that wrote a status, or null if none has written it yet. It reads the condition
 * Auditing, because a stored status may lack `mode`, or have a stale one.
 */
export function getRecordedMode({
  conditions,
}: {
  readonly conditions?: readonly { readonly type: string }[] | undefined;
}): Mode | null {
  if (conditions === undefined) return null;
  return conditions.some(({ type }) => type === 'Auditing') ? 'audit' : 'enforce';
}
