/**
 * The texts that `etcd-guard explain` prints for the reasons in responses, Events, conditions, metrics and logs. An
 * entry has no steps if there is nothing to do. The entry for a denial has just one step: how to override the denial.
 * The steps that fix its cause are in denials.ts.
 */
export type Explanations<Name extends string = string> = Readonly<
  Record<Name, readonly [outcome: string, meaning: string, ...nextSteps: string[]]>
>;
