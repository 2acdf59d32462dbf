import { formatPodDenial } from '../messages/advice.ts';
import { formatNames, SINGLE_GUARD_ADVICE, getTargetName } from '../messages/format.ts';
import { deny, type Rule, type RuleMessages } from './rule.ts';

export const rule: Rule = {
  id: 'ambiguous-guard',
  reason: 'AmbiguousGuard',
  description: 'more than one EtcdGuard selects the pod',
  applies: ({ situation }) => situation.guards.length > 1,
  outcome: () => deny('AmbiguousGuard'),
};

export const messages: RuleMessages = {
  message: (context) => {
    const guardNames = context.situation.guards.map(({ namespace, name }) => `${namespace}/${name}`);
    const why = `${getTargetName(context)} is selected by ${guardNames.length} EtcdGuards: ${formatNames(guardNames)}. Only one may select it.`;
    return formatPodDenial(context, { why: [why], next: [SINGLE_GUARD_ADVICE] });
  },
};
