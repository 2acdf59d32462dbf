import { execa, type Options } from 'execa';
import { fileURLToPath } from 'node:url';
import { log } from './log.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Only ends a program that hangs. */
const TIMEOUT_MS = 600_000;

export interface Outcome {
  readonly succeeded: boolean;
  /** Standard output and standard error. */
  readonly output: string;
}

type RunOptions = Pick<Options, 'cwd' | 'cancelSignal' | 'timeout'>;

/** Runs a program, by default in the root of the checkout, and logs each line that it prints. */
export async function attempt(program: string, words: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  const child = execa(program, words, {
    cwd: ROOT,
    timeout: TIMEOUT_MS,
    ...options,
    stdin: 'ignore',
    all: true,
    reject: false,
  });
  log(`[${child.pid}] $ ${program} ${words.join(' ')}`);
  for await (const line of child.iterable({ from: 'all' })) log(`[${child.pid}] ${line}`);
  const { failed, all, shortMessage } = await child;
  return { succeeded: !failed, output: all || (shortMessage ?? '') };
}

/** Like `attempt`, but returns the output, and throws if the program fails. */
export async function run(program: string, words: readonly string[], options: RunOptions = {}): Promise<string> {
  const { succeeded, output } = await attempt(program, words, options);
  if (!succeeded) throw new Error(`${program} ${words.join(' ')} failed:\n${output}`);
  return output;
}

export const kubectl = (...words: readonly string[]): Promise<string> => run('kubectl', words);

/** Returns the path that scripts/NAME.sh prints, after fetching the program if need be. */
export async function findProgram(name: 'helm' | 'kubectl'): Promise<string> {
  return (await execa(`scripts/${name}.sh`, { cwd: ROOT })).stdout;
}
