import { findLastCopyRisk, hasTooFewVoters, losesVolume, type Case } from '../case.ts';
import type { DownCause } from '../situation.ts';
import { cluster, pod } from '../words/wording.ts';
import { askedFirst, allow, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'known-down',
  reason: 'KnownDown',
  why: 'its container is down on a Ready node, or its node is out of service, and its member is silent; its data outlives it, or a quorum of healthy voters is left',
  // One that loses its claim as well needs the proof of later rows: the others may lag behind it.
  applies: (c) => isProvenDown(c) && !losesVolume(c) && askedFirst(c, canBeReplaced),
  outcome: () => allow('KnownDown', 'ifPossible'),
};

/** The container of a stand-in is not its member's. */
function isProvenDown({ guard, situation: { target } }: Case): boolean {
  return (
    target.down === 'NodeOutOfService' ||
    (target.down !== null && guard?.membersRunOnNodes !== true)
  );
}

/** Members that would be left do not bring back its data unless they are a quorum. */
function canBeReplaced(c: Case): boolean {
  if (c.answer?.kind !== 'silent') return false;
  const othersHaveIt = c.view?.leader.kind === 'confirmed' && !hasTooFewVoters(c);
  return c.situation.target.data.kind === 'stays' || (othersHaveIt && findLastCopyRisk(c) === null);
}

const CAUSES: Readonly<Record<DownCause, string>> = {
  ContainersEnded: 'its container does not run, its node is Ready',
  NodeOutOfService: 'its node is out of service',
};

export const words: Words = {
  message: (c) => {
    const { down } = c.situation.target;
    const cause = down === null ? '' : `${CAUSES[down]}, `;
    return `${pod(c)} of ${cluster(c)} is down already (${cause}its member does not answer).`;
  },
};
