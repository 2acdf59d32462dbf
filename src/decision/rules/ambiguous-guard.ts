import { refusal } from '../words/advice.ts';
import { names, ONE_GUARD_ONLY, pod } from '../words/wording.ts';
import { deny, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'ambiguous-guard',
  reason: 'AmbiguousGuard',
  why: 'more than one EtcdGuard selects the pod',
  applies: ({ situation }) => situation.guards.length > 1,
  outcome: () => deny('AmbiguousGuard'),
};

export const words: Words = {
  message: (c) => {
    const all = c.situation.guards.map(({ namespace, name }) => `${namespace}/${name}`);
    const why = `${pod(c)} is selected by ${all.length} EtcdGuards: ${names(all)}. Only one may select it.`;
    return refusal(c, { why: [why], next: [ONE_GUARD_ONLY] });
  },
};
