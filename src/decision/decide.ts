import type { Case } from './case.ts';
import { viewOf, type ClusterView } from './cluster-view.ts';
import { comesToHandOff } from './rules/leader-protected.ts';
import type { Evidence, Guard, Situation } from './situation.ts';
import { RULES } from './table.ts';
import type { Decision } from './verdict.ts';
import { worded } from './worded.ts';

/**
 * Decides by the table in `table.ts`: total, deterministic, without I/O. Where the pod may be one of several
 * members, it is judged as each of them and as none, and allowed only if every reading is.
 */
export function decide(situation: Situation): Decision {
  return combine(casesOf(situation).map(decideOne));
}

/**
 * Whether `decide` would name who is to lead next, in a hand-off or in a dry run of one: only then does it
 * matter which pods are on cordoned nodes.
 */
export function choosesSuccessor(situation: Situation): boolean {
  return casesOf(situation).some(comesToHandOff);
}

type Seen = Pick<Situation, 'pods' | 'proof' | 'reservations'> & { readonly guard: Guard };

/** The last view that was made of each round of answers. */
const lastViews = new WeakMap<
  NonNullable<Situation['answers']>,
  { readonly seen: Seen; readonly view: ClusterView }
>();

/**
 * The view that a situation's answers show; null while etcd has not been asked. Each step of a
 * review and all that share a round look at the same things: then it is made once.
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
    // Who may lose its data at any moment is not one to rely on.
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

/** Of the readings of a pod: a refusal refuses, what is still to be found out comes before any allow. */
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
