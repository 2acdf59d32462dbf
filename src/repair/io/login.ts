/*
 * kubectl runs the user's credential plugin again in every call, so the plugin has to cache its login. We never run it
 * ourselves: that would bypass the allowlist of plugins in ~/.kube/kuberc.
 */
import { text } from 'node:stream/consumers';
import { stripVTControlCharacters } from 'node:util';
import type { Streams } from '../../cli/streams.ts';
import { ExpectedError } from '../../text/error.ts';
import { ProcessError, runProcess, type ProcessOptions } from './process.ts';

/** client-go's prefix for every failure of a plugin. kubectl puts "Unable to connect to the server" before it. */
const PLUGIN_FAILURE = /getting credentials: (.*)/g;
const TIMEOUT_WITHOUT_TERMINAL_MS = 120_000;
/** If kubectl is still running this long after it wrote to stderr, the text may be a prompt. */
const PROMPT_DELAY_MS = 2_000;
/** Matches kubectl's log lines, such as those on throttling. They are no prompts, and their timestamps defeat `#showOnce`. */
const LOG_LINE = /^[EIW]\d{4} .*\n/gm;
const NEXT_STEP = 'Check that kubectl version </dev/null works, and run this command again';

/** A plugin may wait for a browser silently, so we can't tell which of the two is slow. */
export const TIMEOUT_WITH_LOGIN = `kubectl has waited two minutes for its login, or for the API server. ${NEXT_STEP}`;

/** Runs kubectl for a user who has a credential plugin. */
export class KubectlLogin {
  readonly #streams: Streams;
  readonly #shown = new Set<string>();

  private constructor(streams: Streams) {
    this.#streams = streams;
  }

  /** Logs in, on the terminal if there is one. Throws if the login fails, and leaves other failures to the next call. */
  static async start(kubectl: readonly string[], streams: Streams): Promise<KubectlLogin> {
    const { isTerminal, stop, err } = streams;
    const timeout = AbortSignal.timeout(TIMEOUT_WITHOUT_TERMINAL_MS);
    const hasTerminal = isTerminal.stdin || isTerminal.stderr;
    const signal = hasTerminal ? stop : AbortSignal.any([stop, timeout]);
    try {
      // kubectl counts the login against this request, which by default has 32 s.
      await runProcess([...kubectl, 'version', '--request-timeout=30m'], {
        input: isTerminal.stdin ? null : '',
        read: text,
        signal,
        // A plugin may prompt on the terminal, where Ctrl-C reaches it too.
        detached: !hasTerminal,
        onStderr: (chunk) => err(stripVTControlCharacters(chunk)),
      });
    } catch (error) {
      if (signal.aborted) throw new ExpectedError(TIMEOUT_WITH_LOGIN);
      if (!(error instanceof ProcessError)) throw error;
      const failure = findLoginFailure(error);
      if (failure !== null) throw new ExpectedError(failure);
    }
    return new KubectlLogin(streams);
  }

  /** Like `runProcess`, but shows the prompt of a login that has expired, and names a login that fails. */
  async run<T>(command: readonly string[], options: ProcessOptions<T>): Promise<T> {
    let unshown = '';
    let timer: NodeJS.Timeout | undefined;
    const showPrompt = (): void => {
      const prompt = stripVTControlCharacters(unshown).replaceAll(LOG_LINE, '').trimEnd();
      if (prompt !== '') this.#showOnce(`kubectl may be waiting for a login:\n${prompt}`);
      [unshown, timer] = ['', undefined];
    };
    const onStderr = (chunk: string): void => {
      options.onStderr?.(chunk);
      unshown += chunk;
      timer ??= setTimeout(showPrompt, PROMPT_DELAY_MS);
    };
    try {
      return await runProcess(command, { ...options, onStderr, detached: true });
    } catch (error) {
      if (!(error instanceof ProcessError)) throw error;
      const failure = findLoginFailure(error);
      if (failure === null) throw error;
      // Some steps ignore a failed call, or repeat it for minutes.
      this.#showOnce(`the login has failed${formatPluginOutput(error)}`);
      throw new ProcessError(error.exitCode, `${failure}. ${NEXT_STEP}`);
    } finally {
      clearTimeout(timer);
    }
  }

  #showOnce(message: string): void {
    if (!this.#shown.has(message)) this.#streams.err(`etcd-guard: ${message}\n`);
    this.#shown.add(message);
  }
}

/** Returns what the plugin wrote before kubectl's first report of its failure. */
function formatPluginOutput({ stderr }: ProcessError): string {
  const output = stderr.slice(0, stderr.lastIndexOf('\n', stderr.search(PLUGIN_FAILURE)) + 1).trimEnd();
  return output === '' ? '' : `:\n${stripVTControlCharacters(output)}`;
}

function findLoginFailure({ stderr }: ProcessError): string | null {
  const [, why] = [...stderr.matchAll(PLUGIN_FAILURE)].at(-1) ?? [];
  return why === undefined ? null : `kubectl can't log in to the cluster: ${why}`;
}
