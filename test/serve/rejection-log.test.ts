import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RejectionLog } from '../../src/serve/rejection-log.ts';
import type { RejectionKind } from '../../src/webhook/server/rejection.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { fakeTimers } from '../concurrency/fake-timers.ts';

const MINUTE_MS = 60_000;

let clock: ReturnType<typeof fakeTimers>;
let lines: unknown[];
let refused: RejectionLog;

beforeEach(() => {
  clock = fakeTimers();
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

function said(kind: RejectionKind, times = 1): readonly unknown[] {
  return Array.from({ length: times }, () => ({
    level: 'warn',
    kind,
    summary: 'invalid request rejected',
    msg: 'refused what is no review',
  }));
}

function more(kind: RejectionKind, leftOut: number): unknown {
  return {
    level: 'warn',
    kind,
    leftOut,
    summary: 'invalid request rejected',
    msg: 'refused more of what is no review',
  };
}

describe('requests that are not reviews', () => {
  it('are logged one line each, up to ten a minute, without a summary', async () => {
    flood('NotJson', 10);
    await clock.advance(10 * MINUTE_MS);
    expect(lines).toEqual(said('NotJson', 10));
  });

  it('beyond ten are summarized in one line at the end of the minute', async () => {
    flood('NotJson', 5_000);
    await clock.advance(MINUTE_MS - 1);
    flood('NotJson', 1);
    expect(lines).toEqual(said('NotJson', 10));
    await clock.advance(1);
    expect(lines).toEqual([...said('NotJson', 10), more('NotJson', 4_991)]);
  });

  it('are counted afresh in the next minute, which starts with the next request', async () => {
    flood('NotJson', 12);
    await clock.advance(MINUTE_MS + 30_000);
    flood('NotJson', 11);
    await clock.advance(30_001);
    flood('NotJson', 1);
    await clock.advance(MINUTE_MS);
    expect(lines).toEqual([...said('NotJson', 10), more('NotJson', 2), ...said('NotJson', 10), more('NotJson', 2)]);
  });

  it('of one kind do not suppress those of another', async () => {
    flood('Unauthenticated', 1_000);
    flood('TooLarge', 1);
    await clock.advance(MINUTE_MS);
    expect(lines).toEqual([...said('Unauthenticated', 10), ...said('TooLarge'), more('Unauthenticated', 990)]);
  });

  it('that were suppressed are summarized once at exit, and no timer is left', async () => {
    flood('NotFound', 13);
    flood('TooSlow', 2);
    refused.flush();
    expect(clock.timers).toBe(0);
    await clock.advance(MINUTE_MS);
    expect(lines).toEqual([...said('NotFound', 10), ...said('TooSlow', 2), more('NotFound', 3)]);
  });

  it('leave no timer behind once they stop', async () => {
    flood('NotFound', 13);
    await clock.advance(MINUTE_MS);
    expect(clock.timers).toBe(0);
  });
});
