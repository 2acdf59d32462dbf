import { vi } from 'vitest';
import { parsePodSnapshot } from '../../../src/pods/pod.ts';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import type { GuardSource } from '../../../src/webhook/admission/guard-source.ts';
import type { GuardedRequest } from '../../../src/webhook/admission/request.ts';
import { reviewPodRequest, type ReviewResult } from '../../../src/webhook/admission/review.ts';
import { deletion, type RequestOptions } from '../../fakes/requests.ts';

const monotonicMs = (): number => performance.now();

/** The DELETE of a pod as the API server shows it. */
export function buildDeletion(object: unknown, options: RequestOptions = {}): GuardedRequest {
  const pod = parsePodSnapshot(object);
  if (pod === null) throw new Error('a pod needs a name');
  return { ...deletion(pod.name, options), pod };
}

/** Reviews the request with a timeout of ten seconds. */
export function reviewPod(guards: GuardSource, request: GuardedRequest): Promise<ReviewResult> {
  const deadline = createDeadline(10_000, monotonicMs(), monotonicMs);
  return reviewPodRequest(request, { guards, nowMs: () => Date.now() }, deadline);
}

/** Lets fake time pass until the review ends. */
export async function reviewInFakeTime(guards: GuardSource, request: GuardedRequest): Promise<ReviewResult> {
  const judged = reviewPod(guards, request);
  const waiting = new Set([judged]);
  const end = (): void => waiting.clear();
  judged.then(end, end);
  while (waiting.size > 0) await vi.advanceTimersByTimeAsync(20);
  return judged;
}
