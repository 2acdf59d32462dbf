/*
 * `etcd-guard restore`. `plan` makes the decisions, without any I/O. `run` executes the steps in order, through the
 * interfaces in run/ports.ts. `io` implements those interfaces with kubectl and a shell in the pods.
 * docs/dev/adr/0021-restore.md explains the design.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CommandContext } from '../cli/context.ts';
import type { ConfigOf } from '../cli/options.ts';
import { connect, createRunId, createRuntime, report } from '../repair/io/command.ts';
import { readPassword } from '../repair/io/password.ts';
import type { Outcome, Runtime } from '../repair/ports.ts';
import { checkCanKeep, findFile, keepFile, openSnapshot } from './io/files.ts';
import { RestoreKubectl } from './io/kubectl.ts';
import { Pods, type PodsOptions } from './io/pods.ts';
import type { Task } from './plan/next-step.ts';
import type { LocalFile, Ports } from './run/ports.ts';
import { run } from './run/run.ts';

type Config = ConfigOf<'restore'>;

export function restore(config: Config, context: CommandContext): Promise<number> {
  return report(start(config, context), context.streams);
}

async function start(config: Config, context: CommandContext): Promise<Outcome> {
  const id = createRunId();
  const login = await readEtcdLogin(config);
  if (config.from !== null) await checkCanKeep(config.save ?? id);
  const snapshot = config.snapshot === null ? null : await openSnapshot(config.snapshot);
  const task = getTask(config, snapshot);

  const connection = await connect({ ...config, statefulSet: config.name }, context);
  const kubectl = new RestoreKubectl(connection.kubectlOptions);
  const runtime = createRuntime(kubectl, context.streams, config);
  const temporaryFolder = await mkdtemp(join(tmpdir(), 'etcd-guard-restore-'));
  const ports = createPorts(kubectl, runtime, { ...config, run: id, task, login, temporaryFolder });
  const etcdFlags = config.etcdFlags.length === 0 ? [] : ['--', ...config.etcdFlags];
  const printed = {
    kubectl: connection.kubectl,
    formatCommand: (...options: readonly string[]) =>
      connection.formatOwnCommand(['restore', config.name], [...options, ...config.setupFlags, ...etcdFlags]),
  };
  return run({ ...config, ...printed, run: id, namespace: connection.namespace, task, snapshot }, ports);
}

/** Returns USER:PASSWORD, or an empty string if there is no password. */
async function readEtcdLogin({ user, passwordFile }: Config): Promise<string> {
  return passwordFile === null ? '' : `${user}:${await readPassword(passwordFile)}`;
}

function getTask({ from, save, undo }: Config, snapshot: LocalFile | null): Task {
  if (snapshot !== null) return { kind: 'restore', source: `sha256:${snapshot.sha256}` };
  if (from === null) return { kind: undo ? 'undo' : 'list' };
  return save === null ? { kind: 'restore', source: from } : { kind: 'save', pod: from, file: save };
}

function createPorts(kubectl: RestoreKubectl, runtime: Runtime, options: Omit<PodsOptions, 'say'>): Ports {
  const pods = new Pods(kubectl, { ...options, say: (text) => runtime.say(text) });
  return {
    ...runtime,
    kubernetes: kubectl,
    openVolume: (etcd, member) => pods.openVolume(etcd, member),
    openScratchPod: (member, bytes) => pods.openScratchPod(member, bytes),
    checkCanKeep,
    keep: keepFile,
    discard: ({ path }) => rm(path, { force: true }),
    findKept: findFile,
    async close() {
      await Promise.allSettled([pods.close(), rm(options.temporaryFolder, { recursive: true, force: true })]);
    },
  };
}
