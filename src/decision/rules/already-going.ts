import { getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

export const rule: Rule = {
  id: 'already-going',
  reason: 'AlreadyGoing',
  description: 'the pod is terminating already; the final DELETE must be allowed, or the pod stays Terminating',
  applies: ({ situation }) => situation.target.terminating,
  outcome: () => allow('AlreadyGoing', { reserve: 'no' }),
};

export const messages: RuleMessages = {
  message: (context) => `${getTargetName(context)} is terminating already.`,
};
