import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import type { KubeConfig } from '@kubernetes/client-node';
import { onAbort, raceWithSignal } from '../../concurrency/abort.ts';
import { getErrorCode } from '../../text/error.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { redactSecrets } from '../../text/secrets.ts';
import { ApiError } from './api.ts';
import { endProcess } from './end-process.ts';
import {
  formatExecInfo,
  isUnexpired,
  mayBeUnfinished,
  parseExecCredential,
  type ExecCredential,
} from './exec-credential.ts';
import type { ClusterAccess, LoginStreams, PluginConfig } from './kube-config.ts';
import { readUntilExit } from './process-output.ts';

type Authenticator = Parameters<KubeConfig['addAuthenticator']>[0];

/** How long a plugin may run without a terminal. */
const PLUGIN_TIMEOUT_MS = 30_000;
/** After a failed login, a command's other requests fail with the same error for this long, and don't prompt again. */
const FAILURE_CACHE_MS = 5_000;

/**
 * Runs credential plugins as client-go does. client-node's own runner hides a plugin's prompts, and has no time limit.
 * The caller must not start a login while another is running.
 */
export class PluginRunner {
  readonly #environment: ClusterAccess['environment'];
  readonly #streams: LoginStreams | undefined;
  #running: { readonly child: ChildProcess; readonly sinceMs: number } | null = null;
  #finishedMs = 0;
  #failure: { readonly error: unknown; readonly untilMs: number } | null = null;

  constructor({ environment, loginStreams }: ClusterAccess) {
    this.#environment = environment;
    this.#streams = loginStreams;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  /** The total time for which plugins have run so far. */
  get elapsedMs(): number {
    return this.#finishedMs + (this.#running === null ? 0 : performance.now() - this.#running.sinceMs);
  }

  /** Returns an authenticator for client-node, which keeps the plugin's credentials until they expire. */
  createAuthenticator(plugin: PluginConfig): Authenticator {
    let credential: ExecCredential | null = null;
    return {
      isAuthProvider: () => true,
      applyAuthentication: async (_user, options) => {
        if (credential === null || !isUnexpired(credential)) {
          credential = await this.#logIn(plugin, Buffer.isBuffer(options.ca) ? options.ca : undefined);
        }
        const { token, clientCertificateData, clientKeyData } = credential;
        if (token) Object.assign((options.headers ??= {}), { Authorization: `Bearer ${token}` });
        if (clientCertificateData) options.cert = clientCertificateData;
        if (clientKeyData) options.key = clientKeyData;
      },
    };
  }

  /** Ends the plugin, if one is running. */
  close(): void {
    if (this.#running !== null) void endProcess(this.#running.child);
  }

  async #logIn(plugin: PluginConfig, ca: Buffer | undefined): Promise<ExecCredential> {
    if (this.#failure !== null && performance.now() < this.#failure.untilMs) throw this.#failure.error;
    try {
      const credential = parseExecCredential(await this.#readOutput(plugin, this.#spawn(plugin, ca)));
      if (credential !== null) return credential;
      // The output is not quoted, because it may hold a token.
      throw buildLoginError(plugin, 'printed no ExecCredential in JSON with a valid token, or a certificate and key');
    } catch (error) {
      if (this.#streams !== undefined) this.#failure = { error, untilMs: performance.now() + FAILURE_CACHE_MS };
      throw error;
    }
  }

  #spawn(plugin: PluginConfig, ca: Buffer | undefined): ChildProcess {
    const { args, env } = plugin.exec;
    const isInteractive = this.#isInteractive(plugin);
    const program = findProgram(plugin, this.#environment);
    try {
      return spawn(program, args ?? [], {
        env: {
          ...this.#environment,
          ...Object.fromEntries((env ?? []).map(({ name, value }) => [name, value])),
          KUBERNETES_EXEC_INFO: formatExecInfo(plugin, isInteractive, ca),
        },
        stdio: [isInteractive ? 'inherit' : 'ignore', 'pipe', this.#streams?.isTerminal.stderr ? 'inherit' : 'pipe'],
      });
    } catch (error) {
      // Node emits only the common errors as events.
      throw buildLoginError(plugin, describeSpawnError(plugin, error));
    }
  }

  #isInteractive(plugin: PluginConfig): boolean {
    const { interactiveMode } = plugin.exec;
    if (this.#streams?.isTerminal.stdin) return interactiveMode !== 'Never';
    if (interactiveMode !== 'Always') return false;
    throw buildLoginError(plugin, 'needs a terminal on stdin, because its interactiveMode is Always');
  }

  /** Waits for the plugin, and returns its stdout. */
  async #readOutput(plugin: PluginConfig, child: ChildProcess): Promise<string> {
    let hiddenStderr = '';
    const { err = (chunk: string) => (hiddenStderr += chunk), stop } = this.#streams ?? {};
    const stderrEnded = forwardStderr(child, err);
    const timeout = new AbortController();
    const timer = hasTerminal(this.#streams) ? undefined : setTimeout(() => timeout.abort(), PLUGIN_TIMEOUT_MS);
    this.#running = { child, sinceMs: performance.now() };
    // Most commands exit as soon as the listeners of `stop` have run.
    const unsubscribe = onAbort([stop ?? []].flat(), () => this.close());
    let problem: string;
    try {
      const stdout = await raceWithSignal(waitForExit(child), timeout.signal);
      if (child.exitCode === 0) return stdout;
      await stderrEnded;
      problem = describeExit(child, stop);
    } catch (error) {
      problem = timeout.signal.aborted
        ? `did not finish within ${PLUGIN_TIMEOUT_MS / 1_000} s, the limit without a terminal`
        : describeSpawnError(plugin, error);
      await endProcess(child);
    } finally {
      unsubscribe();
      clearTimeout(timer);
      this.#finishedMs = this.elapsedMs;
      this.#running = null;
    }
    throw buildLoginError(plugin, problem, hiddenStderr);
  }
}

/** Returns the program to start. If the plugin sets a PATH, Node would search that one, but client-go searches its own. */
function findProgram(plugin: PluginConfig, environment: ClusterAccess['environment']): string {
  const { command, env } = plugin.exec;
  if (command.includes('/') || !env?.some(({ name }) => name === 'PATH')) return command;
  const directories = environment?.['PATH']?.split(delimiter) ?? [];
  const program = directories.map((directory) => resolve(directory, command)).find(isExecutableFile);
  if (program === undefined) throw buildLoginError(plugin, describeMissing(plugin));
  return program;
}

function isExecutableFile(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}

function hasTerminal(streams: LoginStreams | undefined): boolean {
  return streams !== undefined && (streams.isTerminal.stdin || streams.isTerminal.stderr);
}

/** Resolves when the plugin's stderr has ended, or at once if that is the terminal. */
async function forwardStderr(child: ChildProcess, write: (chunk: string) => void): Promise<void> {
  if (child.stderr === null) return;
  await finished(readUntilExit(child, child.stderr).setEncoding('utf8').on('data', write)).catch(() => undefined);
}

/** Returns the stdout of a process once it has exited. Rejects if it can't be started. */
async function waitForExit(child: ChildProcess): Promise<string> {
  const [stdout] = await Promise.all([readStdout(child), once(child, 'exit')]);
  return stdout;
}

async function readStdout(child: ChildProcess): Promise<string> {
  if (!child.stdout) return '';
  const decoder = new TextDecoder();
  let stdout = '';
  const expectsMore = (): boolean => child.exitCode === 0 && mayBeUnfinished(stdout);
  for await (const chunk of readUntilExit(child, child.stdout, expectsMore))
    stdout += decoder.decode(chunk, { stream: true });
  return stdout;
}

function describeExit({ exitCode, signalCode }: ChildProcess, stop: AbortSignal | undefined): string {
  if (stop?.aborted) return 'was interrupted';
  return exitCode === null ? `was ended by ${signalCode}` : `exited with code ${exitCode}`;
}

function describeSpawnError(plugin: PluginConfig, error: unknown): string {
  const code = getErrorCode(error);
  return code === 'ENOENT' ? describeMissing(plugin) : `can't be run (${code})`;
}

function describeMissing({ exec: { installHint } }: PluginConfig): string {
  return installHint ? `was not found. ${installHint}` : 'was not found';
}

function buildLoginError({ exec }: PluginConfig, problem: string, stderr = ''): ApiError {
  const message = toSingleLine(`can't log in to the cluster: the credential plugin ${exec.command} ${problem}`);
  return new ApiError('login', stderr.trim() === '' ? message : `${message}: ${redactSecrets(stderr)}`);
}
