import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { attempt, Invocation, run } from './programs.ts';
import { defer, runInScope } from './scope.ts';
import { waitUntil } from './wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'etcd-guard-programs-'));
afterAll(() => rmSync(directory, { recursive: true }));

const inScope = <T>(work: () => Promise<T>): Promise<T> => runInScope(directory, work);

const SCRIPT = 'echo "a log line" >&2; echo "the answer"';

test('returns standard output without the log lines on standard error', async () => {
  expect(await inScope(() => run('sh', ['-c', SCRIPT]))).toBe('the answer');
});

test('reports standard error when the program fails', async () => {
  await expect(inScope(() => run('sh', ['-c', `${SCRIPT}; exit 1`]))).rejects.toThrow(/^a log line$/m);
});

test('says that a program is missing', async () => {
  expect(await inScope(() => attempt('no-such-program', []))).toEqual({
    exitCode: null,
    output: expect.stringContaining('ENOENT'),
    stdout: '',
  });
});

test('a program that ignores SIGTERM has ended before the scenario is cleaned up', async () => {
  const seen: boolean[] = [];
  await inScope(async () => {
    defer(() => seen.push(program.hasEnded));
    const program = new Invocation('sh', ['-c', 'trap "" TERM; echo started; sleep 600'], { graceMs: 50 });
    await waitUntil('it has started', () => program.output === 'started', { intervalMs: 10 });
  });
  expect(seen).toEqual([true]);
});
