import { isExempt } from '../callers.ts';
import { getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

export const rule: Rule = {
  id: 'exempt-caller',
  reason: 'ExemptCaller',
  description: 'each EtcdGuard that selects the pod names the caller in `policy.exempt`',
  applies: ({ situation: { guards, request } }) => isExempt(request.user, guards),
  outcome: () => allow('ExemptCaller', { reserve: 'ifPossible' }),
};

export const messages: RuleMessages = {
  message: (context) => `${getTargetName(context)} can be deleted without a check: policy.exempt names the caller.`,
  warnings: (context) => [
    `etcd-guard allows deleting ${getTargetName(context)} without a check: policy.exempt names the caller.`,
  ],
};
