import { formatClusterSummary, formatClusterName, getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

export const rule: Rule = {
  id: 'learner',
  reason: 'Learner',
  description: 'its member has no vote',
  applies: ({ member }) => member?.learner === true,
  outcome: () => allow('Learner', { reserve: 'ifPossible' }),
};

export const messages: RuleMessages = {
  message: (context) =>
    `${getTargetName(context)} is a learner of ${formatClusterName(context)} (${formatClusterSummary(context)}): it has no vote.`,
};
