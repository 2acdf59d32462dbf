/*
 * `etcd-guard restore`. `plan` makes the decisions, without any I/O. `run` executes the steps in order, through the
 * interfaces in run/ports.ts. `io` implements those interfaces with kubectl and a shell in the pods.
 * docs/dev/adr/0021-restore.md explains the design.
 */
import { randomInt } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { CommandContext } from '../cli/context.ts';
import type { ConfigOf } from '../cli/options.ts';
import type { Streams } from '../cli/streams.ts';
import { onAbort, raceWithSignal } from '../concurrency/abort.ts';
import { ExpectedError, formatError } from '../text/error.ts';
import { quoteForShell } from '../text/shell.ts';
import { describeContext, pinContext, readContext } from './io/context.ts';
import { checkCanKeep, findFile, keepFile, openSnapshot, readPassword } from './io/files.ts';
import { Kubectl } from './io/kubectl.ts';
import { KubectlLogin } from './io/login.ts';
import { Pods, type PodsOptions } from './io/pods.ts';
import type { Task } from './plan/next-step.ts';
import type { LocalFile, Ports } from './run/ports.ts';
import { run, UNCHANGED, type Outcome } from './run/run.ts';

type Config = ConfigOf<'restore'>;

const CLEAN_UP_MS = 30_000;

export async function restore(config: Config, context: CommandContext): Promise<number> {
  const { streams } = context;
  const { exitCode, failure } = await start(config, context).catch((error: unknown): Outcome => ({
    exitCode: 1,
    failure: { cause: formatError(error), state: UNCHANGED },
  }));
  if (failure !== undefined)
    streams.err(`etcd-guard: ${streams.stop.aborted ? 'interrupted' : failure.cause}\n${failure.state}\n`);
  return exitCode;
}

async function start(config: Config, { streams, environment }: CommandContext): Promise<Outcome> {
  const id = `${new Date()
    .toISOString()
    .replaceAll(/[-:]|\..*/g, '')
    .replace('T', '-')}-${randomInt(32_768)}`;
  const login = await readEtcdLogin(config);
  if (config.from !== null) await checkCanKeep(config.save ?? id);
  const snapshot = config.snapshot === null ? null : await openSnapshot(config.snapshot);
  const task = getTask(config, snapshot);

  const program = environment['KUBECTL']?.match(/\S+/g) ?? ['kubectl'];
  const current = await readContext([...program, ...config.kubectlFlags], environment, streams.stop);
  const command = pinContext([...program, ...config.kubectlFlags], current);
  const namespace = config.namespace ?? (current.namespace || 'default');
  const say = (text: string): void => streams.out(`${text}\n`);
  say(`StatefulSet ${namespace}/${config.name}, ${describeContext(current)}`);

  const kubectl = new Kubectl(command, { ...current, namespace }, config.name, streams.stop);
  if (config.logsRequests) kubectl.log = streams.err;
  if (current.mayRunPlugin) kubectl.login = await KubectlLogin.start(command, streams);
  const temporaryFolder = await mkdtemp(join(tmpdir(), 'etcd-guard-restore-'));
  const ports = createPorts(kubectl, { ...config, run: id, task, login, temporaryFolder, say }, streams);
  const flags = [...command.slice(program.length), '-n', namespace];
  const printed = {
    kubectl: formatWords([...program, ...flags]),
    formatCommand: (...options: readonly string[]) => formatOwnCommand(config, program, [...flags, ...options]),
  };
  return run({ ...config, ...printed, run: id, namespace, task, snapshot }, ports);
}

/** Returns USER:PASSWORD, or an empty string if there is no password. */
async function readEtcdLogin({ user, passwordFile }: Config): Promise<string> {
  return passwordFile === null ? '' : `${user}:${await readPassword(passwordFile)}`;
}

function formatWords(words: readonly string[]): string {
  return words.map(quoteForShell).join(' ');
}

function formatOwnCommand(config: Config, kubectl: readonly string[], options: readonly string[]): string {
  const variable = kubectl.join(' ') === 'kubectl' ? '' : `KUBECTL=${quoteForShell(kubectl.join(' '))} `;
  const etcdFlags = config.etcdFlags.length === 0 ? [] : ['--', ...config.etcdFlags];
  return variable + formatWords(['etcd-guard', 'restore', config.name, ...options, ...config.setupFlags, ...etcdFlags]);
}

function getTask({ from, save, undo }: Config, snapshot: LocalFile | null): Task {
  if (snapshot !== null) return { kind: 'restore', source: `sha256:${snapshot.sha256}` };
  if (from === null) return { kind: undo ? 'undo' : 'list' };
  return save === null ? { kind: 'restore', source: from } : { kind: 'save', pod: from, file: save };
}

function createPorts(kubectl: Kubectl, options: PodsOptions & Pick<Config, 'yes'>, streams: Streams): Ports {
  const pods = new Pods(kubectl, options);
  const ended = new AbortController();
  const end = (): void => ended.abort(new ExpectedError('interrupted'));
  onAbort([streams.stop], end);
  kubectl.signal = ended.signal;
  return {
    kubernetes: kubectl,
    openVolume: (etcd, member) => pods.openVolume(etcd, member),
    openScratchPod: (member, bytes) => pods.openScratchPod(member, bytes),
    checkCanKeep,
    keep: keepFile,
    discard: ({ path }) => rm(path, { force: true }),
    findKept: findFile,
    say: options.say,
    confirm: async () =>
      options.yes || /^y(es)?$/i.test(((await streams.ask?.('Type yes to continue: ')) ?? '').trim()),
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
    async close() {
      await Promise.allSettled([pods.close(), rm(options.temporaryFolder, { recursive: true, force: true })]);
    },
  };
}
