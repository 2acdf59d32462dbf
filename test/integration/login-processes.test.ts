// What happens to the processes of a login when the restore ends kubectl. e2e/credential-plugins has a real kubectl.
import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { runProcess } from '../../src/repair/io/process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { requirePlatform } from '../harness/programs/platform.ts';

requirePlatform('linux');

/** It runs until its directory is removed, and answers a ping until then. */
const answerAs = (name: string): string =>
  `#!/bin/sh\ntouch ${name}.started; while [ -e plugin ]; do mv ${name}.ping ${name}.pong 2>/dev/null; sleep 0.02; done`;

const PROGRAMS = {
  plugin: answerAs('plugin').replace('\n', '\ntrap "touch plugin.ended; exit" TERM\n'),
  viewer: answerAs('viewer'),
  wrapper: '#!/bin/sh\n"$@"; exit',
};

let directory: TemporaryDirectory;
const inDirectory = (name: string): string => join(directory.path, name);

beforeEach(async () => {
  directory = await createTemporaryDirectory('login-processes');
  for (const [name, script] of Object.entries(PROGRAMS)) await writeFile(inDirectory(name), script, { mode: 0o755 });
  await symlink('/bin/sh', inDirectory('kubectl'));
});
afterEach(() => directory.remove());

/** Like kubectl, it runs the plugin as its child, and reads the plugin's stdout. */
function buildKubectl(plugin: string): string[] {
  return [inDirectory('kubectl'), '-c', 'cd "$0"; credential=$(eval "exec $1")', directory.path, plugin];
}

function waitForFile(name: string): Promise<boolean> {
  return until(`${name} exists`, () => existsSync(inDirectory(name)), { timeoutMs: 20_000 });
}

async function pingViewer(): Promise<boolean> {
  await writeFile(inDirectory('viewer.ping'), '');
  return waitForFile('viewer.pong');
}

async function abort(command: readonly string[], started: Promise<unknown>): Promise<void> {
  const stop = new AbortController();
  const call = runProcess(command, { input: '', read: text, signal: stop.signal, detached: true });
  await started.finally(() => stop.abort(new Error('too late')));
  await expect(call).rejects.toThrow('too late');
}

test.each(['./plugin', './wrapper ./wrapper ./plugin', "sh -c './plugin | cat'", "sh -c './plugin & wait'"])(
  'ending kubectl ends the plugin of: %s',
  async (plugin) => {
    await abort(buildKubectl(plugin), waitForFile('plugin.started'));
    expect(await waitForFile('plugin.ended')).toBe(true);
  },
);

test('a plugin that ignores SIGTERM is killed', async () => {
  await abort(buildKubectl(`sh -c 'trap "" TERM; echo $$ >pid; exec ./viewer'`), waitForFile('viewer.started'));
  const pid = Number(await readFile(inDirectory('pid'), 'utf8'));
  // A process that has ended has no directory, even while it is a zombie.
  const hasEnded = (): boolean => !existsSync(`/proc/${pid}/cwd`);
  expect(await until('the plugin has ended', hasEnded, { timeoutMs: 20_000 })).toBe(true);
});

test('a call that still runs when the program exits is ended with its plugin', async () => {
  const program = `import { existsSync } from 'node:fs';
    import { runProcess } from './src/repair/io/process.ts';
    const [started, ...command] = process.argv.slice(1);
    runProcess(command, { input: '', read: async () => '', signal: new AbortController().signal, detached: true });
    setInterval(() => existsSync(started) && process.exit(), 20);`;
  const args = ['--input-type=module', '-e', program, inDirectory('plugin.started'), ...buildKubectl('./plugin')];
  await execa(process.execPath, args, { cwd: join(import.meta.dirname, '../..') });
  expect(await waitForFile('plugin.ended')).toBe(true);
});

function runWithBrowser(script: string, read: (output: AsyncIterable<Buffer>) => Promise<string>): Promise<string> {
  const command = ['sh', '-c', `cd "$0"; ./viewer & ${script}`, directory.path];
  return runProcess(command, { input: '', read, signal: AbortSignal.timeout(20_000) });
}

async function readLate(output: AsyncIterable<Buffer>): Promise<string> {
  await waitForFile('late');
  return text(output);
}

describe('while a browser keeps the pipes open', () => {
  test('a call that fails has its message', async () => {
    await expect(runWithBrowser('echo denied >&2; exit 1', text)).rejects.toThrow('denied');
    expect(await pingViewer()).toBe(true);
  });

  test('a call has all of its output, even if that is read only after the pipe was given up', async () => {
    const output = await runWithBrowser('head -c 150000 /dev/zero; { sleep 1; touch late; } &', readLate);
    expect(output).toHaveLength(150_000);
  });
});
