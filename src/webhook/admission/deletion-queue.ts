import { isExempt, mayBeTaintController } from '../../decision/callers.ts';
import { isBreakGlassActive } from '../../decision/rules/break-glass.ts';
import type { BreakGlass, Caller, GuardForRules } from '../../decision/situation.ts';

/** What this replica has in memory of an EtcdGuard. It may be out of date, so it only chooses a queue. */
export type KnownGuard = Pick<GuardForRules, 'suspended'> & {
  readonly policy: Pick<GuardForRules['policy'], 'exempt'>;
};

/** Limits a look-up in memory to some of the EtcdGuards. */
export type GuardFilter = (guard: KnownGuard) => boolean;

/** The deletion of a pod or a PVC. */
interface Deletion {
  readonly user: Caller;
  readonly terminating: boolean;
  readonly breakGlass: BreakGlass | null;
}

/**
 * True if the deletion waits for a seat, and so may be denied as `Busy`. Overrides never wait, because a repair may
 * depend on them. Nor does the taint controller, which gives up within 50 ms.
 *
 * `isKnown` tells whether an EtcdGuard that passes the filter names the object.
 */
export function mustQueueDeletion(
  { user, terminating, breakGlass }: Deletion,
  isKnown: (filter: GuardFilter) => boolean,
  nowMs: number,
): boolean {
  if (terminating || isBreakGlassActive(breakGlass, nowMs) || mayBeTaintController(user)) return false;
  return isKnown((guard) => guard.suspended !== true && !isExempt(user, [guard]));
}
