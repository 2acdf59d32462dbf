import { GARBAGE_COLLECTOR, isThirdPartyAccount } from './callers.ts';
import type { Caller, GuardForRules, OperatorCheck } from './situation.ts';

/*
 * An etcd operator might be shutting etcd down on purpose, but the operator's requests don't show that intent. So with
 * `shutdown: Allow` the operator gets a warning where any other caller is denied.
 */

interface OperatorFacts {
  readonly request: { readonly user: Caller };
  readonly guards: readonly GuardForRules[];
  readonly operatorCheck?: OperatorCheck;
}

/** True if the caller could be an operator, and every guard has `policy.shutdown: Allow`. */
export function mayBeAllowedAsOperator({ request, guards }: OperatorFacts): boolean {
  return isThirdPartyAccount(request.user) && guards.every(({ policy }) => policy.shutdown === 'Allow');
}

/** True if the caller is known to be etcd's operator, and every guard has `policy.shutdown: Allow`. */
export function isAllowedAsOperator(facts: OperatorFacts): boolean {
  return facts.operatorCheck?.kind === 'operator' && mayBeAllowedAsOperator(facts);
}

/**
 * True if the caller is the garbage collector and every guard has `policy.shutdown: Allow`. Garbage collection means
 * that the object's owner was deleted. An operator might remove members and then pause etcd, before the pods and claims
 * of these members are collected. No running member is then left to confirm that they were removed.
 */
export function isGarbageCollectionAllowed({ request, guards }: OperatorFacts): boolean {
  return request.user.name === GARBAGE_COLLECTOR && guards.every(({ policy }) => policy.shutdown === 'Allow');
}

/** Returns the warning that an operator gets instead of a denial. It quotes the denial's first line. */
export function formatOperatorWarning(denial: string): string {
  const [why = ''] = denial.split('\n');
  return `etcd's operator is not denied (policy.shutdown: Allow). Others would be told: ${why}`;
}

/**
 * Returns the sentence that a denial adds if the caller may be an unrecognised operator; otherwise an empty string. It
 * names no user, because the status page shows denials without a login.
 */
export function describeOperatorCheck({ operatorCheck }: OperatorFacts): string {
  if (operatorCheck === undefined) return '';
  const role = `the operator of ${operatorCheck.owner.kind} ${operatorCheck.owner.name}`;
  if (operatorCheck.kind === 'failed') {
    return `etcd-guard could not check whether the caller is ${role}, which would be allowed: ${operatorCheck.cause}.`;
  }
  return operatorCheck.kind === 'administrator'
    ? `If the caller is ${role}, add it to policy.exempt, or name the API groups and resources in its role: with a wildcard (*) there it counts as an administrator.`
    : '';
}
