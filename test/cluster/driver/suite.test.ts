import { execa } from 'execa';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

/** Returns what the suite has printed, without times and paths. Sends the signal once a scenario hangs. */
async function runSample(args: readonly string[], signal?: NodeJS.Signals) {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-guard-suite-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const program = join(import.meta.dirname, 'sample-suite.ts');
  const child = execa(process.execPath, [program, ...args], {
    env: { TMPDIR: directory, KEEP_LOG: '' },
    reject: false,
  });
  const lines: string[] = [];
  for await (const line of child) {
    if (line === 'hanging') child.kill(signal);
    if (line !== '' && !line.includes(directory)) lines.push(line.replace(/ (\(\d+ s\)|in \d+ s)/, ''));
  }
  const { exitCode, stderr } = await child;
  return { exitCode, lines, stderr, keepsLogs: readdirSync(directory).length > 0 };
}

test('a scenario runs alone', async () => {
  expect(await runSample(['passes'])).toMatchObject({
    exitCode: 0,
    lines: ['ok   passes: a summary', '1 passed, 0 failed', 'the suite is cleaned up'],
    keepsLogs: false,
  });
});

test('a scenario that fails is cleaned up, and the next one runs', async () => {
  expect(await runSample(['fails', 'passes'])).toMatchObject({
    exitCode: 1,
    lines: [
      'cleaned up first',
      'cleaned up last',
      'FAIL fails: the cause',
      'ok   passes: a summary',
      '1 passed, 1 failed',
      'the suite is cleaned up',
    ],
    keepsLogs: true,
  });
});

test('a cleanup that fails fails the scenario, and the other cleanups run', async () => {
  expect(await runSample(['fails-to-clean-up'])).toMatchObject({
    exitCode: 1,
    lines: expect.arrayContaining(['cleaned up nevertheless', '0 passed, 1 failed']),
  });
});

test('an uncaught error ends the run after its cleanup', async () => {
  expect(await runSample(['crashes', 'passes'])).toMatchObject({
    exitCode: 1,
    lines: expect.arrayContaining(['cleaned up', '0 passed, 1 failed', 'the suite is cleaned up']),
  });
});

test.each([
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const)('after %s it cleans up, starts no other scenario, and exits with %d', async (signal, exitCode) => {
  expect(await runSample(['hangs', 'passes'], signal)).toMatchObject({
    exitCode,
    lines: [
      'hanging',
      'the part is cleaned up',
      'cleaned up',
      'FAIL hangs: interrupted',
      '0 passed, 1 failed',
      'the suite is cleaned up',
    ],
  });
});

test.each(['unknown', '--unknown'])('%s is wrong usage', async (word) => {
  expect(await runSample([word])).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('the usage') });
});
