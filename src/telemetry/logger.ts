import { pino, type DestinationStream, type Logger } from 'pino';
import { recordOf } from '../text/json.ts';
import { printableJson, oneLine } from '../text/plain.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;

type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * Lines of JSON, or what `print` makes of them; errors are logged by code and message, never with a stack. Where they
 * go is always told: pino's own way to stdout retries for ever at exit once the reader has gone.
 */
export function createLogger(
  level: LogLevel,
  to: DestinationStream,
  print = printableJson,
): Logger {
  const options = {
    level,
    base: null,
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { err: describeError },
    hooks: { streamWrite: print },
  };
  return pino(options, to);
}

function describeError(error: unknown): unknown {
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

/** Makes a line for people of one of JSON; the fields stay `name=value`. */
export function prettyLine(line: string, color: boolean): string {
  const { level, time, msg, ...rest } = {
    level: '',
    time: '',
    msg: '',
    ...recordOf(JSON.parse(line)),
  };
  const name = level.toUpperCase().padEnd(5);
  const shown = color ? `${COLORS[level] ?? ''}${name}${RESET}` : name;
  const more = Object.entries(rest).map(([field, value]) => `${field}=${valueText(value)}`);
  return `${[time.slice(11, 23), shown, oneLine(msg), ...more].join(' ').trimEnd()}\n`;
}

/** Prints a value, without quotes where that is unambiguous. */
function valueText(value: unknown): string {
  if (typeof value === 'string' && /^[^\s"=\p{Cc}\p{Cf}]+$/u.test(value)) return value;
  return printableJson(JSON.stringify(value) ?? '');
}
