import { withoutMetrics } from '../decision/etcd-access.ts';
import { describeHowToProtect } from '../decision/messages/deletion-protection.ts';
import { formatNames } from '../decision/messages/format.ts';
import { getBreakGlass, isBreakGlassActive } from '../decision/rules/break-glass.ts';
import { API_TIMEOUT_MS, onApiError, type KubernetesObject } from '../kubernetes/api/api.ts';
import { buildFalseCondition, buildTrueCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import { claimsIn } from '../kubernetes/api/resources.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { getEtcdAccess } from '../kubernetes/guards/etcd-access.ts';
import {
  getDeletionProtectionField,
  hasDeletionProtection,
  listProtectedClaims,
  listRecordedClaims,
  type RecordedClaim,
} from '../kubernetes/guards/deletion-protection.ts';
import type { Protection } from '../kubernetes/guards/unprotected-pods.ts';
import { findManagingTool } from '../objects/managing-tool.ts';
import { toSentence } from '../text/sentence.ts';
import { PROTECT_LABEL } from '../objects/protect-label.ts';
import type { UnprotectedClaims } from './accepted-condition.ts';
import type { GuardSnapshot } from './observation.ts';

/** Returns the recorded claims that deletion protection is known not to keep. */
export async function readUnprotectedClaims(
  { object, snapshot }: ResolvedGuard,
  { isOptedOut }: Protection,
): Promise<UnprotectedClaims> {
  if (isOptedOut === true) return new Map(listProtectedClaims(object).map(({ uid }) => [uid, 'optedOut']));
  if (snapshot === null) return new Map();
  const reads = listProtectedClaims(object).map(async ({ name, uid }) => {
    const claim = await snapshot.api.get(claimsIn(snapshot.guard.namespace), name, API_TIMEOUT_MS);
    const isLost =
      claim?.metadata.uid !== uid || claim.metadata.deletionTimestamp !== undefined || claim.status?.phase === 'Lost';
    if (isLost) return [[uid, 'lost'] as const];
    const breakGlass = getBreakGlass(claim.metadata.annotations ?? {});
    return isBreakGlassActive(breakGlass, Date.now()) ? [[uid, 'overridden'] as const] : [];
  });
  return new Map((await Promise.all(reads.map((read) => read.catch(onApiError([]))))).flat());
}

/** Builds the DeletionProtected condition. Returns null if deletion protection is off, or does not apply. */
export function buildDeletionProtectedCondition(
  guard: KubernetesObject,
  unprotected: UnprotectedClaims = new Map(),
): ConditionState | null {
  if (!hasDeletionProtection(guard)) return null;
  const recorded = listRecordedClaims(guard);
  if (recorded.length === 0) {
    // An etcd without PVCs, such as a control plane's, lacks nothing unless their protection was asked for.
    if (getDeletionProtectionField(guard) === undefined) return null;
    const cause =
      withoutMetrics(getEtcdAccess(guard)).kind === 'none'
        ? "no PVC is recorded yet. If etcd's pods are Ready and show that their data is on PVCs, check that the CRD of EtcdGuards is up to date (docs/install/upgrading.md)"
        : 'no member with data on a PVC has answered';
    return buildFalseCondition('NoClaimRecorded', `deletion protection is on, but keeps nothing: ${cause}`);
  }
  return buildRecordedCondition(recorded, unprotected);
}

/** Builds the DeletionProtected condition of a guard that has recorded some claims. */
function buildRecordedCondition(recorded: readonly RecordedClaim[], unprotected: UnprotectedClaims): ConditionState {
  if (recorded.some(({ uid }) => unprotected.get(uid) === 'optedOut')) {
    return buildFalseCondition(
      'NamespaceOptedOut',
      `deletion protection is on, but keeps nothing: the namespace has the label ${PROTECT_LABEL}=disabled (docs/operate/overrides.md#turn-protection-off-in-a-namespace)`,
    );
  }
  const kept = recorded.filter(({ uid }) => !unprotected.has(uid)).map(({ name }) => name);
  const overridden = recorded.filter(({ uid }) => unprotected.get(uid) === 'overridden').map(({ name }) => name);
  const override = overridden.length === 0 ? null : `break-glass allows deleting ${formatNames(overridden)}`;
  if (kept.length > 0) {
    const protection = `deletion protection keeps ${formatNames(kept)}, also while etcd is stopped or deleted`;
    return buildTrueCondition('ClaimsProtected', override === null ? protection : `${protection}; ${override}`);
  }
  if (override !== null) {
    return buildFalseCondition('ClaimsOverridden', `deletion protection is on, but keeps nothing: ${override}`);
  }
  return buildFalseCondition(
    'ClaimTerminating',
    'deletion protection is on, but keeps nothing: each PVC is being deleted, is lost or is gone',
  );
}

/** Returns a sentence on deletion protection, or none if it is off. */
export function describeDeletionProtection({
  conditions = [],
}: {
  readonly conditions?: readonly Readonly<Record<'type' | 'message', string>>[] | undefined;
}): readonly string[] {
  return conditions.flatMap(({ type, message }) => (type === 'DeletionProtected' ? toSentence(message) : []));
}

/** Returns a note if the guard has claims that deletion protection could keep, but that protection is off. */
export function describeMissingDeletionProtection({ object, cluster }: GuardSnapshot): readonly string[] {
  if (hasDeletionProtection(object) || listRecordedClaims(object).length === 0) return [];
  const { namespace, name } = cluster.guard;
  const advice = describeHowToProtect({ namespace, name, managedBy: findManagingTool(object.metadata) });
  return [`Deletion protection is off in this EtcdGuard. To turn it on: ${advice}.`];
}
