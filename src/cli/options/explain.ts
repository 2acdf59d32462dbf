import type { Command } from './arguments.ts';

/** `etcd-guard explain` */
export const EXPLAIN = {
  help: `Usage: etcd-guard explain [REASON]

Explains a reason from a denial, an Event, a condition, a metric or the log, and what to do about
it. A denial names its reason after "Reason:". Without REASON, the command lists all reasons.
REASON is case-insensitive.

Examples:
  etcd-guard explain QuorumAtRisk

Exit codes: 0 success, 2 no such reason.
`,
  options: [],
  positional: { completes: 'reasons', repeatable: true },
  parse: ({ positionals }) => ({
    command: 'explain' as const,
    /** Null lists all reasons. */
    reason: positionals.length === 0 ? null : extractReason(positionals.join(' ')),
  }),
} satisfies Command;

/** Accepts a reason with what surrounds it in a denial or a warning, such as `Reason: Locked.` or `(Locked):`. */
function extractReason(copied: string): string {
  return /^[\s([]*(?:reason:\s*)?(\w+)[\s)\].,:;]*$/i.exec(copied)?.[1] ?? copied;
}
