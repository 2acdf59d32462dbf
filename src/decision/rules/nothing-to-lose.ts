import { hasTooFewVoters } from '../rule-context.ts';
import {
  formatClusterSummary,
  describeRemainingVoters,
  describeUnhealthyTarget,
  formatClusterName,
  getTargetName,
} from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

/** Allows the deletion of a pod whose member is not healthy, if enough other voters are healthy. */
export const rule: Rule = {
  id: 'nothing-to-lose',
  reason: 'NothingToLose',
  description: 'its member is unreachable or unhealthy, and enough other voters are healthy',
  applies: (context) => context.member?.health !== 'Healthy' && !hasTooFewVoters(context),
  outcome: () => allow('NothingToLose', { reserve: 'required' }),
};

export const messages: RuleMessages = {
  message: (context) =>
    `${getTargetName(context)} of ${formatClusterName(context)} is not healthy (${describeUnhealthyTarget(context)}), and ${describeRemainingVoters(context)} without it (${formatClusterSummary(context)}).`,
};
