import { numbers, cluster, pod } from '../words/wording.ts';
import { allow, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'learner',
  reason: 'Learner',
  why: 'its member has no vote',
  applies: ({ member }) => member?.learner === true,
  outcome: () => allow('Learner', 'ifPossible'),
};

export const words: Words = {
  message: (c) => `${pod(c)} is a learner of ${cluster(c)} (${numbers(c)}): it has no vote.`,
};
