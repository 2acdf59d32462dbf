/**
 * User-facing explanations of the reasons in responses, Events, conditions, metrics and logs. Each has the outcome,
 * its meaning, and the steps to take (none if there is nothing to do). For a denial only the step that overrides it
 * is listed here; the other steps are in `DENIALS`.
 */
export type Explanations<Name extends string = string> = Readonly<
  Record<Name, readonly [outcome: string, means: string, ...next: string[]]>
>;
