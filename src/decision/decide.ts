import type { Case } from './case.ts';
import { viewOf, type ClusterView } from './cluster-view.ts';
import { comesToHandOff } from './rules/leader-protected.ts';
import type { Evidence, Guard, Situation } from './situation.ts';
import { RULES } from './table.ts';
import type { Decision } from './verdict.ts';
import { worded } from './worded.ts';

/**
 * Evaluates the decision table in `table.ts`. Deterministic, free of I/O, and defined for every
 * input. If the pod could be one of several members, it is evaluated as each of them and as a
 * non-member, and the request is allowed only if every evaluation allows it.
 */
export function decide(situation: Situation): Decision {
  return combine(casesOf(situation).map(decideOne));
}

/**
 * True if `decide` would choose the next leader, for a hand-off or a dry run of one. The caller
 * needs to look up cordoned nodes only in that case.
 */
export function choosesSuccessor(situation: Situation): boolean {
  return casesOf(situation).some(comesToHandOff);
}

type Seen = Pick<Situation, 'pods' | 'proof' | 'reservations'> & { readonly guard: Guard };

/** Caches the most recent view for each round of answers. */
const lastViews = new WeakMap<
  NonNullable<Situation['answers']>,
  { readonly seen: Seen; readonly view: ClusterView }
>();

/**
 * Returns the cluster view for the situation's answers, or null if etcd has not been queried. The
 * view is cached, because the steps of a review and all reviews that share a round have the same
 * inputs.
 */
export function viewIn(situation: Evidence): ClusterView | null {
  const { guards, pods, reservations, answers, proof } = situation;
  const [guard] = guards;
  if (answers === null || guard === undefined) return null;
  const seen = { guard, pods, reservations, proof };
  const last = lastViews.get(answers);
  if (last !== undefined && isSame(last.seen, seen)) return last.view;
  const view = viewOf(seen, answers, proof);
  lastViews.set(answers, { seen, view });
  return view;
}

function isSame(a: Seen, b: Seen): boolean {
  const noReservations = a.reservations.length === 0 && b.reservations.length === 0;
  return (
    a.pods === b.pods &&
    a.proof === b.proof &&
    a.guard.policy.maxRaftLag === b.guard.policy.maxRaftLag &&
    a.guard.voters === b.guard.voters &&
    (noReservations || a.reservations === b.reservations)
  );
}

function casesOf(situation: Situation): readonly Case[] {
  const view = viewIn(situation);
  const { answers, target } = situation;
  const readings = view?.readingsOf(target.name) ?? [];
  const silent = { kind: 'silent', cause: 'no answer' } as const;
  const common = {
    situation,
    view,
    readings,
    guard: situation.guards.length === 1 ? (situation.guards[0] ?? null) : null,
    answer: answers && (answers.get(target.name) ?? silent),
    own: situation.reservations.find(({ own }) => own) ?? null,
  };
  const ids = readings.length === 0 ? [null] : readings;
  return ids.map((memberId) => {
    // Members whose volume is being deleted don't count towards the quorum.
    const others = (view?.members ?? []).filter(
      ({ id, learner, losing }) => !learner && id !== memberId && losing === null,
    );
    return {
      ...common,
      memberId,
      member: view?.members.find(({ id }) => id === memberId) ?? null,
      remainingHealthyVoters: others.filter(({ health }) => health === 'Healthy'),
      laggards: others.filter(({ onlyLags }) => onlyLags),
    };
  });
}

function decideOne(c: Case): Decision {
  for (const rule of RULES) {
    const applies = rule.applies(c);
    if (applies === false) continue;
    const found = applies === true ? rule.outcome(c) : applies;
    return found.kind === 'allow' || found.kind === 'deny' ? worded(c, found) : found;
  }
  throw new Error('the last rule of the table applies to everything');
}

/** Precedence among the decisions for a pod's candidate members: a denial, then steps, then allows. */
const STRICTEST_FIRST = [
  'deny',
  'ask',
  'handOff',
  'prove',
  'required',
  'ifPossible',
  'no',
] as const;

function strictness(one: Decision): number {
  return STRICTEST_FIRST.indexOf(one.kind === 'allow' ? one.reserve : one.kind);
}

function combine(decisions: readonly Decision[]): Decision {
  const [strictest] = decisions.toSorted((a, b) => strictness(a) - strictness(b));
  if (strictest === undefined) throw new Error('a pod has at least one reading');
  if (strictest.kind !== 'prove') return strictest;
  const pods = decisions.flatMap((one) => (one.kind === 'prove' ? one.pods : []));
  return { kind: 'prove', pods: [...new Set(pods)] };
}
