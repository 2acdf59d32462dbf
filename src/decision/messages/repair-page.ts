import type { Advice } from '../../text/denial.ts';

/** The anchors of the sections of docs/repair.md. */
export const REPAIR_ANCHORS = [
  'save-a-snapshot',
  'the-quorum-is-lost',
  'a-survivor-has-the-data',
  'only-a-snapshot-has-the-data',
  'nodes-are-lost',
  'update-the-chart-or-the-manifests',
  'a-member-has-founded-its-own-cluster',
  'pods-are-missing',
  'an-alarm-is-raised',
  'the-certificate-authority-or-the-password-changes',
  'a-member-will-never-come-back',
] as const;

/** Returns a link to a section of docs/repair.md, such as `docs/repair.md#the-quorum-is-lost`. */
export function formatRepairLink(repair: (typeof REPAIR_ANCHORS)[number]): string {
  return `docs/repair.md#${repair}`;
}

/** The anchors of the sections of docs/members.md. */
export const REPLACEMENT_ANCHORS = ['replace-a-member-by-hand'] as const;

/** Returns a link to docs/members.md, or to one of its sections. */
export function formatReplacementLink(section?: (typeof REPLACEMENT_ANCHORS)[number]): string {
  return section === undefined ? 'docs/members.md' : `docs/members.md#${section}`;
}

export const ADD_MEMBER_LINK = 'docs/operating.md#add-a-member';

/**
 * Advice for an etcd without a leader. A denial prints it after the advice to bring back the missing members, so "they"
 * in the text refers to those members. It names no survivor: a member that is down may have newer data than all that
 * answer.
 */
export const RESTORE_ADVICE: Advice = [
  `only if they are permanently lost, restore etcd with etcd-guard restore, which finds the newest data: see ${formatRepairLink('the-quorum-is-lost')}`,
];
