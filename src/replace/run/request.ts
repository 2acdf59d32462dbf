import type { Target } from '../plan/refusals.ts';

/** What the user has asked for. */
export interface Request extends Target {
  /** The ID of this run, which names it in the lock. */
  readonly run: string;
  readonly dryRun: boolean;
  readonly force: boolean;
  /** How long the run waits without progress. */
  readonly timeoutMs: number;
  /** The command line that resumes this run. */
  readonly resumeCommand: string;
  /** The flags --password-file and --user, if they were given. */
  readonly loginFlags: readonly string[];
}
