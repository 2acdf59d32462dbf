/* What the commands `restore` and `replace` do before and after their run. */
import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { CommandContext } from '../../cli/context.ts';
import type { Streams } from '../../cli/streams.ts';
import { onAbort, raceWithSignal } from '../../concurrency/abort.ts';
import { ExpectedError, formatError } from '../../text/error.ts';
import { quoteForShell } from '../../text/shell.ts';
import { UNCHANGED, type Outcome, type Runtime } from '../ports.ts';
import { describeContext, pinContext, readContext } from './context.ts';
import type { Kubectl, KubectlOptions } from './kubectl.ts';
import { KubectlLogin } from './login.ts';

const CLEAN_UP_MS = 30_000;

interface Access {
  readonly statefulSet: string;
  readonly namespace: string | null;
  readonly kubectlFlags: readonly string[];
  readonly logsRequests: boolean;
}

export interface Connection {
  readonly namespace: string;
  readonly kubectlOptions: Omit<KubectlOptions, 'fieldManager'>;
  /** The start of a kubectl command for this cluster and namespace. */
  readonly kubectl: string;
  /** Returns a command line of etcd-guard for this cluster and namespace, whose flags go between the two lists. */
  readonly formatOwnCommand: (before: readonly string[], after: readonly string[]) => string;
}

/** Finds kubectl's cluster, names it, and logs in if the user has a credential plugin. */
export async function connect(access: Access, { streams, environment }: CommandContext): Promise<Connection> {
  const { statefulSet, kubectlFlags } = access;
  const program = environment['KUBECTL']?.match(/\S+/g) ?? ['kubectl'];
  const current = await readContext([...program, ...kubectlFlags], environment, streams.stop);
  const command = pinContext([...program, ...kubectlFlags], current);
  const namespace = access.namespace ?? (current.namespace || 'default');
  streams.out(`StatefulSet ${namespace}/${statefulSet}, ${describeContext(current)}\n`);
  const flags = [...command.slice(program.length), '-n', namespace];
  const variable = program.join(' ') === 'kubectl' ? '' : `KUBECTL=${quoteForShell(program.join(' '))} `;
  return {
    namespace,
    kubectlOptions: {
      command,
      context: { ...current, namespace },
      statefulSet,
      signal: streams.stop,
      ...(access.logsRequests && { log: streams.err }),
      ...(current.mayRunPlugin && { login: await KubectlLogin.start(command, streams) }),
    },
    kubectl: formatWords([...program, ...flags]),
    formatOwnCommand: (before, after) => variable + formatWords(['etcd-guard', ...before, ...flags, ...after]),
  };
}

function formatWords(words: readonly string[]): string {
  return words.map(quoteForShell).join(' ');
}

/** Returns the time in UTC and a random number, as in `20260131-235959-12345`. */
export function createRunId(): string {
  const time = new Date().toISOString().replaceAll(/[-:]|\..*/g, '');
  return `${time.replace('T', '-')}-${randomInt(32_768)}`;
}

/** Also makes an interrupt abort kubectl's calls. With `yes`, the user is not asked. */
export function createRuntime(kubectl: Kubectl, streams: Streams, { yes }: { readonly yes: boolean }): Runtime {
  const ended = new AbortController();
  const end = (): void => ended.abort(new ExpectedError('interrupted'));
  onAbort([streams.stop], end);
  kubectl.signal = ended.signal;
  return {
    say: (text) => streams.out(`${text}\n`),
    confirm: async () => yes || /^y(es)?$/i.test(((await streams.ask?.('Type yes to continue: ')) ?? '').trim()),
    throwIfInterrupted: () => ended.signal.throwIfAborted(),
    sleep: (ms) => raceWithSignal(delay(ms), ended.signal),
    repeat(ms, callback) {
      const timer: NodeJS.Timeout = setTimeout(
        () => void Promise.allSettled([callback()]).then(() => timer.refresh()),
        ms,
      );
      return () => clearTimeout(timer);
    },
    // Wall-clock time: a monotonic clock stops while a laptop sleeps, but the lock still expires.
    now: Date.now,
    async beginCleanUp() {
      end();
      // Let the steps that run in parallel with the failed one see the abort before the signal is replaced.
      await delay(0);
      kubectl.signal = AbortSignal.timeout(CLEAN_UP_MS);
    },
  };
}

/** Prints the failure of a run, and returns its exit code. A rejection means that the run has not begun. */
export async function report(run: Promise<Outcome>, streams: Streams): Promise<number> {
  const { exitCode, failure } = await run.catch((error: unknown): Outcome => ({
    exitCode: 1,
    failure: { cause: formatError(error), state: UNCHANGED },
  }));
  if (failure !== undefined)
    streams.err(`etcd-guard: ${streams.stop.aborted ? 'interrupted' : failure.cause}\n${failure.state}\n`);
  return exitCode;
}
