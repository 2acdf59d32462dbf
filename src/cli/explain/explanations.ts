/**
 * Reasons that answers, Events, conditions, metrics and logs give, for people: what becomes of the request, what that
 * means, and what to do next, a step each. Without a step there is nothing to do. Of a refusal the
 * steps are in `REFUSALS`, and here is its override.
 */
export type Explanations<Name extends string = string> = Readonly<
  Record<Name, readonly [outcome: string, means: string, ...next: string[]]>
>;
