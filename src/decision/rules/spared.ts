import { isConfirmedLeader, neededWithout, type Case } from '../case.ts';
import { numbers, healthyVoters, left, forExpected, cluster, pod } from '../words/wording.ts';
import { allow, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'spared',
  reason: 'Spared',
  why: 'a healthy follower that the quorum can spare',
  applies: () => true,
  outcome: () => allow('Spared', 'required'),
};

export const words: Words = {
  message: (c) => `${pod(c)} ${standing(c)}, and ${left(c)} without it (${numbers(c)}).`,
  warnings: (c) =>
    c.remainingHealthyVoters.length === neededWithout(c)
      ? [
          `Don't delete another member of ${cluster(c)} until ${pod(c)} is healthy again: ${healthyVoters(c.remainingHealthyVoters.length)} remain, the minimum${forExpected(c)}.`,
        ]
      : [],
};

/** Describes the target's role. A leader gets here only in a dry run, where it is evaluated as a follower. */
function standing(c: Case): string {
  if (isConfirmedLeader(c)) return `leads ${cluster(c)} but would hand over first`;
  return `follows in ${cluster(c)}`;
}
