import { findLastCopyRisk, hasTooFewVoters, losesVolume, type Case } from '../case.ts';
import type { DownCause } from '../situation.ts';
import { cluster, pod } from '../words/wording.ts';
import { askedFirst, allow, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'known-down',
  reason: 'KnownDown',
  why: 'its container is down on a Ready node, or its node is out of service, and its member is silent; its data outlives it, or a quorum of healthy voters is left',
  // If the claim is deleted too, later rules must require a proof: the other members may lag behind
  // this one.
  applies: (c) => isProvenDown(c) && !losesVolume(c) && askedFirst(c, canBeReplaced),
  outcome: () => allow('KnownDown', 'ifPossible'),
};

/** True if the member is known to be down. A stand-in's container state says nothing about its member. */
function isProvenDown({ guard, situation: { target } }: Case): boolean {
  return (
    target.down === 'NodeOutOfService' ||
    (target.down !== null && guard?.membersRunOnNodes !== true)
  );
}

/**
 * True if the member is silent and its data either outlives the pod or can be restored by a quorum
 * of the other members.
 */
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
