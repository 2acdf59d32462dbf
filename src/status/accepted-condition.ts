import { isDataOnly } from '../decision/etcd-access.ts';
import { isAutoMade } from '../kubernetes/guards/auto-made.ts';
import { isInForceOrSuspended } from '../kubernetes/guards/precedence.ts';
import { matchesLabels, formatSelector } from '../kubernetes/guards/label-selector.ts';
import type { ClusterSnapshot, ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import type { EtcdGuard } from '../kubernetes/guards/guard-resource.ts';
import type { Protection } from '../kubernetes/guards/unprotected-pods.ts';
import {
  buildFalseCondition,
  buildTrueCondition,
  buildUnknownCondition,
  type ConditionState,
} from '../kubernetes/api/metav1.ts';
import { buildDataOnlyGap } from './data-only.ts';
import type { Leftovers } from './leftovers/leftovers.ts';
import { describeMissedNames } from './missed-names.ts';
import type { Placement } from './placement.ts';
import type { CachedGuard } from './watched-guards.ts';

/** A resolved EtcdGuard, with the context needed to compute its conditions. */
export type GuardWithContext = ResolvedGuard & GuardContext;

/**
 * Why deletion protection does not keep a claim, by the claim's uid. A `lost` claim is terminating, lost or gone. An
 * `overridden` claim has an active break-glass annotation. An `optedOut` claim is in a namespace labelled `disabled`.
 */
export type UnprotectedClaims = ReadonlyMap<string, 'lost' | 'overridden' | 'optedOut'>;

interface GuardContext extends Protection {
  /** All guards of its namespace. Any guards of other namespaces in the list are ignored. */
  readonly namespaceGuards: readonly CachedGuard[];
  /** True if the injection webhook is installed. If this field is absent, the stored Injects condition is used. */
  readonly isInjectionInstalled?: boolean;
  /** The result of `NodeCache.read` for its pods. */
  readonly nodes?: Placement['nodes'];
  /** The result of `readUnprotectedClaims`. */
  readonly unprotectedClaims?: UnprotectedClaims;
  /** The result of `readMissedClaims`. */
  readonly missedClaims?: readonly string[];
  /** The result of `readLeftovers`. */
  readonly leftovers?: Leftovers;
}

/** The Accepted condition, which does not depend on etcd's answers. */
export interface AcceptedCondition extends ConditionState {
  /** True if every deletion is denied, however healthy the cluster is. */
  readonly deniesAll?: boolean;
}

/** Builds the Accepted condition, which says whether the spec can protect its pods. */
export function buildAcceptedCondition(resolved: GuardWithContext): AcceptedCondition {
  const { guard, problem, snapshot, protectionGap } = resolved;
  if (guard === null) return buildFalseCondition('Invalid', problem);
  if (guard.spec.suspend === true) return checkOverlap(resolved) ?? buildSuspendedCondition();
  // Its namespace lacks the label on purpose, so this comes before the other gaps.
  if (isDataOnly(resolved.cluster.guard)) {
    const { reason, message } = buildDataOnlyGap(resolved.object, resolved.unprotectedClaims);
    return checkOverlap(resolved) ?? buildFalseCondition(reason, message);
  }
  if (protectionGap !== null) return buildFalseCondition(protectionGap.reason, protectionGap.message);
  if (snapshot === null) return buildUnknownCondition('PodsNotRead', "its pods can't be read");
  if (snapshot.livePods.length === 0) {
    return buildFalseCondition('NoPodSelected', describeNoPodSelected(formatSelector(guard.spec.selector)));
  }
  const accepted = checkSpecWarnings(guard, snapshot);
  return checkOverlap(resolved) ?? withMissedNames(accepted, snapshot, resolved);
}

/**
 * Adds the pods and claims that don't wait for a guard that is down. The condition stays True: names are hard to
 * change, and as `status.reason` this would hide a lost quorum for good.
 */
function withMissedNames(
  accepted: AcceptedCondition,
  { livePods }: ClusterSnapshot,
  { missedClaims = [], closedByName }: GuardContext,
): AcceptedCondition {
  const podNames = livePods.map(({ name }) => name);
  const missed = closedByName === true ? describeMissedNames(podNames, missedClaims) : null;
  if (missed === null) return accepted;
  const message = `${accepted.message}; but ${missed}`;
  return accepted.reason === 'Accepted' ? buildTrueCondition('NoEtcdInName', message) : { ...accepted, message };
}

/**
 * Returns the condition of a guard that shares pods with other guards, or null if it shares none. An overlap of a
 * user guard and an auto-made one is reported by the one that does not apply.
 */
function checkOverlap({ object, snapshot, namespaceGuards }: GuardWithContext): AcceptedCondition | null {
  const { namespace, name: ownName } = object.metadata;
  const pods = snapshot?.livePods ?? [];
  const others = namespaceGuards
    .filter((other) => other.namespace === namespace && other.name !== ownName)
    .filter(({ selector }) => selector !== null && pods.some(({ labels }) => matchesLabels(selector, labels)));
  const autoMade = others.filter((other) => other.autoMade);
  const userGuards = others.filter((other) => !other.autoMade);
  if (!isAutoMade(object.metadata)) return buildOverlapCondition(userGuards.map(({ name }) => name));
  // The user guards that take precedence, as in `keepGuardsWithPrecedence`.
  const superseding = userGuards.filter((other) => other.isInForceOrSuspended || !isInForceOrSuspended({ object }));
  return superseding.length > 0
    ? buildYieldCondition(superseding.map(({ name }) => name))
    : buildOverlapCondition(autoMade.map(({ name }) => name));
}

/**
 * Builds the condition of an auto-made guard that shares pods with user guards. The user guards take precedence, so
 * this overlap does not cause deletions to be denied.
 */
function buildYieldCondition(userGuards: readonly string[]): AcceptedCondition {
  const message = `auto-protect created it, and EtcdGuard ${userGuards.join(', ')} takes precedence for the pods that both select`;
  return buildFalseCondition('OverlapsAnotherGuard', message);
}

function checkSpecWarnings(guard: EtcdGuard, snapshot: ClusterSnapshot): AcceptedCondition {
  if (guard.ignoredFields.length > 0) {
    const fields = guard.ignoredFields.join(', ');
    const message = `this version of etcd-guard does not know ${fields}, and ignores it`;
    return buildTrueCondition('FieldsIgnored', message);
  }
  if (guard.spec.members.tls?.insecureSkipVerify === true) {
    const message = `protects ${snapshot.livePods.length} pods, whose certificates are not checked (spec.members.tls.insecureSkipVerify)`;
    return buildTrueCondition('CertificatesNotChecked', message);
  }
  return buildGuardingCondition(snapshot.livePods.length);
}

/**
 * Builds the condition of a guard that shares pods with the named guards. Returns null if there are
 * none.
 */
export function buildOverlapCondition(guardNames: readonly string[]): AcceptedCondition | null {
  if (guardNames.length === 0) return null;
  const names = guardNames.join(', ');
  const guards = guardNames.length === 1 ? `EtcdGuard ${names} has` : `EtcdGuards ${names} have`;
  const message = `${guards} some of its pods too, so their deletion is denied: only one EtcdGuard may select a pod`;
  return { ...buildFalseCondition('OverlapsAnotherGuard', message), deniesAll: true };
}

/** Builds the condition of a guard whose etcd is being shut down. */
export function buildSuspendedCondition(): AcceptedCondition {
  const message = 'spec.suspend is true: this etcd is being shut down, so each of its pods may be deleted';
  return buildFalseCondition('Suspended', message);
}

/** Builds the Accepted=True condition of a guard without problems. */
export function buildGuardingCondition(podCount: number): AcceptedCondition {
  return buildTrueCondition('Accepted', `protects ${podCount} pods`);
}

/** Builds the message that a selector matches no pod. `selector` is in `kubectl get -l` syntax. */
export function describeNoPodSelected(selector: string | null): string {
  const suffix = selector === null ? '' : ` (${selector})`;
  return `no pod of this namespace matches spec.selector${suffix}`;
}
