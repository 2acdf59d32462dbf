import type { MessageContext } from './rule-context.ts';
import { buildClusterView, findRemainingVoters, type ClusterView } from './cluster-view.ts';
import { withProtectedClaimsKept } from './lost-node.ts';
import { wouldHandOff } from './rules/leader-protected.ts';
import type { Evidence, Guard, Situation } from './situation.ts';
import { RULES } from './table.ts';
import type { Decision } from './verdict.ts';
import { buildVerdict } from './build-verdict.ts';
import { NO_ANSWER } from './cause.ts';

/**
 * Evaluates the decision table in `table.ts`. Deterministic, free of I/O, and defined for every input. If it is unclear
 * which member the pod runs, the table is evaluated once for each candidate member and once for a pod that runs no
 * member. The request is allowed only if every evaluation allows it.
 */
export function decide(situation: Situation): Decision {
  return combineDecisions(buildRuleContexts(situation).map(evaluateRules));
}

/**
 * True if `decide` would choose the next leader, for a hand-off or a dry run of one. Nodes and StatefulSets have to
 * be looked up only in that case.
 */
export function needsSuccessor(situation: Situation): boolean {
  return buildRuleContexts(situation).some(wouldHandOff);
}

type ViewInputs = Pick<Situation, 'pods' | 'proof' | 'reservations'> & { readonly guard: Guard };

/** Caches the most recent view for each round of answers. */
const viewCache = new WeakMap<
  NonNullable<Situation['answers']>,
  { readonly inputs: ViewInputs; readonly view: ClusterView }
>();

/**
 * Returns the cluster view for the situation's answers, or null if etcd has not been queried. The
 * view is cached, because the inputs stay the same across the steps of a review, and across all reviews
 * that share a round.
 */
export function getClusterView(situation: Evidence): ClusterView | null {
  const { guards, pods, reservations, answers, proof } = situation;
  const [guard] = guards;
  if (answers === null || guard === undefined) return null;
  const inputs = { guard, pods, reservations, proof };
  const cached = viewCache.get(answers);
  if (cached !== undefined && hasSameInputs(cached.inputs, inputs)) return cached.view;
  const view = buildClusterView(inputs, answers, proof);
  viewCache.set(answers, { inputs, view });
  return view;
}

/** Returns the view by which `decide` judges the target. */
export function getViewForTarget(situation: Situation): ClusterView | null {
  return getClusterView(withProtectedClaimsKept(situation));
}

function hasSameInputs(a: ViewInputs, b: ViewInputs): boolean {
  const noReservations = a.reservations.length === 0 && b.reservations.length === 0;
  return (
    a.pods === b.pods &&
    a.proof === b.proof &&
    a.guard.policy.maxRaftLag === b.guard.policy.maxRaftLag &&
    a.guard.voters === b.guard.voters &&
    (noReservations || a.reservations === b.reservations)
  );
}

function buildRuleContexts(situation: Situation): readonly MessageContext[] {
  const view = getViewForTarget(situation);
  const { answers, target } = situation;
  const candidateIds = view?.candidateMemberIds(target.name) ?? [];
  const noAnswer = { kind: 'silent', cause: NO_ANSWER } as const;
  // A member id of null stands for a pod that runs no known member.
  const ids = candidateIds.length === 0 ? [null] : candidateIds;
  return ids.map((memberId) => {
    const { healthy, lagging } = findRemainingVoters(view, [memberId]);
    return {
      situation,
      view,
      candidateIds,
      guard: situation.guards.length === 1 ? (situation.guards[0] ?? null) : null,
      answer: answers && (answers.get(target.name) ?? noAnswer),
      targetReservation: situation.reservations.find(({ isForTarget }) => isForTarget) ?? null,
      memberId,
      member: view?.members.find(({ id }) => id === memberId) ?? null,
      remainingHealthyVoters: healthy,
      laggingVoters: lagging,
    };
  });
}

function evaluateRules(context: MessageContext): Decision {
  for (const rule of RULES) {
    const applies = rule.applies(context);
    if (applies === false) continue;
    // A rule that needs more facts to tell whether it applies returns the step that gets those facts.
    const result = applies === true ? rule.outcome(context) : applies;
    return result.kind === 'allow' || result.kind === 'deny' ? buildVerdict(context, result) : result;
  }
  throw new Error('no rule applied; the last rule must match everything');
}

/**
 * If a pod's candidate members get different decisions, the earliest in this list wins. A denial comes first, then the
 * steps that must precede a verdict. The last three entries are the `reserve` values of an allow.
 */
const STRICTEST_FIRST = ['deny', 'ask', 'handOff', 'prove', 'required', 'ifPossible', 'no'] as const;

function getStrictnessRank(decision: Decision): number {
  return STRICTEST_FIRST.indexOf(decision.kind === 'allow' ? decision.reserve : decision.kind);
}

function combineDecisions(decisions: readonly Decision[]): Decision {
  const [strictest] = decisions.toSorted((a, b) => getStrictnessRank(a) - getStrictnessRank(b));
  if (strictest === undefined) throw new Error('expected at least one decision for the pod');
  if (strictest.kind !== 'prove') return strictest;
  const pods = decisions.flatMap((decision) => (decision.kind === 'prove' ? decision.pods : []));
  return { kind: 'prove', pods: [...new Set(pods)] };
}
