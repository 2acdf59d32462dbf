import type { Command } from './arguments.ts';

/** `etcd-guard explain` */
export const EXPLAIN = {
  help: `Usage: etcd-guard explain [REASON]

Explains a reason from a denial, an Event, a condition, a metric or the log, and what to do about
it. Without REASON, it lists all reasons. REASON is case-insensitive.

Examples:
  etcd-guard explain QuorumAtRisk

Exit codes: 0 success, 2 no such reason.
`,
  options: [],
  positional: { completes: 'reasons' },
  parse: ({ positionals }) => ({
    command: 'explain' as const,
    /** Null lists all reasons. */
    reason: positionals[0] ?? null,
  }),
} satisfies Command;
