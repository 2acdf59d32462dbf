import type { Reason } from './situation.ts';

/** The reasons for which a pod can be refused. A rule's `deny` takes no other. */
export const DENIAL_REASONS = [
  'AmbiguousGuard',
  'Unverifiable',
  'LeaderProtected',
  'QuorumLost',
  'QuorumAtRisk',
] as const satisfies readonly Reason[];

export type DenialReason = (typeof DENIAL_REASONS)[number];

export function isDenialReason(reason: Reason): reason is DenialReason {
  return DENIAL_REASONS.some((candidate) => candidate === reason);
}
