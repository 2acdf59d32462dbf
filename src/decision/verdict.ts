import type { MemberId } from './member-id.ts';
import type { Reason } from './situation.ts';

/** Fields common to both kinds of verdict. */
interface VerdictBase {
  readonly reason: Reason;
  /** The id of the etcd member in the target pod, or null if it is not known. */
  readonly member: MemberId | null;
  readonly message: string;
  readonly warnings: readonly string[];
}

/** The request is allowed. */
export interface Allow extends VerdictBase {
  readonly kind: 'allow';
  /**
   * Whether to write a reservation to the ledger.
   * - `required`: the request is allowed only after the write succeeds.
   * - `ifPossible`: the write is attempted, but may fail.
   * - `no`: nothing is written (a dry run, an existing reservation, or a pod that is not a voter).
   */
  readonly reserve: 'required' | 'ifPossible' | 'no';
  /** Set in a dry run: the pod that leadership would be moved to first. */
  readonly successor?: string;
}

/** The request is denied. */
export interface Deny extends VerdictBase {
  readonly kind: 'deny';
}

/** The final result of a review. */
export type Verdict = Allow | Deny;

/** Tells the review loop to query etcd, then call `decide` again. */
export interface QueryStep {
  readonly kind: 'ask';
}

/** Tells the review loop to run a linearizable read on these pods, then call `decide` again. */
export interface ProofStep {
  readonly kind: 'prove';
  readonly pods: readonly string[];
}

/** The current or next leader, and its pod. */
export interface LeaderRef {
  readonly pod: string;
  readonly id: MemberId;
}

/** Tells the review loop to reserve the leader and move leadership, then call `decide` again. */
export interface HandOffStep {
  readonly kind: 'handOff';
  /** The reason that the `Allow` verdict would have if the target pod ran a follower instead of the leader. */
  readonly reason: Reason;
  readonly from: LeaderRef;
  readonly to: LeaderRef;
}

/** An action that the review loop must perform before a verdict is possible. */
export type Step = QueryStep | ProofStep | HandOffStep;

/** The result of `decide`: a verdict, or the next step to perform. */
export type Decision = Verdict | Step;
