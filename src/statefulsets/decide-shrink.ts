import type { Reason } from '../decision/situation.ts';
import type { Verdict } from '../decision/verdict.ts';
import { explainClusterOutcome, explainRequestOutcome } from './messages.ts';
import { evaluateCluster, evaluateRequest } from './rules.ts';
import type { ClusterObservation, Shrink } from './shrink.ts';

/** One verdict for all removed pods together. It uses the reasons of the decision table for pods. */
export interface ShrinkVerdict extends Pick<Verdict, 'kind' | 'message' | 'warnings'> {
  readonly reason: Reason | 'DeletionProtected';
}

/** Returns the verdict if it does not depend on etcd's state. Otherwise returns null, and `decideWithEtcd` decides. */
export function decideWithoutEtcd(shrink: Shrink): ShrinkVerdict | null {
  const outcome = evaluateRequest(shrink);
  if (outcome === null) return null;
  return { kind: outcome.kind, reason: outcome.reason, ...explainRequestOutcome(outcome, shrink) };
}

/**
 * Denies a StatefulSet change up front if it would stop halfway because a pod deletion is denied (see "StatefulSets" in
 * docs/dev/decision.md). Each pod deletion is still reviewed, and that is the real protection. So the review of the
 * StatefulSet needs no proof and writes no reservation.
 */
export function decideWithEtcd(shrink: Shrink, observation: ClusterObservation): ShrinkVerdict {
  const outcome = evaluateCluster(shrink, observation);
  return { kind: outcome.kind, reason: outcome.reason, ...explainClusterOutcome(outcome, shrink, observation) };
}
