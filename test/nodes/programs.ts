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
  readonly stdout: string;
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
  const { failed, all, stdout, shortMessage } = await child;
  return { succeeded: !failed, output: all || (shortMessage ?? ''), stdout };
}

/**
 * Like `attempt`, but throws if the program fails. Returns standard output only, since kubectl may log to standard
 * error even when it succeeds.
 */
export async function run(program: string, words: readonly string[], options: RunOptions = {}): Promise<string> {
  const { succeeded, output, stdout } = await attempt(program, words, options);
  if (!succeeded) throw new Error(`${program} ${words.join(' ')} failed:\n${output}`);
  return stdout;
}

export const kubectl = (...words: readonly string[]): Promise<string> => run('kubectl', words);

/** Returns the path that scripts/NAME.sh prints, after fetching the program if need be. */
export async function findProgram(name: 'helm' | 'kubectl'): Promise<string> {
  return (await execa(`scripts/${name}.sh`, { cwd: ROOT })).stdout;
}
