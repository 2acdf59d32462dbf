import { isInForce } from '../../decision/etcd-access.ts';
import type { ObjectMeta } from '../api/api.ts';
import { isAutoMade } from './auto-made.ts';
import { getEtcdAccess } from './etcd-access.ts';
import { parseGuard, type EtcdGuard } from './guard-resource.ts';

/** Any value whose `object` is an EtcdGuard. */
interface HasGuardObject {
  readonly object: { readonly metadata: Pick<ObjectMeta, 'labels'> };
}

/**
 * Returns the guards that apply to a pod, given all guards that select it. User guards take precedence over auto-made
 * guards, with one exception. A user guard that has never seen a quorum may have a wrong port or selector, so it does
 * not replace an auto-made guard that has seen one.
 */
export function keepGuardsWithPrecedence<T extends HasGuardObject>(guards: readonly T[]): readonly T[] {
  const autoMade = guards.filter(({ object }) => isAutoMade(object.metadata));
  if (autoMade.length === 0 || autoMade.length === guards.length) return guards;
  const userGuards = preferUserGuards(guards);
  return autoMade.some(isInForceOrSuspended) && !userGuards.some(isInForceOrSuspended) ? autoMade : userGuards;
}

/** Returns the user guards if there are any, otherwise the auto-made ones. */
export function preferUserGuards<T extends HasGuardObject>(guards: readonly T[]): readonly T[] {
  const userGuards = guards.filter(({ object }) => !isAutoMade(object.metadata));
  return userGuards.length > 0 ? userGuards : guards;
}

/**
 * True if another guard of the same pods might take precedence over this guard. Reservations would then be in the other
 * guard's ledger.
 */
export function mayBeSuperseded({ object, guard }: HasGuardObject & { readonly guard: EtcdGuard | null }): boolean {
  return isAutoMade(object.metadata) || guard?.hasSeenQuorum !== true;
}

/** True if the guard is in force, or if a user has suspended it. Each shows that it is not merely misconfigured. */
export function isInForceOrSuspended({ object }: HasGuardObject): boolean {
  const { guard } = parseGuard(object);
  if (guard === undefined) return false;
  return guard.spec.suspend === true || isInForce({ access: getEtcdAccess(object, guard) });
}
