#!/usr/bin/env node
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { createInterface } from 'node:readline';
import { isatty } from 'node:tty';
import packageJson from '../package.json' with { type: 'json' };
import type { Streams, Terminal } from './cli/streams.ts';
import { parseConfig, type Config, type ConfigOf } from './cli/options.ts';
import { checkNodejsVersion } from './cli/nodejs-version.ts';
import { stripControlCharacters } from './text/sanitize.ts';
import { ADD_ONS } from './registry.ts';
import { formatError } from './text/error.ts';

const EXIT_USAGE = 2;
/**
 * Exit codes for an unexpected error. Commands other than `serve` and `restore` use 3 ("can't be evaluated", or
 * "unfinished"), because `check` uses 1 for "denied".
 */
const EXIT_INTERNAL = { serveOrRestore: 1, other: 3 };
/** V8's default of 10 frames can end inside a library, before the first function of ours. */
const STACK_FRAMES = 30;
/**
 * How long a connection may take before Node gives it up and tries the host's next address. Node's default is shorter
 * than the round trip of a slow link, and the next address may be an IPv6 address without a route.
 */
const CONNECTION_ATTEMPT_MS = 1_000;
/** The exit codes that shells report for a process killed by a signal. */
const EXIT_BY_SIGNAL = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;

/**
 * Runs a command and returns its exit code. Commands are imported lazily so that `serve` starts
 * quickly.
 */
// oxlint-disable-next-line complexity -- one case for each command
async function run(config: Config, streams: Streams): Promise<number> {
  const commandContext = { streams, environment: process.env, addOns: ADD_ONS };
  switch (config.command) {
    case 'serve':
      return (await import('./serve/serve.ts')).serve(config, {
        ...commandContext,
        version: packageJson.version,
        stdout: process.stdout,
      });
    case 'status':
      return (await import('./cli/status/status.ts')).status(config, commandContext);
    case 'check':
      return (await import('./cli/check/check.ts')).check(config, commandContext);
    case 'check-nodes':
      return (await import('./cli/check/check-nodes.ts')).checkNodes(config, commandContext);
    case 'wait':
      return (await import('./cli/wait/wait.ts')).wait(config, commandContext);
    case 'init': {
      const { requireAddOnHook } = await import('./cli/hooks.ts');
      return (await requireAddOnHook(ADD_ONS, 'init', 'init'))(config, commandContext);
    }
    case 'handoff':
      return (await import('./cli/handoff/handoff.ts')).handOff(config, commandContext);
    case 'replace':
      return (await import('./replace/command.ts')).replace(config, commandContext);
    case 'restore':
      return (await import('./restore/command.ts')).restore(config, commandContext);
    case '__complete':
      return (await import('./cli/completion/complete.ts')).complete(config, commandContext);
    default:
      return runOfflineCommand(config, streams);
  }
}

/** Runs a command that contacts neither etcd nor Kubernetes. */
async function runOfflineCommand(
  config: ConfigOf<'explain' | 'completion' | 'version' | 'help' | 'invalid'>,
  streams: Streams,
): Promise<number> {
  switch (config.command) {
    case 'explain':
      return (await import('./cli/explain/explain.ts')).explain(config, streams);
    case 'completion':
      streams.out((await import('./cli/completion/scripts.ts')).COMPLETION_SCRIPTS[config.shell]);
      return 0;
    case 'version':
      streams.out(`etcd-guard ${packageJson.version}\n`);
      return 0;
    case 'help':
      streams.out((await import('./cli/help.ts')).formatHelp(config.topic));
      return 0;
    case 'invalid': {
      for (const problem of config.problems) streams.err(`etcd-guard: ${problem}\n`);
      const help = config.topic === null ? '--help' : `${config.topic} --help`;
      streams.err(`Try: etcd-guard ${help}\n`);
      return EXIT_USAGE;
    }
  }
}

/**
 * Prints an error and returns an exit code if this Node version is unsupported; otherwise returns null. Without this
 * check an older Node fails with a missing export. A newer one only gets a warning.
 */
function reportUnsupportedNodeVersion({ command }: Config): number | null {
  const problem = checkNodejsVersion(process.versions.node, packageJson.engines.node);
  if (problem === null) return null;
  if (problem.kind === 'unsupported') {
    writeStderr(`etcd-guard: ${problem.message}\n`);
    return EXIT_USAGE;
  }
  // A shell runs these two by itself, at each start and at each Tab.
  if (command !== 'completion' && command !== '__complete') writeStderr(`etcd-guard: warning: ${problem.message}\n`);
  return null;
}

function writeStderr(text: string): void {
  process.stderr.write(stripControlCharacters(text));
}

function createProcessStreams({ command }: Config): Streams {
  const stop = new AbortController();
  // A repair takes long enough for its terminal to be lost, and takes its answer from a pipe, too.
  const isRepair = command === 'restore' || command === 'replace';
  for (const signal of ['SIGTERM', 'SIGINT', ...(isRepair ? (['SIGHUP'] as const) : [])] as const) {
    // A second signal finds no listener and ends the process at once.
    process.once(signal, () => {
      const code = EXIT_BY_SIGNAL[signal];
      stop.abort(code);
      // These commands shut down gracefully. The others can exit now: any cleanup they need is in their
      // abort listeners, which `stop.abort` has just run.
      if (command !== 'serve' && command !== 'handoff' && !isRepair) process.exit(code);
    });
  }
  return {
    out: (text) => void process.stdout.write(stripControlCharacters(text)),
    err: writeStderr,
    hasBackpressure: () => process.stdout.writableNeedDrain,
    isTerminal: { stdin: isatty(0), stderr: isatty(2) },
    terminal: process.stdout.isTTY && process.env['TERM'] !== 'dumb' ? createTerminal() : null,
    ask: isRepair || (process.stdin.isTTY && process.stderr.isTTY) ? (question) => ask(question, stop) : null,
    stop: stop.signal,
  };
}

function createTerminal(): Terminal {
  const { stdout } = process;
  return {
    color: (process.env['NO_COLOR'] ?? '') === '',
    draw: (text) => void stdout.write(text),
    size: () => ({ columns: stdout.columns || 80, rows: stdout.rows || 24 }),
    onResized(redraw) {
      stdout.on('resize', redraw);
      return () => stdout.off('resize', redraw);
    },
  };
}

/** Prompts on stderr, because stdout may be redirected. Returns null on end of input or abort. */
async function ask(question: string, stop: AbortController): Promise<string | null> {
  const { stdin: input, stderr: output } = process;
  const lines = createInterface({ input, output, prompt: question, signal: stop.signal });
  // In raw mode the terminal does not turn Ctrl-C into a signal.
  lines.once('SIGINT', () => stop.abort(EXIT_BY_SIGNAL.SIGINT));
  lines.prompt();
  const answer = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return answer.done === true ? null : answer.value;
}

/** Handles a reader that closes the pipe early, as `head` does. */
function handleBrokenPipe(config: Config): void {
  process.stdout.on('error', () => {
    // Only `status --watch` has to be stopped here. The other commands must keep their own exit code.
    if (config.command === 'status' && config.watch) process.exit(0);
  });
  process.stderr.on('error', () => undefined);
}

/** Prints an error that no command has handled, and returns the exit code. */
function reportFailure(error: unknown, { command }: Config): number {
  writeStderr(`etcd-guard: ${formatError(error)}\n`);
  return command === 'serve' || command === 'restore' ? EXIT_INTERNAL.serveOrRestore : EXIT_INTERNAL.other;
}

Error.stackTraceLimit = STACK_FRAMES;
setDefaultAutoSelectFamilyAttemptTimeout(CONNECTION_ATTEMPT_MS);
const config = parseConfig(process.argv.slice(2));
handleBrokenPipe(config);
// Node's own report would print the error's properties, which may hold credentials.
process.on('uncaughtException', (error) => process.exit(reportFailure(error, config)));
try {
  process.exitCode = reportUnsupportedNodeVersion(config) ?? (await run(config, createProcessStreams(config)));
} catch (error) {
  process.exitCode = reportFailure(error, config);
}
// Exit explicitly: a hung connection to etcd, or a log pipe that nobody reads, must not keep the
// process alive.
if (config.command === 'serve') process.exit();
process.stdout.write('', () => process.exit());
