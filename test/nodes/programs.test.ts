import { rm } from 'node:fs/promises';
import { afterAll, expect, test } from 'vitest';
import { FOLDER } from './log.ts';
import { run } from './programs.ts';

// Importing the log creates its directory.
afterAll(() => rm(FOLDER, { recursive: true }));

const SCRIPT = 'echo "a log line" >&2; echo "the answer"';

test('returns standard output without the log lines on standard error', async () => {
  expect(await run('sh', ['-c', SCRIPT])).toBe('the answer');
});

test('reports standard error when the program fails', async () => {
  await expect(run('sh', ['-c', `${SCRIPT}; exit 1`])).rejects.toThrow(/^a log line$/m);
});
