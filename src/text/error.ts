import { redactSecrets } from './secrets.ts';

/** A failure that is not a bug in etcd-guard. Its message is written for users, and is shown without a stack trace. */
export class ExpectedError extends Error {
  /** False if this error only passes on whatever was caught, so that its cause may be a bug. */
  get explainsCause(): boolean {
    return true;
  }
}

/** Returns the message of any thrown value. */
export function getErrorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the system error code, such as ENOENT, or "unreadable" if the error has none. */
export function getErrorCode(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : 'unreadable';
}

/** Returns an error's message for users, followed by a stack trace if a bug is behind it. */
export function formatError(error: unknown): string {
  const trace = formatStackTrace(error);
  if (trace === null) return getErrorMessage(error);
  return `${error instanceof ExpectedError ? `${error.message}\n` : ''}unexpected error: ${trace}`;
}

const MAX_CAUSES = 5;

/**
 * Returns the stack trace of the unexpected error that `error` is or wraps, or null if there is none. It leaves out all
 * other properties, because libraries attach requests and their credentials to errors.
 */
export function formatStackTrace(error: unknown): string | null {
  const traces: string[] = [];
  let next: unknown = findUnexpectedError(error);
  for (; next instanceof Error && traces.length <= MAX_CAUSES; next = next.cause) {
    traces.push([`${next.name}: ${getSafeMessage(next)}`, ...listFrames(next)].join('\n'));
  }
  return traces.length === 0 ? null : traces.join('\ncaused by ');
}

/** Returns the message of any thrown value. Unless the error is expected, input that it quotes is left out. */
export function getSafeMessage(error: unknown): string {
  if (error instanceof ExpectedError) return error.message;
  // JSON.parse and Node's argument checks quote the input in the first line, and YAML parsers below it.
  const [firstLine = ''] = getErrorMessage(error)
    .replace(/(?:Unexpected token .*|".*") is not valid JSON$/s, 'the text is not valid JSON')
    .replace(/\bReceived .*/s, 'Received …')
    .split('\n', 1);
  return redactSecrets(firstLine);
}

function findUnexpectedError(error: unknown): Error | null {
  if (!(error instanceof ExpectedError)) return error instanceof Error ? error : null;
  const { cause, explainsCause } = error;
  return !explainsCause || cause instanceof ExpectedError || isLanguageError(cause) ? findUnexpectedError(cause) : null;
}

/** True for errors such as reading a property of undefined. Node's own errors of these types have a code. */
function isLanguageError(error: unknown): boolean {
  const hasType = error instanceof TypeError || error instanceof RangeError || error instanceof ReferenceError;
  return hasType && !('code' in error);
}

function listFrames({ stack = '', message }: Error): readonly string[] {
  // The stack begins with the message, whose lines may look like frames.
  return stack
    .replace(message, '')
    .split('\n')
    .filter((line) => line.startsWith('    at '));
}
