import type { Streams } from '../cli/streams.ts';
import type { ServeConfig } from '../cli/options.ts';
import { LogOutput, type LogStream } from '../telemetry/log-output.ts';
import { createLogger, prettyLine, type Logger } from '../telemetry/logger.ts';
import type { Metrics } from '../telemetry/metrics.ts';

const LAST_LINES_MS = 1_500;

/**
 * A line is written before the answer that it tells of: while stdout is read, none is without one. `close` writes what
 * is left, if it is read.
 */
export function openLog(
  config: Pick<ServeConfig, 'logFormat' | 'logLevel'>,
  stdout: LogStream,
  terminal: Streams['terminal'],
  metrics: Pick<Metrics, 'logLinesDropped'>,
): { readonly log: Logger; readonly close: () => Promise<void> } {
  const isPretty = (config.logFormat ?? (terminal === null ? 'json' : 'pretty')) === 'pretty';
  const color = terminal?.color ?? false;
  const print = isPretty ? (line: string) => prettyLine(line, color) : undefined;
  const output = new LogOutput(stdout, {
    notice: (dropped) => noticeOf(dropped, print),
    onDropped: (lines) => metrics.logLinesDropped(lines),
  });
  return {
    log: createLogger(config.logLevel, output, print),
    close: () => output.end(LAST_LINES_MS),
  };
}

/** Whatever the level of the log: nothing else says that lines are missing. */
function noticeOf(dropped: number, print?: (line: string) => string): string {
  let text = '';
  const log = createLogger('warn', { write: (line) => void (text = line) }, print);
  log.warn({ dropped }, 'lines are missing here: stdout was not read in time');
  return text;
}
