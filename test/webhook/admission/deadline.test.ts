import { describe, expect, test } from 'vitest';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';

function clock(startMs: number) {
  let nowMs = startMs;
  return { now: () => nowMs, advance: (ms: number) => void (nowMs += ms) };
}

describe('a deadline', () => {
  test.each([
    { timeoutMs: 1_000, allowedMs: 900, memberMs: 300 },
    { timeoutMs: 3_000, allowedMs: 2_700, memberMs: 900 },
    { timeoutMs: 5_000, allowedMs: 4_500, memberMs: 1_500 },
    { timeoutMs: 10_000, allowedMs: 9_000, memberMs: 2_000 },
    { timeoutMs: 30_000, allowedMs: 29_000, memberMs: 2_000 },
  ])('of $timeoutMs ms leaves $allowedMs, and $memberMs for a member', ({ timeoutMs, allowedMs, memberMs }) => {
    const time = clock(500);
    const deadline = createDeadline(timeoutMs, 500, time.now);
    expect(deadline.remainingMs()).toBe(allowedMs);
    expect(deadline.callTimeoutMs()).toBe(memberMs);
    expect(deadline.memberTimeoutMs).toBe(memberMs);
  });

  test('starts when the request arrives, not when it is processed', () => {
    const time = clock(4_000);
    expect(createDeadline(10_000, 1_000, time.now).remainingMs()).toBe(6_000);
  });

  test('gives a member no more time than is left, and never a negative time', () => {
    const time = clock(0);
    const deadline = createDeadline(10_000, 0, time.now);
    time.advance(8_000);
    expect(deadline.callTimeoutMs()).toBe(1_000);
    expect(deadline.memberTimeoutMs).toBe(2_000);
    time.advance(5_000);
    expect(deadline.callTimeoutMs()).toBe(0);
    expect(deadline.remainingMs()).toBe(0);
  });

  test('allows three rounds in a row even with a timeout of one second', () => {
    const time = clock(0);
    const deadline = createDeadline(1_000, 0, time.now);
    for (let round = 0; round < 3; round += 1) {
      expect(deadline.callTimeoutMs()).toBeCloseTo(300);
      time.advance(deadline.callTimeoutMs());
    }
    expect(deadline.remainingMs()).toBeCloseTo(0);
  });
});
