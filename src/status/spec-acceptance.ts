import { isAutoMade, isEstablished } from '../cluster/guards/auto-made.ts';
import { matchesLabels, selectorText } from '../cluster/guards/label-selector.ts';
import type { ClusterReading, ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import type { EtcdGuard } from '../cluster/guards/guard-resource.ts';
import type { Unprotected } from '../cluster/guards/protection.ts';
import { isFalse, isTrue, isUnknown, type ConditionState } from '../cluster/api/metav1.ts';
import type { KnownGuard } from './watched-guards.ts';

/** A resolved EtcdGuard, with the context needed to compute its conditions. */
export interface ReadEtcdGuard extends ResolvedGuard {
  /** All guards of its namespace. May include those of other namespaces. */
  readonly others: readonly KnownGuard[];
  /** Why deletions in its namespace are not reviewed. Null if they are or it is unknown. */
  readonly unprotected: Unprotected | null;
  /** True if injection is installed. If absent, the stored Injects condition is used. */
  readonly injects?: boolean;
}

/** The Accepted condition, which does not depend on etcd's answers. */
export interface Acceptance extends ConditionState {
  /** True if every deletion is denied, however healthy the cluster is. */
  readonly refusesAll?: boolean;
}

/** Builds the Accepted condition, which says whether the spec can protect its pods. */
export function acceptance(read: ReadEtcdGuard): Acceptance {
  const { guard, fault, reading, unprotected } = read;
  if (guard === null) return isFalse('Invalid', fault);
  if (guard.spec.suspend === true) return overlap(read) ?? suspended();
  if (unprotected !== null) return isFalse(unprotected.reason, unprotected.message);
  if (reading === null) return isUnknown('PodsNotRead', "its pods can't be read");
  if (reading.live.length === 0) {
    return isFalse('NoPodSelected', nothingSelected(selectorText(guard.spec.selector)));
  }
  return overlap(read) ?? acceptanceOf(guard, reading);
}

function overlap({ object, reading, others }: ReadEtcdGuard): Acceptance | null {
  const { namespace, name: own } = object.metadata;
  const pods = reading?.live ?? [];
  const isYielding = isAutoMade(object.metadata);
  const rivals = others
    .filter((other) => other.namespace === namespace && other.name !== own)
    .filter(({ autoMade }) => isYielding || !autoMade)
    // As in `prevailing`: an auto-made guard that works does not yield to a user guard that doesn't yet.
    .filter(
      (other) => !isYielding || other.autoMade || other.established || !isEstablished({ object }),
    )
    .filter(
      ({ selector }) =>
        selector !== null && pods.some(({ labels }) => matchesLabels(selector, labels)),
    );
  const made = rivals.filter(({ autoMade }) => !autoMade).map(({ name }) => name);
  if (made.length > 0 && isYielding) return yielding(made);
  return overlapping(rivals.map(({ name }) => name));
}

/**
 * Builds the condition of an auto-made guard that yields to user guards. This overlap denies
 * nothing.
 */
function yielding(others: readonly string[]): Acceptance {
  const message = `it was made by itself, and EtcdGuard ${others.join(', ')} counts instead for the pods that both select`;
  return isFalse('OverlapsAnotherGuard', message);
}

function acceptanceOf(guard: EtcdGuard, reading: ClusterReading): Acceptance {
  if (guard.ignored.length > 0) {
    const fields = guard.ignored.join(', ');
    const message = `this version of etcd-guard does not know ${fields}, and ignores it`;
    return isTrue('FieldsIgnored', message);
  }
  if (guard.spec.members.tls?.insecureSkipVerify === true) {
    const message = `guards ${reading.live.length} pods, whose certificates are not checked (spec.members.tls.insecureSkipVerify)`;
    return isTrue('CertificatesNotChecked', message);
  }
  return accepted(reading.live.length);
}

/**
 * Builds the condition of a guard that shares pods with the named guards. Returns null if there are
 * none.
 */
export function overlapping(rivals: readonly string[]): Acceptance | null {
  if (rivals.length === 0) return null;
  const names = rivals.join(', ');
  const guards = rivals.length === 1 ? `EtcdGuard ${names} has` : `EtcdGuards ${names} have`;
  const message = `${guards} some of its pods too, so their deletion is refused: only one EtcdGuard may select a pod`;
  return { ...isFalse('OverlapsAnotherGuard', message), refusesAll: true };
}

/** Builds the condition of a guard whose etcd is being shut down. */
export function suspended(): Acceptance {
  const message =
    'spec.suspend is true: this etcd is being shut down, so each of its pods may be deleted';
  return isFalse('Suspended', message);
}

/** Builds the Accepted=True condition of a guard without problems. */
export function accepted(pods: number): Acceptance {
  return isTrue('Accepted', `guards ${pods} pods`);
}

/** Builds the message that a selector matches no pod. `selector` is in `kubectl get -l` syntax. */
export function nothingSelected(selector: string | null): string {
  const which = selector === null ? '' : ` (${selector})`;
  return `no pod of this namespace matches spec.selector${which}`;
}
