import { mayBeAllowedAsOperator } from '../../decision/operator.ts';
import type { Caller, CustomResourceOwner, OperatorCheck, Situation } from '../../decision/situation.ts';
import type { Deadline } from './deadline.ts';

/** A caller, and the custom resource whose operator it might be. */
export interface OperatorQuery {
  readonly caller: Caller;
  readonly namespace: string;
  readonly owner: CustomResourceOwner;
}

/**
 * Checks whether the caller is the operator that manages the custom resource `owner`. Resolves within the timeout, and
 * reports a failure in the result instead of rejecting.
 */
export type CheckOperator = (query: OperatorQuery, timeoutMs: number) => Promise<OperatorCheck>;

type OperatorSituation = Pick<Situation, 'guards' | 'operatorCheck'> & {
  readonly request: { readonly user: Caller };
};

/**
 * Finds out whether the caller is etcd's operator. The check runs only if the request would otherwise be denied, and
 * its result is reused for the rest of the review.
 */
export class OperatorLookup<S extends OperatorSituation> {
  readonly #checkOperator: CheckOperator | undefined;
  readonly #deadline: Deadline;
  readonly #decide: (situation: S) => { readonly kind: string };
  #result: OperatorCheck | undefined;

  constructor(
    checkOperator: CheckOperator | undefined,
    deadline: Deadline,
    decide: (situation: S) => { readonly kind: string },
  ) {
    this.#checkOperator = checkOperator;
    this.#deadline = deadline;
    this.#decide = decide;
  }

  /** Adds the result of the operator check to the situation, if that could turn a denial into a warning. */
  async addTo(
    situation: S,
    object: { readonly namespace: string; readonly customOwner?: CustomResourceOwner },
  ): Promise<S> {
    const { namespace, customOwner: owner } = object;
    if (this.#checkOperator === undefined || owner === undefined) return situation;
    if (!mayBeAllowedAsOperator(situation) || this.#decide(situation).kind !== 'deny') {
      return situation;
    }
    const query = { caller: situation.request.user, namespace, owner };
    this.#result ??= await this.#checkOperator(query, this.#deadline.remainingMs());
    return { ...situation, operatorCheck: this.#result };
  }
}
