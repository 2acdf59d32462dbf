// Only a member's own metrics show that it is a learner. So one that was added and has not started counts as a voter.

import type { Advice } from '../../text/denial.ts';
import type { MemberId } from '../member-id.ts';
import type { MessageContext } from '../rule-context.ts';
import { formatRetrySuffix, listSilentPods } from './format.ts';
import { formatRepairLink } from './repair-page.ts';

/** Returns the members of an exact list in the metrics that have not been seen in a pod, and that no pod may run. */
export function listUnseenMembers(context: MessageContext): readonly MemberId[] {
  if (listSilentPods(context).length > 0) return [];
  const listed = [...(context.situation.answers?.values() ?? [])].flatMap((answer) =>
    answer.kind === 'status' && answer.fromMetrics?.isListEstimated === false ? (answer.memberList ?? []) : [],
  );
  return [...new Set(listed.flatMap(({ id, name }) => (name === '' ? id : [])))];
}

/** Describes a member that `listUnseenMembers` has returned. */
export function describeUnseenMember(
  id: MemberId,
  context: MessageContext,
): { readonly cause: string; readonly next: readonly [Advice, ...Advice[]] } {
  return {
    cause: `member ${id} has no pod (it may be a learner that has not started, which the metrics can't tell from a voter)`,
    next: [
      [`if member ${id} was just added, start its pod, for example by scaling up${formatRetrySuffix(context)}`],
      [
        `if etcdctl member list shows it as unstarted, and it is not needed, remove it from etcd: see ${formatRepairLink('a-member-will-never-come-back')}`,
      ],
      ["otherwise check the EtcdGuard's selector and the pods' labels, or undo a scale-down"],
    ],
  };
}
