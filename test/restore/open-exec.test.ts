import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { OpenExec } from '../../src/restore/io/open-exec.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** An exec whose connection has died unnoticed: it never answers. */
function openSilent() {
  const signals: AbortSignal[] = [];
  const open = new OpenExec((_, { read, signal }) => {
    signals.push(signal);
    return read(new PassThrough());
  }, 'busybox');
  return { open, isEnded: () => signals.every(({ aborted }) => aborted) };
}

test('an exec that is not used for 15 s is ended', () => {
  const { open, isEnded } = openSilent();
  vi.advanceTimersByTime(14_999);
  expect([open.state, isEnded()]).toEqual(['idle', false]);
  vi.advanceTimersByTime(1);
  expect([open.state, isEnded()]).toEqual(['closed', true]);
});

test('a long step keeps its exec, which ends when the step is aborted', async () => {
  const { open, isEnded } = openSilent();
  const stall = new AbortController();
  const step = open.exec(['true'], { input: '', read: text, signal: stall.signal });
  vi.advanceTimersByTime(60_000);
  expect([open.state, isEnded()]).toEqual(['busy', false]);
  stall.abort(new Error('stalled'));
  await expect(step).rejects.toThrow('stalled');
  expect([open.state, isEnded()]).toEqual(['closed', true]);
});
