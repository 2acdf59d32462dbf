import { isNeverSeen, type Case } from '../case.ts';
import { cluster, guardName, names, pod } from '../words/wording.ts';
import { allow, type Rule, type Words } from './rule.ts';

export const noSign: Rule = {
  id: 'no-sign-of-etcd',
  reason: 'NotAMember',
  why: 'nothing in it hints at etcd, no pod of its guard answers, and the guard has never seen a quorum',
  applies: (c) => {
    const { target, obstacle, answers } = c.situation;
    // Stand-in pods never show any sign of etcd.
    const isOrdinary = target.noSignOfEtcd === true && c.guard?.membersRunOnNodes !== true;
    if (!isOrdinary || !isNeverSeen(c)) return false;
    if (answers === null) return obstacle === null ? { kind: 'ask' } : true;
    return [...answers.values()].every(({ kind }) => kind === 'silent');
  },
  outcome: () => allow('NotAMember', 'required'),
};

export const rule: Rule = {
  id: 'not-a-member',
  reason: 'NotAMember',
  why: 'it answers as no member, or all members are known to be other pods',
  applies: ({ view, memberId }) => view?.list === 'agreed' && memberId === null,
  outcome: () => allow('NotAMember', 'no'),
};

export const words: Words = {
  message: (c) =>
    c.view?.list === 'agreed'
      ? `${pod(c)} runs no member of ${cluster(c)}${listed(c)}.`
      : `${pod(c)} has no sign of etcd, and EtcdGuard ${guardName(c)} has never seen one.`,
};

function listed({ view }: Case): string {
  const others = (view?.members ?? []).flatMap((member) => member.pods.slice(0, 1)).sort();
  return others.length === 0 ? '' : ` (its members are ${names(others)})`;
}
