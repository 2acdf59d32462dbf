import {
  acceptsDowntime,
  isOnlyVoter,
  isOverdue,
  hasTooFewVoters,
  isBelowExpectedQuorum,
  type Case,
} from '../case.ts';
import { lagDecides, proveAll } from '../proof.ts';
import type { DataPlace, Reservation } from '../situation.ts';
import { dataAtStake, refusal, shortage, wouldKeep, type PodRefusal } from '../words/advice.ts';
import {
  ago,
  asked,
  forExpected,
  left,
  numbers,
  onceEnded,
  cluster,
  pod,
} from '../words/wording.ts';
import { allow, deny, type Rule, type Words } from './rule.ts';

export const onlyVoterWarned: Rule = {
  id: 'only-voter-warned',
  reason: 'QuorumAtRisk',
  why: 'it is the only voter, so that no other could lead or prove anything, and the policy is to warn',
  applies: (c) => isOnlyVoter(c) && acceptsDowntime(c),
  outcome: () => allow('QuorumAtRisk', 'ifPossible'),
};

export const lagUnproven: Rule = {
  id: 'lag-unproven',
  reason: 'QuorumAtRisk',
  why: 'only lag keeps the quorum from being spared; a linearizable read tells whether it is real',
  applies: (c) => (lagDecides(c) ? proveAll(c) : false),
  outcome: () => deny('QuorumAtRisk'),
};

export const tooFewLeft: Rule = {
  id: 'quorum-at-risk',
  reason: 'QuorumAtRisk',
  why: 'without it, fewer healthy voters than the quorum would be left',
  applies: (c) => hasTooFewVoters(c) && !acceptsDowntime(c),
  outcome: () => deny('QuorumAtRisk'),
};

export const reservationUnused: Rule = {
  id: 'reservation-unused',
  reason: 'QuorumAtRisk',
  why: 'it was allowed more than a minute ago and has not gone; the slot has to come free',
  applies: isOverdue,
  outcome: () => deny('QuorumAtRisk'),
};

export const tooFewLeftWarned: Rule = {
  id: 'quorum-at-risk-warned',
  reason: 'QuorumAtRisk',
  why: 'fewer healthy voters than the quorum would be left, and the policy is to warn',
  applies: hasTooFewVoters,
  outcome: () => allow('QuorumAtRisk', 'required'),
};

export const words: Words = {
  message: (c) =>
    refusal(c, c.own !== null && !hasTooFewVoters(c) ? hasNotGone(c, c.own) : isNeeded(c)),
  byPolicy: (c) =>
    `${pod(c)} is allowed by policy (quorum: Warn), although ${cluster(c)} needs it: without it ${left(c)} (${numbers(c)}).`,
  warnings: (c) => [`${loss(c)} (policy quorum: Warn).`],
};

function isNeeded(c: Case): PodRefusal {
  const { what, done } = asked(c);
  const { cause, passes = false, ...advice } = shortage(c);
  const refused = `${what} ${passes ? 'has to wait' : `can't be ${done}`}: ${cause}.`;
  const without = `Without ${what.replace('Node ', '')}, ${cluster(c)} ${wouldKeep(c)}. ${dataAtStake(c)}`;
  return { ...advice, why: [refused, without] };
}

function hasNotGone(c: Case, own: Reservation): PodRefusal {
  const { request, target } = c.situation;
  const retry = `retry ${onceEnded(own)}`;
  if (request.restart === true) {
    const why = `${pod(c)} has to wait: it was allowed to restart or go ${ago(own)}.`;
    return { why: [why], next: [[retry]] };
  }
  // A reservation with a successor may come from an interrupted hand-off, where no deletion was
  // allowed.
  const before =
    own.handOffTo === null
      ? `The deletion of ${pod(c)} was allowed ${ago(own)}, but`
      : `${pod(c)} was to hand over leadership and go ${ago(own)}, but that was cut short, or`;
  return {
    why: [`${before} a PodDisruptionBudget or another webhook refused it.`],
    next: [[`look at the budgets, and ${retry}`, `kubectl get pdb -n ${target.namespace}`]],
  };
}

function loss(c: Case): string {
  if (isOnlyVoter(c)) {
    return `${pod(c)} is the only voter of ${cluster(c)}: ${stop(c.situation.target.data)}`;
  }
  return isBelowExpectedQuorum(c)
    ? `${cluster(c)} has lost voters already, and loses ${pod(c)}: ${left(c)}, fewer than the quorum${forExpected(c)}`
    : `${cluster(c)} loses its quorum without ${pod(c)}: ${left(c)}, quorum is ${c.view?.quorum ?? '?'}`;
}

/** Describes what happens to a cluster when its only voter is deleted. */
function stop(data: DataPlace): string {
  const stops = 'etcd stops until its pod is back';
  switch (data.kind) {
    case 'stays':
      return stops;
    case 'goes':
      return `etcd stops, and its data is lost with the pod, as it is ${data.where}`;
    case 'unknown':
      return `${stops}, and it can't be told whether its data outlives the pod: ${data.why}`;
  }
}
