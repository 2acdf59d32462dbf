import { expect, test, vi } from 'vitest';
import { run } from './programs.ts';

// Importing the real log creates a folder that stays.
vi.mock('./log.ts', () => ({ log: () => undefined }));

const SCRIPT = 'echo "a log line" >&2; echo "the answer"';

test('returns standard output without the log lines on standard error', async () => {
  expect(await run('sh', ['-c', SCRIPT])).toBe('the answer');
});

test('reports standard error when the program fails', async () => {
  await expect(run('sh', ['-c', `${SCRIPT}; exit 1`])).rejects.toThrow(/^a log line$/m);
});
