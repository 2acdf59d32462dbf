import { pino, type DestinationStream, type Logger } from 'pino';
import { toRecord } from '../text/json.ts';
import { escapeJsonControls, toSingleLine } from '../text/sanitize.ts';
import { formatStackTrace, getSafeMessage } from '../text/error.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;

type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * Creates a logger that passes each JSON line through `formatLine` before writing it. Errors are logged with code and
 * message, and unexpected errors also with their stack trace. The destination is required, because pino's default
 * destination retries forever at exit if the process that reads stdout is gone.
 */
export function createLogger(level: LogLevel, destination: DestinationStream, formatLine = escapeJsonControls): Logger {
  const options = {
    level,
    base: null,
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { err: serializeError },
    hooks: { streamWrite: formatLine },
  };
  return pino(options, destination);
}

function serializeError(error: unknown): unknown {
  if (!(error instanceof Error)) return getSafeMessage(error);
  const code = 'code' in error ? { code: String(error.code) } : {};
  const stack = formatStackTrace(error);
  return { name: error.name, message: getSafeMessage(error), ...code, ...(stack !== null && { stack }) };
}

/** Logs an error if a bug is behind it. For callers that turn any failure into a result, such as a denial. */
export function logIfUnexpected(log: Logger | undefined, error: unknown): void {
  if (log !== undefined && formatStackTrace(error) !== null) log.error({ err: error }, 'unexpected error');
}

export type { Logger } from 'pino';

const RESET = '\u001B[0m';
const COLORS: Readonly<Record<string, string>> = {
  debug: '\u001B[2m',
  info: '\u001B[32m',
  warn: '\u001B[33m',
  error: '\u001B[31m',
};

/** Formats a JSON log line for humans, with fields as `name=value`. */
export function formatPrettyLine(line: string, color: boolean): string {
  const { level, time, msg, ...rest } = {
    level: '',
    time: '',
    msg: '',
    ...toRecord(JSON.parse(line)),
  };
  const name = level.toUpperCase().padEnd(5);
  const label = color ? `${COLORS[level] ?? ''}${name}${RESET}` : name;
  const fields = Object.entries(rest).map(([field, value]) => `${field}=${formatValue(value)}`);
  return `${[time.slice(11, 23), label, toSingleLine(msg), ...fields].join(' ').trimEnd()}\n`;
}

/** Formats a value, without quotes if that is unambiguous. */
function formatValue(value: unknown): string {
  if (typeof value === 'string' && /^[^\s"=\p{Cc}\p{Cf}]+$/u.test(value)) return value;
  return escapeJsonControls(JSON.stringify(value) ?? '');
}
