import { describe, expect, test } from 'vitest';
import { createLogger, formatPrettyLine } from '../../src/telemetry/logger.ts';

function captureLog(color: boolean, work: (log: ReturnType<typeof createLogger>) => void): string {
  let text = '';
  const to = { write: (line: string) => void (text += line) };
  work(createLogger('debug', to, (line) => formatPrettyLine(line, color)));
  return text;
}

describe('the pretty log', () => {
  test('is a line with time, level, message and fields', () => {
    const text = captureLog(false, (log) =>
      log.info({ pod: 'etcd-0', guard: null, message: 'etcd-0 leads', durationMs: 1.5 }, 'decided'),
    );
    expect(text).toMatch(
      /^\d\d:\d\d:\d\d\.\d{3} INFO {2}decided pod=etcd-0 guard=null message="etcd-0 leads" durationMs=1\.5\n$/,
    );
  });

  test('is coloured by its level', () => {
    expect(captureLog(true, (log) => log.warn('careful'))).toContain('\u001B[33mWARN \u001B[0m careful');
  });

  test('stays one line, whatever a field or message holds', () => {
    const text = captureLog(false, (log) =>
      log.error({ err: new Error('a\nb\u001B[2J'), user: 'x\u202Ey=z' }, 'could\nnot'),
    );
    expect(text.split('\n')).toHaveLength(2);
    expect(text).not.toContain('\u001B');
    expect(text).not.toContain('\u202E');
    expect(text).toContain('ERROR could not err=');
  });
});
