import type { Advice } from '../../text/denial.ts';
import type { Situation } from '../situation.ts';

/** The anchors of the sections of docs/repair.md. */
export const REPAIR_ANCHORS = [
  'save-a-snapshot',
  'the-quorum-is-lost',
  'a-survivor-has-the-data',
  'only-a-snapshot-has-the-data',
  'replace-a-member-and-its-volume',
  'a-member-has-founded-its-own-cluster',
  'an-alarm-is-raised',
  'the-certificate-authority-or-the-password-changes',
  'a-member-will-never-come-back',
] as const;

/** Returns a link to a section of docs/repair.md, such as `docs/repair.md#the-quorum-is-lost`. */
export function formatRepairLink(repair: (typeof REPAIR_ANCHORS)[number]): string {
  return `docs/repair.md#${repair}`;
}

/**
 * Advice for an etcd without a leader. A denial prints it after the advice to bring back the missing members, so "they"
 * in the text refers to those members.
 */
export function buildRestoreAdvice({ answers }: Pick<Situation, 'answers'>): Advice {
  const survivor = findNewestSurvivor(answers);
  const source = survivor === null ? 'a survivor' : `${survivor} (the survivor with the highest raft index)`;
  return [
    `only if they are lost for good, restore etcd from ${source} or a snapshot: see ${formatRepairLink('the-quorum-is-lost')}`,
  ];
}

/** Returns the pod of the voter that answers with the highest raft index. A learner can't become a cluster of one. */
function findNewestSurvivor(answers: Situation['answers']): string | null {
  let newest: { pod: string; raftIndex: bigint } | null = null;
  for (const [pod, answer] of answers ?? []) {
    if (answer.kind !== 'status') continue;
    if (answer.memberList?.some(({ id, learner }) => id === answer.id && learner)) continue;
    const { raftIndex } = answer;
    if (newest === null || raftIndex > newest.raftIndex) newest = { pod, raftIndex };
  }
  return newest?.pod ?? null;
}
