import type { DenialReason } from '../denial-reasons.ts';
import type { MessageContext, RuleContext } from '../rule-context.ts';
import type { ViewForRules } from '../cluster-view.ts';
import type { AnswerForRules, Reason } from '../situation.ts';
import type { Allow, QueryStep, Deny, HandOffStep, ProofStep } from '../verdict.ts';

/**
 * A rule of the decision table in table.ts. Each row of that table has one or more rules. docs/dev/decision.md defines the
 * terms used in `description`.
 */
export interface Rule {
  readonly id: string;
  readonly reason: Reason;
  /** The rule's condition in words. */
  readonly description: string;
  /** Returns whether the rule matches, or the step that is needed to find out. */
  readonly applies: (context: RuleContext) => boolean | QueryStep | ProofStep;
  readonly outcome: (context: RuleContext) => RuleResult | HandOffStep | ProofStep;
}

/** A verdict without its message and warnings. */
export type RuleResult = AllowOutcome | Pick<Deny, 'kind' | 'reason'>;
export type AllowOutcome = Pick<Allow, 'kind' | 'reason' | 'reserve' | 'successor'>;

/**
 * The message builders for one reason. The message for an allowed request is one sentence. The message for a denial is
 * built with `formatPodDenial`.
 */
export interface RuleMessages {
  readonly message: (context: MessageContext) => string;
  /** Replaces `message` when a request would be denied, but the EtcdGuard's policy allows it. */
  readonly allowedByPolicyMessage?: (context: MessageContext) => string;
  /** The warnings for an allowed request. Each must fit the 256-character limit for warnings. */
  readonly warnings?: (context: MessageContext) => readonly string[];
}

export function allow(reason: Reason, { reserve }: Pick<Allow, 'reserve'>): AllowOutcome {
  return { kind: 'allow', reason, reserve };
}

export function deny(reason: DenialReason): RuleResult {
  return { kind: 'deny', reason };
}

/**
 * Evaluates a condition that needs etcd's answers. If there are no answers yet, returns the `ask` step. Returns false
 * instead of that step if etcd can't be queried, for example because the review is out of time.
 */
export function evaluateAfterQuery(
  context: RuleContext,
  applies: (context: RuleContext & { readonly view: ViewForRules; readonly answer: AnswerForRules }) => boolean,
): boolean | QueryStep {
  const { view, answer } = context;
  if (view === null || answer === null) {
    return context.situation.obstacle === null ? { kind: 'ask' } : false;
  }
  return applies({ ...context, view, answer });
}
