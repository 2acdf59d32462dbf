import { isAskedByMetrics, isConfirmedLeader, countRequiredVoters, type MessageContext } from '../rule-context.ts';
import {
  formatClusterSummary,
  formatHealthyVoterCount,
  describeRemainingVoters,
  formatExpectedVotersSuffix,
  formatClusterName,
  getTargetName,
} from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

/** The last rule of the decision table. It allows the deletion of a healthy follower that the quorum does not need. */
export const rule: Rule = {
  id: 'spared',
  reason: 'Spared',
  description: 'a healthy follower that the quorum can spare',
  applies: () => true,
  outcome: () => allow('Spared', { reserve: 'required' }),
};

export const messages: RuleMessages = {
  message: (context) =>
    `${getTargetName(context)} ${describeRole(context)}, and ${describeRemainingVoters(context)} without it (${formatClusterSummary(context)}).`,
  warnings: (context) =>
    context.remainingHealthyVoters.length === countRequiredVoters(context)
      ? [
          `Don't delete another member of ${formatClusterName(context)} until ${getTargetName(context)} is healthy again: ${formatHealthyVoterCount(context.remainingHealthyVoters.length)} remain, the minimum${formatExpectedVotersSuffix(context)}.`,
        ]
      : [],
};

/** Describes the target's role. It can be the leader in a dry run, and where etcd-guard can't move leadership. */
function describeRole(context: MessageContext): string {
  if (!isConfirmedLeader(context)) return `follows in ${formatClusterName(context)}`;
  const transfer = isAskedByMetrics(context)
    ? 'transfers leadership when it gets SIGTERM'
    : 'would transfer leadership first';
  return `leads ${formatClusterName(context)} but ${transfer}`;
}
