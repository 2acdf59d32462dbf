import type { Streams } from '../cli/streams.ts';
import type { ServeConfig } from '../cli/options.ts';
import { LogOutput, type LogStream } from '../telemetry/log-output.ts';
import { createLogger, formatPrettyLine, type Logger } from '../telemetry/logger.ts';
import type { Metrics } from '../telemetry/metrics.ts';

const FLUSH_TIMEOUT_MS = 1_500;

/**
 * Creates the logger. As long as the reader of stdout keeps up, a decision is logged before its response is sent.
 * `close` flushes buffered lines, unless stdout stays blocked.
 */
export function openLog(
  config: Pick<ServeConfig, 'logFormat' | 'logLevel'>,
  stdout: LogStream,
  terminal: Streams['terminal'],
  metrics: Pick<Metrics, 'recordDroppedLogLines'>,
): { readonly log: Logger; readonly close: () => Promise<void> } {
  const isPretty = (config.logFormat ?? (terminal === null ? 'json' : 'pretty')) === 'pretty';
  const color = terminal?.color ?? false;
  const formatLine = isPretty ? (line: string) => formatPrettyLine(line, color) : undefined;
  const output = new LogOutput(stdout, {
    formatDroppedNotice: (dropped) => formatDroppedNotice(dropped, formatLine),
    onDropped: (lines) => metrics.recordDroppedLogLines(lines),
  });
  return {
    log: createLogger(config.logLevel, output, formatLine),
    close: () => output.end(FLUSH_TIMEOUT_MS),
  };
}

/**
 * Formats the warning about dropped lines. The warning is written at any log level, since nothing else in the log shows
 * that lines are missing.
 */
function formatDroppedNotice(dropped: number, formatLine?: (line: string) => string): string {
  let text = '';
  const log = createLogger('warn', { write: (line) => void (text = line) }, formatLine);
  log.warn({ dropped }, 'lines are missing here: stdout was not read in time');
  return text;
}
