import type { PodFacts } from '../decision/situation.ts';
import { guardCommand } from '../decision/words/guard-command.ts';
import { names } from '../decision/words/wording.ts';
import { isFalse, type ConditionState } from '../cluster/api/metav1.ts';

/**
 * Returns the DataKept=False condition if any member would lose its data with its pod, and null
 * otherwise.
 */
export function dataKept(
  pods: readonly Pick<PodFacts, 'name' | 'losing'>[],
): ConditionState | null {
  const found = pods.flatMap(({ name, losing }) =>
    losing === undefined ? [] : `${name} (${losing})`,
  );
  if (found.length === 0) return null;
  const message = `data is lost with the next end of these pods: ${names(found)}. Save a snapshot, then replace them one by one: ${guardCommand('explain ClaimTerminating')}`;
  return isFalse('ClaimTerminating', message);
}
