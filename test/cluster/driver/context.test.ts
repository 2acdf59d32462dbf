import { execa } from 'execa';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';

function fakeKubectl(script: string) {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-guard-context-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const kubectl = join(directory, 'kubectl');
  writeFileSync(kubectl, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { directory, kubectl };
}

/** Runs a suite with a kubectl that records its arguments and fails, so that no cluster is contacted. */
async function start(suite: string, args: readonly string[], kubectlArgs = '') {
  const { directory, kubectl } = fakeKubectl('echo "$*" >>"$0.calls"; exit 1');
  writeFileSync(`${kubectl}.calls`, '');
  const { exitCode } = await execa(process.execPath, [join(import.meta.dirname, '..', suite, 'main.ts'), ...args], {
    env: { TMPDIR: directory, KUBECTL: `${kubectl} ${kubectlArgs}` },
    reject: false,
  });
  return { exitCode, calls: readFileSync(`${kubectl}.calls`, 'utf8') };
}

describe.each([
  ['repairs', ['stale']],
  ['restore-judge', ['--seeds', '1']],
])('the suite %s', { timeout: 60_000 }, (suite, args) => {
  test('passes --context after the arguments in KUBECTL, so that it wins', async () => {
    const { calls } = await start(suite, ['--context', 'throwaway', ...args], '--as=sre --context=other');
    expect(calls).toMatch(/^--as=sre --context=other --context throwaway config view/);
  });
});

test('an empty --context does not stand for the current context', { timeout: 60_000 }, async () => {
  expect(await start('restore-judge', ['--context=', '--seeds', '1'])).toEqual({ exitCode: 2, calls: '' });
});

test('KUBECTL chooses the context if there is no --context', { timeout: 60_000 }, async () => {
  const { calls } = await start('restore-judge', ['--seeds', '1'], '--context throwaway');
  expect(calls).toMatch(/^--context throwaway config view/);
});

test('kubectl finds the plugin of a suite that another suite has started', { timeout: 60_000 }, async () => {
  const { directory, kubectl } = fakeKubectl('[ "$1" = config ] || exec kubectl-etcd_guard');
  const { stdout } = await execa(process.execPath, [join(import.meta.dirname, 'nested-suite.ts')], {
    env: { TMPDIR: directory, KUBECTL: kubectl },
    reject: false,
  });
  expect(stdout).toContain('the plugin ran');
});
