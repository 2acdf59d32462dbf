// Runs the scenarios of a suite: each in a scope of its own, until all have ended or a signal arrives.
import { setMaxListeners } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { raceInterrupt, runInScope } from './scope.ts';

export const EXIT = { passed: 0, failed: 1, usage: 2 };

export interface Task {
  readonly name: string;
  /** Throws if the scenario fails. May return a summary. */
  run(): Promise<string | void>;
}

export interface Plan {
  readonly tasks: readonly Task[];
  /** How many run at a time. By default, one. */
  readonly parallel?: number;
  readonly stopsAtFailure?: boolean;
}

export interface Suite {
  readonly usage: string;
  /** By default 128 plus the number of the signal, as in a shell. */
  readonly exitCodeAfterSignal?: number;
  /** Reads the arguments and connects to the cluster. What it defers runs after the last scenario. */
  plan(args: string[]): Promise<Plan>;
}

export class UsageError extends Error {}

/** Ends the run with an exit code that has a meaning of its own. */
export class ExitError extends Error {
  readonly exitCode: number;

  constructor(exitCode: number, message: string) {
    super(message);
    this.exitCode = exitCode;
  }
}

export const print = (line: string): unknown => process.stdout.write(`${line}\n`);
const getSecondsSince = (startMs: number): number => Math.round((performance.now() - startMs) / 1000);

/** The cause of a wait that timed out says what was missing. */
function getMessage(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${getMessage(error.cause)}`;
}

/** Returns the scenarios of these names, or all if there is no name. */
export function choose<T extends { readonly name: string }>(all: readonly T[], names: readonly string[]): readonly T[] {
  if (names.length === 0) return all;
  return names.map((name) => {
    const scenario = all.find((candidate) => candidate.name === name);
    if (scenario === undefined) throw new UsageError(`"${name}" is no scenario`);
    return scenario;
  });
}

export function parseCount(name: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new UsageError(`${name} takes a number greater than 0`);
  return Number(text);
}

/** Runs the suite with the arguments of this process, and exits. */
export async function runSuite(suite: Suite): Promise<never> {
  const args = process.argv.slice(2);
  if (args.includes('--help') || args.includes('-h')) {
    print(suite.usage);
    process.exit(EXIT.passed);
  }
  const directory = mkdtempSync(join(tmpdir(), 'etcd-guard-scenarios-'));
  const interrupt = watchInterrupts(suite);
  const work = async (): Promise<number> =>
    runPlan(await raceInterrupt(() => suite.plan(args), interrupt), directory, interrupt);
  const outcome = await runInScope(directory, work).catch((error: unknown) => reportError(error, suite));
  const { reason }: { reason: unknown } = interrupt;
  const exitCode = reason instanceof ExitError ? reason.exitCode : outcome;
  const keepsLogs = exitCode === EXIT.failed || interrupt.aborted || process.env['KEEP_LOG'];
  if (!keepsLogs) rmSync(directory, { recursive: true });
  process.exit(exitCode);
}

/** Returns a signal that aborts with an ExitError in place of each event that would end this process without a cleanup. */
function watchInterrupts({ exitCodeAfterSignal }: Suite): AbortSignal {
  const interrupt = new AbortController();
  setMaxListeners(0, interrupt.signal);
  // Later signals are ignored: npm passes on the Ctrl-C that the terminal has already sent.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    const exitCode = exitCodeAfterSignal ?? 128 + constants.signals[name];
    process.on(name, () => interrupt.abort(new ExitError(exitCode, 'interrupted')));
  }
  process.on('uncaughtException', (error) => interrupt.abort(new ExitError(EXIT.failed, inspect(error))));
  // The terminal or the pipe may be gone.
  process.stdout.on('error', () => {});
  return interrupt.signal;
}

function reportError(error: unknown, { usage }: Suite): number {
  const isFromParseArgs = error instanceof Error && 'code' in error && String(error.code).startsWith('ERR_PARSE_ARGS');
  const isMisuse = isFromParseArgs || error instanceof UsageError;
  process.stderr.write(`${getMessage(error)}\n${isMisuse ? `\n${usage}\n` : ''}`);
  if (error instanceof ExitError) return error.exitCode;
  return isMisuse ? EXIT.usage : EXIT.failed;
}

async function runPlan(plan: Plan, directory: string, interrupt: AbortSignal): Promise<number> {
  const { tasks, parallel = 1, stopsAtFailure = false } = plan;
  const queue = tasks.entries();
  const count = { passed: 0, failed: 0 };
  const work = async (): Promise<void> => {
    for (const [index, task] of queue) {
      if (interrupt.aborted || (stopsAtFailure && count.failed > 0)) return;
      const hasPassed = await runTask(task, join(directory, `${index + 1}-${task.name.replace(' ', '-')}`), interrupt);
      count[hasPassed ? 'passed' : 'failed']++;
    }
  };
  print(`logs: ${directory}`);
  await Promise.all(Array.from({ length: parallel }, work));
  print(`${count.passed} passed, ${count.failed} failed in ${Math.round(process.uptime())} s`);
  return count.failed === 0 ? EXIT.passed : EXIT.failed;
}

async function runTask(task: Task, directory: string, interrupt: AbortSignal): Promise<boolean> {
  const startMs = performance.now();
  try {
    const summary = await runInScope(directory, () => task.run(), interrupt);
    print(`ok   ${task.name} (${getSecondsSince(startMs)} s)${summary ? `: ${summary}` : ''}`);
    return true;
  } catch (error) {
    appendFileSync(join(directory, 'log'), `${inspect(error)}\n`);
    print(`FAIL ${task.name} (${getSecondsSince(startMs)} s): ${getMessage(error)}\n     log: ${directory}/log`);
    return false;
  }
}
