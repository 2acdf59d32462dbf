import type { ConditionState } from '../../kubernetes/api/metav1.ts';
import { toSentence } from '../../text/sentence.ts';

/** The conditions for what a repair can leave behind. Each is in the status only while it is False. */
export const LEFTOVER_CONDITIONS = ['RestoreFinished', 'ReplacementFinished', 'OverridesEnded'] as const;

export type LeftoverConditions = Readonly<Record<(typeof LEFTOVER_CONDITIONS)[number], ConditionState | null>>;

/** What a repair has left on etcd's pods, claims and StatefulSets. */
export interface Leftovers {
  readonly conditions: LeftoverConditions;
  /** Notes on leftovers that get no condition. */
  readonly notes: readonly string[];
}

export const NO_LEFTOVERS: Leftovers = {
  conditions: { RestoreFinished: null, ReplacementFinished: null, OverridesEnded: null },
  notes: [],
};

/** Returns a note for each kind of leftover, with the command that ends it. */
export function describeLeftovers({ conditions, notes }: Leftovers = NO_LEFTOVERS): readonly string[] {
  const messages = LEFTOVER_CONDITIONS.flatMap((type) => conditions[type]?.message ?? []);
  return [...messages.map(toSentence), ...notes];
}

/** True if one of a status's conditions reports a leftover. */
export function hasLeftovers(conditions: readonly { readonly type: string }[]): boolean {
  return LEFTOVER_CONDITIONS.some((type) => conditions.some((condition) => condition.type === type));
}
