import type { Case } from '../case.ts';
import type { ClusterView } from '../cluster-view.ts';
import type { Answer, Reason } from '../situation.ts';
import type { Allow, Ask, Deny, HandOff, Prove } from '../verdict.ts';

/** A row of the decision table, or part of one. docs/decision.md defines the terms used in `why`. */
export interface Rule {
  readonly id: string;
  readonly reason: Reason;
  readonly why: string;
  /** Returns whether the rule matches, or the step that is needed to find out. */
  readonly applies: (c: Case) => boolean | Ask | Prove;
  readonly outcome: (c: Case) => RuleResult | HandOff | Prove;
}

/** A verdict without its message and warnings. */
export type RuleResult = AllowOutcome | Pick<Deny, 'kind' | 'reason'>;
export type AllowOutcome = Pick<Allow, 'kind' | 'reason' | 'reserve' | 'successor'>;

/** The message builders for one reason. An allow is one sentence; a denial is built with `refusal`. */
export interface Words {
  readonly message: (c: Case) => string;
  /** Replaces `message` when only the policy allows a request that would otherwise be denied. */
  readonly byPolicy?: (c: Case) => string;
  /** The warnings for an allowed request. Each must fit the 256-character limit for warnings. */
  readonly warnings?: (c: Case) => readonly string[];
}

export function allow(reason: Reason, reserve: Allow['reserve']): AllowOutcome {
  return { kind: 'allow', reason, reserve };
}

export function deny(reason: Reason): RuleResult {
  return { kind: 'deny', reason };
}

/**
 * Evaluates a condition that needs etcd's answers. If etcd has not been queried yet, returns the
 * `ask` step, or false if an obstacle prevents the query.
 */
export function askedFirst(
  c: Case,
  applies: (c: Case & { readonly view: ClusterView; readonly answer: Answer }) => boolean,
): boolean | Ask {
  const { view, answer } = c;
  if (view === null || answer === null) {
    return c.situation.obstacle === null ? { kind: 'ask' } : false;
  }
  return applies({ ...c, view, answer });
}
