import { vi } from 'vitest';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import type { GuardSource } from '../../../src/webhook/admission/guard-source.ts';
import { reviewPodRequest, type ReviewResult } from '../../../src/webhook/admission/review.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';

export const nowMs = (): number => performance.now();

export async function judge(source: GuardSource, request: GuardedRequest, timeoutMs = 10_000) {
  const deadline = createDeadline(timeoutMs, nowMs(), nowMs);
  return reviewPodRequest(request, { guards: source, nowMs }, deadline);
}

/** Lets fake time pass, in small steps, until the promise settles. */
export async function settle<T>(promise: Promise<T>, withinMs = 60_000): Promise<T> {
  const end = promise.then(
    () => true,
    () => true,
  );
  const untilMs = nowMs() + withinMs;
  while (nowMs() < untilMs) {
    const passed = vi.advanceTimersByTimeAsync(5).then(() => false);
    if (await Promise.race([end, passed])) return promise;
  }
  throw new Error(`nothing settled within ${withinMs} ms`);
}

export function formatOutcome({ verdict }: ReviewResult): string {
  return `${verdict.kind} ${verdict.reason}`;
}

export async function getOutcome(source: GuardSource, request: GuardedRequest): Promise<string> {
  return formatOutcome(await settle(judge(source, request)));
}
