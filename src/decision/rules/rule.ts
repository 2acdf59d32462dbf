import type { Case } from '../case.ts';
import type { ClusterView } from '../cluster-view.ts';
import type { Answer, Reason } from '../situation.ts';
import type { Allow, Ask, Deny, HandOff, Prove } from '../verdict.ts';

/** A row of the decision table, or a part of one; docs/decision.md says what the words in `why` mean. */
export interface Rule {
  readonly id: string;
  readonly reason: Reason;
  readonly why: string;
  /** True or false, or what has to be found out before that can be told. */
  readonly applies: (c: Case) => boolean | Ask | Prove;
  readonly outcome: (c: Case) => RuleResult | HandOff | Prove;
}

/** A verdict without its words. */
export type RuleResult = AllowOutcome | Pick<Deny, 'kind' | 'reason'>;
export type AllowOutcome = Pick<Allow, 'kind' | 'reason' | 'reserve' | 'successor'>;

/** What the caller is told. An allow is one sentence; a refusal is made by `refusal`. */
export interface Words {
  readonly message: (c: Case) => string;
  /** Instead of it, where policy alone allows what it would refuse. */
  readonly byPolicy?: (c: Case) => string;
  /** Of what is allowed; each fits the 256 characters of a warning. */
  readonly warnings?: (c: Case) => readonly string[];
}

export function allow(reason: Reason, reserve: Allow['reserve']): AllowOutcome {
  return { kind: 'allow', reason, reserve };
}

export function deny(reason: Reason): RuleResult {
  return { kind: 'deny', reason };
}

/** Etcd's side of a rule: ask first, unless nothing more can be found out. */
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
