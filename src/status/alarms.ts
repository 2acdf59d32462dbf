import { getMemberName, hasQuorum, type ClusterView } from '../decision/cluster-view.ts';
import type { MemberId } from '../decision/member-id.ts';
import { formatRepairLink } from '../decision/messages/repair-page.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';

/**
 * Returns the Writable=False condition if etcd has an alarm, and null otherwise. Also returns null
 * without a quorum: that is the more severe problem, and no alarm can be disarmed until the quorum is back.
 */
export function buildWritableCondition(view: ClusterView): ConditionState | null {
  const corrupt = [
    ...view.corrupt.map((id) => describeAlarm(view, id, 'CORRUPT')),
    ...(view.hasCorruptAlarmWithoutMember ? ['a CORRUPT alarm names no member'] : []),
  ];
  const alarms = [...corrupt, ...view.noSpace.map((id) => describeAlarm(view, id, 'NOSPACE'))];
  if (alarms.length === 0 || !hasQuorum(view)) return null;
  const message = `writes are refused: ${alarms.join('; ')}. Remove the cause, then disarm the alarm: ${formatRepairLink('an-alarm-is-raised')}`;
  return corrupt.length > 0
    ? buildFalseCondition('CorruptAlarm', message)
    : buildFalseCondition('NoSpaceAlarm', message);
}

/** Describes a member's alarm. An alarm stays active after its member is removed. */
export function describeAlarm({ members }: ClusterView, id: MemberId, alarm: string): string {
  const member = members.find((candidate) => candidate.id === id);
  const name = member === undefined ? `member ${id}, which was removed,` : getMemberName(member);
  return `${name} has a ${alarm} alarm`;
}
