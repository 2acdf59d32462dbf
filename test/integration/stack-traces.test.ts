import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

const GUARD = {
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
};

/** Like a library's error, it has a credential in a property. It is computed, since frames quote this text. */
const THROW = `throw Object.assign(new Error('injected fault'), { headers: { authorization: 'hunter' + 2 } });`;

let directory: TemporaryDirectory;
let serve: readonly string[];

beforeAll(async () => {
  directory = await createTemporaryDirectory('stack-traces-test');
  const guards = join(directory.path, 'guards.json');
  await writeFile(guards, JSON.stringify(GUARD));
  serve = ['serve', `--guards=${guards}`, '--listen=127.0.0.1:0', '--metrics-listen=127.0.0.1:0'];
});

afterAll(() => directory.remove());

/** Runs the bundle after `fault`, a module that breaks a part of Node. */
function runWithFault(fault: string, args: readonly string[]) {
  const preload = `data:text/javascript,${encodeURIComponent(fault)}`;
  return execa(process.execPath, ['--import', preload, inject('program'), ...args], { reject: false });
}

/** Follows a frame as a maintainer does: to its line in the bundle, then up to the comment that names the source. */
async function findSourceFile(trace: string, functionName: string): Promise<string | undefined> {
  const frame = new RegExp(String.raw`at (?:async )?${functionName} \((file:.*?):(\d+):\d+\)`);
  expect(trace).toMatch(frame);
  const [, url = '', line] = frame.exec(trace) ?? [];
  const lines = (await readFile(fileURLToPath(url), 'utf8')).split('\n').slice(0, Number(line));
  return lines.findLast((text) => text.startsWith('// '))?.slice(3);
}

test('an unexpected error in a command leads to the function and its source file', async () => {
  const fault = `process.stdout.write = (text, done) => { if (text === '') return done(); ${THROW} };`;
  const { exitCode, stderr } = await runWithFault(fault, ['explain', 'LeaderProtected']);
  expect(exitCode).toBe(3);
  expect(stderr).toMatch(/^etcd-guard: unexpected error: Error: injected fault\n/);
  expect(await findSourceFile(stderr, String.raw`(?:\w+\.)?explain`)).toBe('src/cli/explain/explain.ts');
  expect(stderr).not.toContain('hunter2');
});

test('an unexpected error in the start of the server leads to the function and its source file', async () => {
  const fault = `import https from 'node:https'; https.Server.prototype.setSecureContext = () => { ${THROW} };`;
  const { exitCode, stderr } = await runWithFault(fault, serve);
  expect(exitCode).toBe(1);
  expect(await findSourceFile(stderr, 'createWebhookServer')).toBe('src/serve/serve.ts');
  expect(stderr).not.toContain('hunter2');
});

test.each([
  ['exception', `function inBackground() { ${THROW} }`],
  ['rejection', `async function inBackground() { ${THROW} }`],
])('an uncaught %s ends the server with its stack trace, and without its properties', async (_kind, declaration) => {
  const fault = `${declaration}
    const write = process.stdout.write.bind(process.stdout);
    process.stdout.write = (...args) => (setImmediate(inBackground), write(...args));`;
  const { exitCode, stderr } = await runWithFault(fault, serve);
  expect(exitCode).toBe(1);
  expect(stderr).toMatch(/^etcd-guard: unexpected error: Error: injected fault\n +at \S*inBackground/);
  expect(stderr).not.toContain('hunter2');
});

test('an expected error in the start of the server is one line', async () => {
  const missing = join(directory.path, 'missing');
  const { exitCode, stderr } = await runWithFault('', [...serve, `--tls-cert=${missing}`, `--tls-key=${missing}`]);
  expect(exitCode).toBe(1);
  expect(stderr).toMatch(/^etcd-guard: .*missing can't be read: .*$/);
});
