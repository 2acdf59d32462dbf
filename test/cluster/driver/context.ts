// Gives all programs of a run the same cluster, so that commands from the docs run as they are written.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { QUIET, run } from './programs.ts';
import { defer, getScope } from './scope.ts';
import { UsageError } from './suite.ts';

/** Quotes a word for a shell. */
export const quote = (word: string): string => `'${word.replaceAll("'", String.raw`'\''`)}'`;

/** Puts a shell script of this name first in the PATH of all programs that are started from now on. */
export function addToPath(name: string, script: string): void {
  const directory = join(getScope().directory, 'bin');
  if (mkdirSync(directory, { recursive: true })) process.env['PATH'] = directory + delimiter + process.env['PATH'];
  writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** Makes a shell script the command `kubectl etcd-guard`. */
export function addKubectlPlugin(script: string): void {
  const directory = join(getScope().directory, 'plugins');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'kubectl-etcd_guard'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  // Not in the PATH, which each pinned kubectl resets, also that of a suite that has started this one.
  process.env['TEST_KUBECTL_PLUGINS'] = directory + delimiter;
}

/** Returns the path that scripts/NAME.sh prints, after fetching the program if need be. */
export function findProgram(name: 'helm' | 'kubectl'): Promise<string> {
  return run(`scripts/${name}.sh`, []);
}

/** From now on, `kubectl` is a current one, and the kubeconfig has only this context. */
export async function pinContext(context: string): Promise<void> {
  await pin(await findProgram('kubectl'), ['--context', context]);
}

/** The same for the command in the variable KUBECTL, which may have arguments. `context` overrides theirs. */
export async function pinKubectl(context: string | undefined): Promise<void> {
  if (context === '') throw new UsageError('--context needs a name');
  const [name = '', ...words] = (process.env['KUBECTL'] || 'kubectl').trim().split(/\s+/);
  if (context !== undefined) words.push('--context', context);
  await pin(resolve(await run('sh', ['-c', 'command -v "$0"', name], { cwd: process.cwd() })), words);
}

async function pin(program: string, words: readonly string[]): Promise<void> {
  const view = [...words, 'config', 'view', '--minify', '--flatten'];
  const kubeconfig = await run(program, view, { ...QUIET, cwd: process.cwd() });
  // Not beside the logs, which are kept after a failure: the kubeconfig has credentials.
  const directory = mkdtempSync(join(tmpdir(), 'etcd-guard-kubeconfig-'));
  defer(() => rmSync(directory, { recursive: true }));
  process.env['KUBECONFIG'] = join(directory, 'config');
  writeFileSync(process.env['KUBECONFIG'], kubeconfig);
  // ~/.kube/kuberc could make commands ask for confirmation, which nobody would give.
  process.env['KUBERC'] = 'off';
  for (const name of Object.keys(process.env)) {
    if (name === 'KUBECTL' || name.startsWith('HELM_KUBE')) delete process.env[name];
  }
  // With the former PATH, since the program may itself run `kubectl`.
  const command = [program, ...omitChoiceOfContext(words)].map(quote).join(' ');
  addToPath('kubectl', `PATH="$TEST_KUBECTL_PLUGINS"${quote(process.env['PATH'] ?? '')} exec ${command} "$@"`);
}

/** The pinned kubeconfig replaces these flags. Others, such as `--as`, are not part of it. */
function omitChoiceOfContext(words: readonly string[]): readonly string[] {
  return words.filter(
    (word, index) =>
      !/^--(context|kubeconfig)(=|$)/.test(word) && !/^--(context|kubeconfig)$/.test(words[index - 1] ?? ''),
  );
}
