import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { Invocation } from '../driver/programs.ts';
import type { Terminal } from '../driver/terminal.ts';
import { waitUntil } from '../driver/wait.ts';
import type { RepairedEtcd } from './etcd.ts';
import { writeFaultyKubectl, type Fault } from './faults.ts';

/** The exit codes of the restore. */
export const DONE = 0;
export const UNCHANGED = 1;
export const UNFINISHED = 3;

/** It may have to wait at its question for the kubelet's longest back-off. */
const TIMEOUT_MS = 1_800_000;

export const UNDO = ['--undo', '--yes'];
export const forceFrom = (pod: string): string[] => ['--from', pod, '--force', '--yes'];
export const forceSnapshot = (file: string): string[] => ['--snapshot', file, '--force', '--yes'];

export interface RestoreOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly fault?: Fault;
  /** The answer to the question. By default there is none, or yes after `atQuestion`. */
  readonly answer?: string;
  /** Runs while the restore waits at its question. */
  readonly atQuestion?: () => Promise<unknown>;
}

/** scripts/restore.sh of one checkout, for one etcd. */
export class Restore {
  readonly #etcd: RepairedEtcd;
  readonly #terminal: Terminal;
  readonly #script: string;

  constructor(etcd: RepairedEtcd, terminal: Terminal, checkout: string) {
    this.#etcd = etcd;
    this.#terminal = terminal;
    this.#script = join(checkout, 'scripts/restore.sh');
  }

  /** The restore must end with this code, and print this text. Returns all that it has printed. */
  async expect(code: number, text: RegExp, flags: readonly string[], options: RestoreOptions = {}): Promise<string> {
    const { atQuestion, answer = atQuestion && 'yes' } = options;
    const input = Promise.withResolvers<string>();
    const invocation = this.#start(flags, options, input.promise);
    if (atQuestion) await awaitQuestion(invocation).then(atQuestion);
    input.resolve(answer === undefined ? '' : `${answer}\n`);

    const { exitCode, output } = await invocation.outcome;
    const command = `restore.sh ${flags.join(' ')}`;
    assert.ok(exitCode === code, `${command} ended with ${exitCode}, not ${code}:\n${output}`);
    assert.ok(text.test(output), `${command} has not printed ${text}:\n${output}`);
    return output;
  }

  /** The restore must refuse with this text, and the members must run on. */
  async expectRefusal(text: RegExp, flags: readonly string[]): Promise<string> {
    const before = await this.#listContainerStates();
    const output = await this.expect(UNCHANGED, text, flags);
    assert.deepEqual(await this.#listContainerStates(), before, 'the restore has refused, but stopped a member');
    return output;
  }

  #start(flags: readonly string[], { env, fault }: RestoreOptions, input: Promise<string>): Invocation {
    const { namespace, name } = this.#etcd;
    const faultEnv = fault && { KUBECTL: writeFaultyKubectl(this.#terminal.directory, fault) };
    // A fault finds the process to interrupt in this variable.
    const shell = ['bash', '-c', 'export RESTORE_PID=$$; exec "$@"', 'bash'];
    const options = { env: { ...env, ...faultEnv }, input, timeoutMs: TIMEOUT_MS };
    return this.#terminal.start([...shell, this.#script, namespace, name, ...flags], options);
  }

  async #listContainerStates(): Promise<unknown[]> {
    const pods = await this.#etcd.readMemberPods();
    return pods.map(({ status }) => status?.containerStatuses?.map(({ state }) => state));
  }
}

async function awaitQuestion(invocation: Invocation): Promise<void> {
  const hasAsked = (): boolean => invocation.output.includes('All members will be stopped');
  await waitUntil('the restore asks', () => hasAsked() || invocation.hasEnded);
  assert.ok(hasAsked(), `the restore has ended without its question:\n${invocation.output}`);
}
