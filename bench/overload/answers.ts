import { setTimeout as delay } from 'node:timers/promises';
import { KubeError } from '../../test/harness/kubernetes/kube-client.ts';

const MAX_RETRIES = 10;

export interface Answer {
  readonly ms: number;
  readonly error: KubeError | null;
}

export async function timeAnswer(request: Promise<void>): Promise<Answer> {
  const startMs = performance.now();
  try {
    await request;
    return { ms: performance.now() - startMs, error: null };
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    return { ms: performance.now() - startMs, error };
  }
}

/** True if the API server denied the request because it gave up waiting for the webhook. */
export function isTimeout({ error }: Answer): boolean {
  return error?.message.includes('failed calling webhook') === true;
}

export function isLeaderProtected({ error }: Answer): boolean {
  return error?.message.includes('LeaderProtected') === true;
}

/** Like client-go, repeats a request up to ten times while the answer names a delay. Returns all answers. */
export async function sendWithRetries(send: () => Promise<void>): Promise<readonly Answer[]> {
  const answers: Answer[] = [];
  for (;;) {
    const answer = await timeAnswer(send());
    answers.push(answer);
    const seconds = answer.error?.retryAfterSeconds;
    if (seconds === undefined || answers.length > MAX_RETRIES) return answers;
    await delay(seconds * 1_000);
  }
}
