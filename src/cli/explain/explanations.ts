/**
 * The texts that `etcd-guard explain` prints for the reasons in responses, Events, conditions, metrics and logs. An
 * entry has no steps if there is nothing to do. For a denial, only the step that overrides it is listed here; the other
 * steps are in denials.ts.
 */
export type Explanations<Name extends string = string> = Readonly<
  Record<Name, readonly [outcome: string, meaning: string, ...nextSteps: string[]]>
>;
