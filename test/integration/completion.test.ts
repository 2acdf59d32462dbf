import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test } from 'vitest';
import { runProgram } from '../harness/guard/command-line.ts';
import { guardFile } from '../harness/guard/guard-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { Tmux } from '../harness/programs/tmux.ts';

let directory: TemporaryDirectory;
/** Of a guard whose members nobody starts. */
let nobody: string;

beforeAll(async () => {
  directory = await createTemporaryDirectory('completion-test');
  nobody = join(directory.path, 'nobody.yaml');
  await writeFile(
    nobody,
    guardFile({
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'nobody', namespace: 'default' },
      spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1', 'etcd-1': '127.0.0.1:1' } } },
    }),
  );
});

afterAll(() => directory.remove());

describe('completion', () => {
  let tmux: Tmux | null = null;

  afterEach(async () => {
    await tmux?.stop();
    tmux = null;
  });

  test.each<[string, string[], string[]]>([
    ['pod names after other arguments', ['handoff', 'etcd-0', '--guards=NOBODY', '--to=etcd-1'], ['--to=etcd-1']],
    ['pod/NAME, after leading options', ['--guards=NOBODY', 'wait', 'pod/etcd-1'], ['pod/etcd-1']],
    ['a name after its kind', ['status', '--guards=NOBODY', 'eg', ''], ['nobody']],
    ['no pod names for a node', ['check', '--guards=NOBODY', 'node', ''], []],
    ['the EtcdGuards of a file', ['status', '--guards=NOBODY', ''], ['nobody']],
    ['nothing from a file that does not exist', ['status', '--guards=/nowhere', ''], []],
  ])('offers %s', async (_, words, candidates) => {
    const given = words.map((word) => word.replace('NOBODY', nobody));
    expect(await runProgram(['__complete', ...given])).toStrictEqual({
      exitCode: 0,
      stdout: [...candidates, ':4', ''].join('\n'),
      stderr: '',
    });
  });

  /** `etcd-guard` in the PATH of a shell whose prompt is `$ `. */
  async function startShell(shell: readonly string[], load: string): Promise<Tmux> {
    const bin = join(directory.path, 'etcd-guard');
    await writeFile(bin, `#!/bin/sh\nexec '${process.execPath}' '${inject('program')}' "$@"\n`, {
      mode: 0o755,
    });
    const env = { PATH: `${directory.path}:${process.env['PATH'] ?? ''}`, PROMPT: '$ ' };
    tmux = await Tmux.start({ columns: 120, env, shell });
    await tmux.run(`cd ${directory.path}; ${load}; clear`);
    await tmux.waitForScreen(/^\$$/);
    return tmux;
  }

  const SHELLS = [
    ['bash', () => [requireBinary('bash'), '--noprofile', '--norc', '-i'], 'source <(etcd-guard completion bash)'],
    [
      'zsh',
      () => [requireBinary('zsh'), '-f', '-i'],
      'autoload -U compinit; compinit -u -D; source <(etcd-guard completion zsh)',
    ],
    [
      'fish',
      () => [
        requireBinary('fish'),
        '--no-config',
        '-i',
        '-C',
        'function fish_prompt; echo -n "\\$ "; end; function fish_right_prompt; end',
      ],
      'etcd-guard completion fish | source',
    ],
  ] as const;

  test.each(SHELLS)('works in %s', async (_, shell, load) => {
    const terminal = await startShell(shell(), load);
    await terminal.type('etcd-guard expl');
    await terminal.press('Tab');
    await terminal.waitForScreen(/^\$ etcd-guard explain$/m);
    await terminal.type('Spa');
    await terminal.press('Tab');
    await terminal.waitForScreen(/^\$ etcd-guard explain Spared$/m);
    await terminal.press('C-u');
    await terminal.type('etcd-guard check --guards nob');
    await terminal.press('Tab');
    await terminal.waitForScreen(/^\$ etcd-guard check --guards nobody\.yaml$/m);
    await terminal.type('--via=dir');
    await terminal.press('Tab');
    await terminal.waitForScreen(/^\$ etcd-guard check --guards nobody\.yaml --via=direct$/m);
    await terminal.type('-o=ya');
    await terminal.press('Tab');
    await terminal.waitForScreen(/^\$ etcd-guard check --guards nobody\.yaml --via=direct -o=yaml$/m);
    await terminal.type('etc');
    await terminal.press('Tab');
    await terminal.type('1');
    const line = /^\$ etcd-guard check --guards nobody\.yaml --via=direct -o=yaml etcd-1$/m;
    expect(await terminal.waitForScreen(line)).toMatch(line);
  });
});
