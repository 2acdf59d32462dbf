import type { ConditionState } from '../../kubernetes/api/metav1.ts';
import { toSentence } from '../../text/sentence.ts';
import { describeLeftoverClaims } from './claims.ts';

/** The conditions for what a repair can leave behind. Each is in the status only while it is False. */
export const LEFTOVER_CONDITIONS = ['RestoreFinished', 'ReplacementFinished', 'OverridesEnded'] as const;

export type LeftoverConditions = Readonly<Record<(typeof LEFTOVER_CONDITIONS)[number], ConditionState | null>>;

/** What a repair or a shrink has left among etcd's pods, claims and StatefulSets. */
export interface Leftovers {
  readonly conditions: LeftoverConditions;
  /** Notes on leftovers that get no condition. */
  readonly notes: readonly string[];
  /** The names of the protected claims that no pod uses any longer. */
  readonly claims: readonly string[];
}

export const NO_LEFTOVERS: Leftovers = {
  conditions: { RestoreFinished: null, ReplacementFinished: null, OverridesEnded: null },
  notes: [],
  claims: [],
};

/** Returns a note for each kind of leftover, with the way to end it. */
export function describeLeftovers({ conditions, notes, claims }: Leftovers = NO_LEFTOVERS): readonly string[] {
  const messages = LEFTOVER_CONDITIONS.flatMap((type) => conditions[type]?.message ?? []);
  return [...messages.map(toSentence), ...notes, ...(claims.length === 0 ? [] : [describeLeftoverClaims(claims)])];
}

/** True if one of a status's conditions reports a leftover. */
export function hasLeftovers(conditions: readonly { readonly type: string }[]): boolean {
  return LEFTOVER_CONDITIONS.some((type) => conditions.some((condition) => condition.type === type));
}
