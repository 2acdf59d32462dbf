import type { Advice } from '../../text/denial.ts';

/** Each link is written out, so that test/links.test.ts checks it. */
const REPAIR_LINKS = {
  'save-a-snapshot': 'docs/repair/README.md#save-a-snapshot',
  'update-the-chart-or-the-manifests': 'docs/repair/README.md#update-the-chart-or-the-manifests',
  'the-quorum-is-lost': 'docs/repair/lost-quorum.md',
  'a-survivor-has-the-data': 'docs/repair/lost-quorum.md#a-survivor-has-the-data',
  'nodes-are-lost': 'docs/repair/lost-quorum.md#nodes-are-lost',
  'pods-are-missing': 'docs/repair/lost-quorum.md#pods-are-missing',
  'replace-a-member': 'docs/repair/members.md#replace-a-member',
  'what-the-command-needs': 'docs/repair/members.md#what-the-command-needs',
  'shrink-an-etcd-cluster': 'docs/repair/members.md#shrink-an-etcd-cluster',
  'resume-rolling-updates': 'docs/repair/members.md#resume-rolling-updates',
  'turn-rolling-updates-off': 'docs/repair/members.md#turn-rolling-updates-off',
  'a-member-has-bootstrapped-its-own-cluster': 'docs/repair/members.md#a-member-has-bootstrapped-its-own-cluster',
  'a-member-will-never-come-back': 'docs/repair/members.md#a-member-will-never-come-back',
  'an-alarm-is-raised': 'docs/repair/alarms-and-credentials.md#an-alarm-is-raised',
  'the-ca-or-the-password-changes': 'docs/repair/alarms-and-credentials.md#the-ca-or-the-password-changes',
  'the-root-password-is-lost': 'docs/repair/alarms-and-credentials.md#the-root-password-is-lost',
} as const;

/** Returns the link to a repair in the manual. */
export function formatRepairLink(repair: keyof typeof REPAIR_LINKS): string {
  return REPAIR_LINKS[repair];
}

/** The anchors of the sections of docs/repair/members.md. */
export const REPLACEMENT_ANCHORS = [
  'finish-an-interrupted-replacement',
  'replace-a-member-by-hand',
  'two-of-five-members-are-lost',
  'other-kinds-of-volume',
  'if-the-script-does-not-add-the-member',
] as const;

/** Returns a link to docs/repair/members.md, or to one of its sections. */
export function formatReplacementLink(section?: (typeof REPLACEMENT_ANCHORS)[number]): string {
  return section === undefined ? 'docs/repair/members.md' : `docs/repair/members.md#${section}`;
}

export const ADD_MEMBER_LINK = 'docs/repair/members.md#add-a-member';

/**
 * Advice for an etcd without a leader. A denial prints it after the advice to bring back the missing members, so "they"
 * in the text refers to those members. It names no survivor: a member that is down may have newer data than all that
 * answer.
 */
export const RESTORE_ADVICE: Advice = [
  `only if they are permanently lost, restore etcd with etcd-guard restore, which finds the newest data: see ${formatRepairLink('the-quorum-is-lost')}`,
];
