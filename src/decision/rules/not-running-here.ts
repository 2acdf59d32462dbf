import { losesVolume, type Case } from '../case.ts';
import { pod } from '../words/wording.ts';
import { askedFirst, allow, type Rule, type Words } from './rule.ts';

export const neverRan: Rule = {
  id: 'not-running-here',
  reason: 'NotRunningHere',
  why: 'a mirror pod, or never scheduled',
  applies: ({ situation: { target } }) => target.mirror || target.unscheduled,
  outcome: () => allow('NotRunningHere', 'ifPossible'),
};

export const finished: Rule = {
  id: 'finished',
  reason: 'NotRunningHere',
  why: 'Succeeded or Failed, while its member does not answer and no voter names it leader; and the claim of its data stays',
  applies: (c) => mayHaveEnded(c) && askedFirst(c, finishedForGood),
  outcome: () => allow('NotRunningHere', 'ifPossible'),
};

/**
 * True if the pod has finished. Excludes stand-ins, whose phase says nothing about the member, and
 * pods whose volume would be deleted with them.
 */
function mayHaveEnded(c: Case): boolean {
  const { guard, situation } = c;
  const hasEnded = situation.target.finished && guard !== null && guard.membersRunOnNodes !== true;
  return hasEnded && !losesVolume(c);
}

function finishedForGood({ situation, view, answer, readings }: Case): boolean {
  if (answer?.kind !== 'silent' || view === null) return false;
  const named = [...(situation.answers ?? [])].flatMap(([, a]) =>
    a.kind === 'status' && a.leader !== null ? [a.leader] : [],
  );
  if (view.list !== 'agreed') return named.length === 0;
  return !readings.some((id) => id !== null && named.includes(id));
}

export const words: Words = {
  message: (c) => `${pod(c)} ${why(c)}: no etcd member goes with it.`,
};

function why({ situation: { target } }: Case): string {
  if (target.mirror) return 'is the mirror of a static pod';
  return target.unscheduled ? 'has never been scheduled' : 'has ended, and its member is silent';
}
