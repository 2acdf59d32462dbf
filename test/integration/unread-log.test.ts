import { afterEach, beforeEach, describe, expect, inject, test } from 'vitest';

import { deleteReview, guardFile, startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { until } from '../harness/processes/until.ts';

const DROPPED = 'etcdguard_log_lines_dropped_total';
/** What a line of the log repeats, so that few make much. */
const LONG = 'x'.repeat(100_000);
/** More than the heap that the guard is given below. */
const REVIEWS = 700;
const AT_A_TIME = 20;

/** As where a node's disk hangs: the pipe is open, and nobody reads it. */
describe('a log that is not read', { timeout: 120_000 }, () => {
  let guard: GuardProcess;

  beforeEach(async () => {
    guard = await startGuard({
      program: inject('program'),
      guards: guardFile({
        apiVersion: 'etcd-guard.io/v1alpha1',
        kind: 'EtcdGuard',
        metadata: { name: 'etcd', namespace: 'default' },
        spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
      }),
      // Pods without a guard are judged at once, and logged at this level.
      args: ['--log-level=debug'],
      env: { NODE_OPTIONS: '--max-old-space-size=50' },
    });
  });

  afterEach(() => guard.stop());

  async function sendReviews(count: number): Promise<void> {
    for (let sent = 0; sent < count; sent += AT_A_TIME) {
      const reviews = Array.from({ length: AT_A_TIME }, (_, index) =>
        guard.review(deleteReview(`web-${sent + index}`, { user: LONG })),
      );
      const answers = await Promise.all(reviews);
      expect(answers.every(({ allowed }) => allowed)).toBe(true);
    }
  }

  test('drops lines and counts them, and every review is still answered', async () => {
    expect(await guard.readSamples(DROPPED)).toEqual({ [DROPPED]: 0 });
    const read = guard.process.leaveUnread();
    await sendReviews(REVIEWS);
    const { [DROPPED]: dropped = 0 } = await guard.readSamples(DROPPED);
    expect(dropped).toBeGreaterThan(REVIEWS * 0.9);

    const output = read();
    await guard.review(deleteReview('last'));
    await until('the log goes on', () => output.text.includes('"pod":"last"'));
    const lines = output.text.trimEnd().split('\n');
    const notices = lines.filter((line) => line.includes('"dropped":'));
    expect(notices.map((line) => JSON.parse(line))).toMatchObject([{ level: 'warn', dropped }]);
    // Each line is there, or counted where it is missing.
    expect(lines.length - 1 + dropped).toBe(REVIEWS + 1);
  });

  test('does not keep etcd-guard from exiting', async () => {
    guard.process.leaveUnread();
    await sendReviews(100);
    guard.process.sendSignal('SIGTERM');
    const exit = await until('the guard has ended', () => guard.process.exited, {
      timeoutMs: 10_000,
    });
    expect(exit).toEqual({ code: 0, signal: null });
  });

  test('is flushed completely if it is read during shutdown', async () => {
    const read = guard.process.leaveUnread();
    await sendReviews(40);
    guard.process.sendSignal('SIGTERM');
    const output = read();
    expect(await guard.process.exit).toEqual({ code: 0, signal: null });
    const lines = output.text.trimEnd().split('\n');
    expect(JSON.parse(lines.at(-1) ?? '')).toMatchObject({ msg: 'stopped' });
    expect(lines.filter((line) => line.includes('"msg":"decided"'))).toHaveLength(40);
  });
});
