import { losesVolume, type MessageContext, type RuleContext } from '../rule-context.ts';
import { getTargetName } from '../messages/format.ts';
import { evaluateAfterQuery, allow, type Rule, type RuleMessages } from './rule.ts';

/** Allows the deletion of a mirror pod or of a pod that was never scheduled, because that stops no etcd member. */
export const mirrorOrUnscheduled: Rule = {
  id: 'not-running-here',
  reason: 'NotRunningHere',
  description: 'a mirror pod, or never scheduled',
  applies: ({ situation: { target } }) => target.mirror || target.unscheduled,
  outcome: () => allow('NotRunningHere', { reserve: 'ifPossible' }),
};

/** Allows the deletion of a pod that has ended, unless its member may still run or its claim would be deleted too. */
export const finished: Rule = {
  id: 'finished',
  reason: 'NotRunningHere',
  description:
    'Succeeded or Failed, while its member does not answer and no voter names it leader; and the PVC with its data is kept',
  applies: (context) => isFinishedMemberPod(context) && evaluateAfterQuery(context, isSilentAndNotLeader),
  outcome: () => allow('NotRunningHere', { reserve: 'ifPossible' }),
};

/**
 * True if the pod's phase is Succeeded or Failed. Excludes stand-ins, whose phase says nothing about the member, and
 * pods whose volume would be deleted with them.
 */
function isFinishedMemberPod(context: RuleContext): boolean {
  const { guard, situation } = context;
  const isFinished = situation.target.finished && guard !== null && guard.membersRunOnNodes !== true;
  return isFinished && !losesVolume(context);
}

/** True if the pod's member did not answer, and no answer names a leader that could be this member. */
function isSilentAndNotLeader({ situation, view, answer, candidateIds }: RuleContext): boolean {
  if (answer?.kind !== 'silent' || view === null) return false;
  const namedLeaders = [...(situation.answers ?? [])].flatMap(([, podAnswer]) =>
    podAnswer.kind === 'status' && podAnswer.leader !== null ? [podAnswer.leader] : [],
  );
  if (view.memberListState !== 'agreed') return namedLeaders.length === 0;
  return !candidateIds.some((id) => id !== null && namedLeaders.includes(id));
}

export const messages: RuleMessages = {
  message: (context) => `${getTargetName(context)} ${describeCause(context)}: deleting it stops no etcd member.`,
};

function describeCause({ situation: { target } }: MessageContext): string {
  if (target.mirror) return 'is the mirror of a static pod';
  return target.unscheduled ? 'has never been scheduled' : 'has ended, and its member does not answer';
}
