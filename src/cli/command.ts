import { GuardSourceError } from '../webhook/admission/guard-source.ts';
import { ApiError } from '../kubernetes/api/api.ts';
import { toSingleLine } from '../text/sanitize.ts';
import { formatStackTrace, getSafeMessage, ExpectedError } from '../text/error.ts';
import type { Streams } from './streams.ts';
import type { CommandContext } from './context.ts';

/** An expected failure of a command, with one line per problem and the exit code. */
export class CommandError extends ExpectedError {
  override readonly name = 'CommandError';
  readonly lines: readonly string[];
  readonly exitCode: number;

  constructor(lines: readonly string[], exitCode = 2, cause?: unknown) {
    super(lines.join('; '), { cause });
    this.lines = lines;
    this.exitCode = exitCode;
  }

  override get explainsCause(): boolean {
    return false;
  }
}

/** Prints a CommandError and returns its exit code. Rethrows any other error. */
export function reportCommandError(error: unknown, { err }: Pick<Streams, 'err'>): number {
  if (!(error instanceof CommandError)) throw error;
  for (const line of error.lines) err(`etcd-guard: ${toSingleLine(line)}\n`);
  const trace = formatStackTrace(error);
  if (trace !== null) err(`unexpected error: ${trace}\n`);
  return error.exitCode;
}

/**
 * Builds a command for `main.ts`. The command calls `open`, passes the opened resources to `run`, closes them, and
 * resolves with its exit code.
 */
export function defineCommand<Config, Resources extends { close(): void }>(
  open: (config: Config, context: CommandContext) => Promise<Resources>,
  run: (config: Config, resources: Resources, streams: Streams) => Promise<number>,
) {
  return async (config: Config, context: CommandContext): Promise<number> => {
    const { streams } = context;
    try {
      const resources = await open(config, context);
      try {
        return await run(config, resources, streams);
      } finally {
        resources.close();
      }
    } catch (error) {
      // Exit code 3 means that the state of etcd could not be determined.
      const failure = isKubernetesError(error) ? new CommandError([describeError(error)], 3, error) : error;
      const exitCode = reportCommandError(failure, streams);
      // If a signal stopped the command, the abort reason is the exit code for that signal.
      return streams.stop.aborted ? Number(streams.stop.reason) : exitCode;
    }
  };
}

const HINTS: Readonly<Partial<Record<ApiError['code'], string>>> = {
  forbidden: 'docs/reference/command-line.md lists the permissions that you need; --context selects another user.',
  unauthorized: 'Log in to the cluster again: your token or client certificate may have expired.',
  'not-found': 'Is this the right cluster? --context selects another one.',
  unreachable: 'Is it up, and is it the right cluster? --context selects another one.',
  timeout: 'Try again once it answers.',
};

/** Matches the RBAC error under `kubectl exec` in etcd-guard's pod, where `--context` would not help. */
const SERVICE_ACCOUNT_FORBIDDEN = /is forbidden: User "system:serviceaccount:/;
const OWN_PERMISSIONS_HINT =
  'Run it with your own permissions (the plugin: kubectl etcd-guard); docs/reference/command-line.md lists the permissions that you need.';

/** Returns the message to print for an error, with a hint if there is one. */
export function describeError(error: unknown): string {
  const cause = error instanceof GuardSourceError ? error.cause : error;
  if (cause instanceof ApiError) {
    const hint = SERVICE_ACCOUNT_FORBIDDEN.test(cause.message) ? OWN_PERMISSIONS_HINT : HINTS[cause.code];
    return hint === undefined ? cause.message : `${cause.message}. ${hint}`;
  }
  return getSafeMessage(error);
}

/** Describes an error after which a command tries again: one line, followed by a stack trace if a bug is behind it. */
export function describeRetriedError(error: unknown): string {
  const line = toSingleLine(describeError(error));
  const trace = formatStackTrace(error);
  return trace === null ? line : `${line}\nunexpected error: ${trace}`;
}

/** True if the error comes from the API server or from reading guards and pods, not from a bug in this program. */
export function isKubernetesError(error: unknown): error is ApiError | GuardSourceError {
  return error instanceof ApiError || error instanceof GuardSourceError;
}
