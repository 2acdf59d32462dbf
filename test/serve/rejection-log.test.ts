import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { RejectionLog } from '../../src/serve/rejection-log.ts';
import type { RejectionKind } from '../../src/webhook/server/rejection.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { useFakeTimers } from '../concurrency/fake-timers.ts';

const MINUTE_MS = 60_000;

let clock: ReturnType<typeof useFakeTimers>;
let lines: unknown[];
let refused: RejectionLog;

beforeEach(() => {
  clock = useFakeTimers();
  lines = [];
  const write = (line: string): void => {
    const { time: _time, ...rest } = Object(JSON.parse(line));
    lines.push(rest);
  };
  refused = new RejectionLog(createLogger('info', { write }));
});

afterEach(() => {
  vi.useRealTimers();
});

function flood(kind: RejectionKind, times: number): void {
  for (let nth = 0; nth < times; nth += 1) refused.record(kind);
}

function expectedLines(kind: RejectionKind, times = 1): readonly unknown[] {
  return Array.from({ length: times }, () => ({
    level: 'warn',
    kind,
    summary: 'invalid request rejected',
    msg: 'refused what is no review',
  }));
}

function summaryLine(kind: RejectionKind, leftOut: number): unknown {
  return {
    level: 'warn',
    kind,
    leftOut,
    summary: 'invalid request rejected',
    msg: 'refused more of what is no review',
  };
}

describe('requests that are not reviews', () => {
  test('are logged one line each, up to ten a minute, without a summary', async () => {
    flood('NotJson', 10);
    await clock.advance(10 * MINUTE_MS);
    expect(lines).toEqual(expectedLines('NotJson', 10));
  });

  test('beyond ten are summarized in one line at the end of the minute', async () => {
    flood('NotJson', 5_000);
    await clock.advance(MINUTE_MS - 1);
    flood('NotJson', 1);
    expect(lines).toEqual(expectedLines('NotJson', 10));
    await clock.advance(1);
    expect(lines).toEqual([...expectedLines('NotJson', 10), summaryLine('NotJson', 4_991)]);
    expect(clock.timers).toBe(0);
  });

  test('are counted afresh in the next minute, which starts with the next request', async () => {
    flood('NotJson', 12);
    await clock.advance(MINUTE_MS + 30_000);
    flood('NotJson', 11);
    await clock.advance(30_001);
    flood('NotJson', 1);
    await clock.advance(MINUTE_MS);
    expect(lines).toEqual([
      ...expectedLines('NotJson', 10),
      summaryLine('NotJson', 2),
      ...expectedLines('NotJson', 10),
      summaryLine('NotJson', 2),
    ]);
  });

  test('of one kind do not suppress those of another', async () => {
    flood('Unauthenticated', 1_000);
    flood('TooLarge', 1);
    await clock.advance(MINUTE_MS);
    expect(lines).toEqual([
      ...expectedLines('Unauthenticated', 10),
      ...expectedLines('TooLarge'),
      summaryLine('Unauthenticated', 990),
    ]);
  });

  test('that were suppressed are summarized once at exit, and no timer is left', async () => {
    flood('NotFound', 13);
    flood('TooSlow', 2);
    refused.flush();
    expect(clock.timers).toBe(0);
    await clock.advance(MINUTE_MS);
    expect(lines).toEqual([
      ...expectedLines('NotFound', 10),
      ...expectedLines('TooSlow', 2),
      summaryLine('NotFound', 3),
    ]);
  });
});
