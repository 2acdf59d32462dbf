import { hasNeverSeenQuorum, type MessageContext } from '../rule-context.ts';
import { formatClusterName, formatGuardName, formatNames, getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

// The rules and messages for the reason NotAMember: a guard selects the target pod, but the pod runs no member of that
// guard's etcd.

export const noSignOfEtcd: Rule = {
  id: 'no-sign-of-etcd',
  reason: 'NotAMember',
  description: 'it shows no sign of etcd, no pod of its EtcdGuard answers, and that EtcdGuard has never seen a quorum',
  applies: (context) => {
    const { target, obstacle, answers } = context.situation;
    // If the members run on the nodes, the guard selects stand-in pods, which never show any sign of etcd.
    const isUnrelatedPod = target.noSignOfEtcd === true && context.guard?.membersRunOnNodes !== true;
    if (!isUnrelatedPod || !hasNeverSeenQuorum(context)) return false;
    // Ask etcd first. If a misconfigured guard can't ask, the rule applies without any answers.
    if (answers === null) return obstacle === null ? { kind: 'ask' } : true;
    return [...answers.values()].every(({ kind }) => kind === 'silent');
  },
  outcome: () => allow('NotAMember', { reserve: 'required' }),
};

export const rule: Rule = {
  id: 'not-a-member',
  reason: 'NotAMember',
  description: 'it answers as a non-member, or all members are known to run in other pods',
  applies: ({ view, memberId }) => view?.memberListState === 'agreed' && memberId === null,
  outcome: () => allow('NotAMember', { reserve: 'no' }),
};

export const messages: RuleMessages = {
  message: (context) =>
    context.view?.memberListState === 'agreed'
      ? `${getTargetName(context)} runs no member of ${formatClusterName(context)}${formatMemberPods(context)}.`
      : `${getTargetName(context)} has no sign of etcd, and EtcdGuard ${formatGuardName(context)} has never seen one.`,
};

function formatMemberPods({ view }: MessageContext): string {
  const memberPods = (view?.members ?? []).flatMap((member) => member.pods.slice(0, 1)).sort();
  return memberPods.length === 0 ? '' : ` (its members are ${formatNames(memberPods)})`;
}
