import { pino, type DestinationStream, type Logger } from 'pino';
import { toRecord } from '../text/json.ts';
import { escapeJsonControls, toSingleLine } from '../text/sanitize.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;

type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * Creates a logger that passes each JSON line through `formatLine` before writing it. Errors are logged with code and
 * message, never with a stack. The destination is required, because pino's default destination retries forever at exit
 * if the process that reads stdout is gone.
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
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? { code: String(error.code) } : {};
  return { name: error.name, message: error.message, ...code };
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
