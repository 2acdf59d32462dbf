import { hasTooFewVoters } from '../case.ts';
import { numbers, left, whyNotHealthy, cluster, pod } from '../words/wording.ts';
import { allow, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'nothing-to-lose',
  reason: 'NothingToLose',
  why: 'it does not answer or is not healthy, and enough others are',
  applies: (c) => c.member?.health !== 'Healthy' && !hasTooFewVoters(c),
  outcome: () => allow('NothingToLose', 'required'),
};

export const words: Words = {
  message: (c) =>
    `${pod(c)} of ${cluster(c)} is not healthy (${whyNotHealthy(c)}), and ${left(c)} without it (${numbers(c)}).`,
};
