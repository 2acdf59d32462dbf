import { getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

export const rule: Rule = {
  id: 'not-guarded',
  reason: 'NotGuarded',
  description: 'no EtcdGuard selects the pod',
  applies: ({ situation }) => situation.guards.length === 0,
  outcome: () => allow('NotGuarded', { reserve: 'no' }),
};

export const messages: RuleMessages = {
  message: ({ situation: { target } }) => `No EtcdGuard selects ${target.namespace}/${target.name}.`,
  warnings: (context) =>
    context.situation.target.hasEtcdLabel
      ? [`${getTargetName(context)} looks like etcd, but no EtcdGuard selects it: it is not protected.`]
      : [],
};
