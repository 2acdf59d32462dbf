import { chmod, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import type { CommandResult, EtcdCluster } from '../etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { requireBinary } from '../programs/require-binary.ts';
import { runInShell } from './shell.ts';

/**
 * Wraps the real kubectl, and imitates the commands that need a kubelet. `exec` runs on this machine, also for
 * etcd-guard's own pod. `logs` prints the local etcd-guard's log, and `top` reports nothing. The plugin is installed.
 */
const KUBECTL = `#!/usr/bin/env bash
case " $* " in
  ' exec -n etcd-guard deploy/etcd-guard -- etcd-guard '*) shift 6; exec "$NODE" "$PROGRAM" "$@" ;;
  ' etcd-guard '*) shift; exec "$NODE" "$PROGRAM" "$@" ;;
  *' exec '*)
    address=MEMBER_$(grep -oE '[a-z]+-[0-9]+ (-c [a-z]+ )?-- ' <<<"$*" | tr -cd 0-9)
    while [ "$1" != -- ]; do shift; done
    shift
    ETCDCTL_API=3 ETCDCTL_ENDPOINTS=\${!address} exec "$@"
    ;;
  *' logs '*) exec cat "$GUARD_LOG" ;;
  *' top '*) exit ;;
esac
exec "$KUBECTL" "$@"
`;

/** Runs commands from the docs in a shell, as a reader would. */
export class RunbookShell {
  readonly #directory: TemporaryDirectory;
  readonly #log: string;
  readonly #environment: NodeJS.ProcessEnv;

  private constructor(directory: TemporaryDirectory, environment: NodeJS.ProcessEnv) {
    this.#directory = directory;
    this.#log = join(directory.path, 'log');
    this.#environment = { ...environment, GUARD_LOG: this.#log };
  }

  static async open(api: KubeApiserver, etcd: Pick<EtcdCluster, 'members'>, program: string): Promise<RunbookShell> {
    const directory = await createTemporaryDirectory('runbook');
    const file = join(directory.path, 'kubectl');
    await writeFile(file, KUBECTL);
    await chmod(file, 0o755);
    const members = etcd.members.map(({ address }, at) => [`MEMBER_${at}`, address] as const);
    return new RunbookShell(directory, {
      ...Object.fromEntries(members),
      HOME: directory.path,
      KUBECONFIG: api.kubeconfig,
      KUBECTL: requireBinary('kubectl', api.binaries),
      NODE: process.execPath,
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
      PROGRAM: program,
      PATH: [directory.path, dirname(requireBinary('etcdctl')), process.env['PATH']].join(delimiter),
    });
  }

  /** Runs commands up to the first that fails. `log` is what `kubectl logs` prints. Does not throw. */
  async run(command: string, log: string): Promise<CommandResult> {
    await writeFile(this.#log, log);
    const result = await runInShell(command, {
      reject: false,
      extendEnv: false,
      env: this.#environment,
      timeout: 60_000,
    });
    return { exitCode: result.exitCode ?? -1, stdout: result.stdout, stderr: result.stderr };
  }

  close(): Promise<void> {
    return this.#directory.remove();
  }
}
