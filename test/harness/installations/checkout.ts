import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { ROOT } from '../../deploy/manifests.ts';
import type { CommandResult } from '../etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { requireBinary } from '../programs/require-binary.ts';
import { GUARD_USER } from './guarded-cluster.ts';
import { runInShell } from '../docs/shell.ts';

/** No kubelet runs the pod, so `exec` starts the program here. As in the pod, it has only its service account, and no PATH. */
const KUBECTL = `#!/usr/bin/env bash
if [[ "$*" == 'exec -n etcd-guard deploy/etcd-guard -- etcd-guard '* ]]; then
  exec env -i PATH= KUBECONFIG="$POD_KUBECONFIG" POD_NAMESPACE=etcd-guard "$NODE" "$PROGRAM" "\${@:7}"
fi
exec "$REAL_KUBECTL" "$@"
`;
const ETCD_GUARD = '#!/usr/bin/env bash\nexec "$NODE" "$PROGRAM" "$@"\n';

export interface CheckoutOptions {
  /** The main.js that `etcd-guard` and the kubectl plugin run. */
  readonly program: string;
  /** The path of Helm, if the commands need it. */
  readonly helm?: string;
  /** The checkout to copy. By default, this one. */
  readonly source?: string;
}

/** A copy of a checkout's manifests and scripts, and a shell in its root with a temporary HOME. */
export class Checkout {
  readonly path: string;
  readonly environment: NodeJS.ProcessEnv;
  readonly #home: TemporaryDirectory;

  private constructor(home: TemporaryDirectory, environment: NodeJS.ProcessEnv) {
    this.#home = home;
    this.path = join(home.path, 'etcd-guard');
    this.environment = environment;
  }

  static async create(api: KubeApiserver, { program, helm, source = ROOT }: CheckoutOptions): Promise<Checkout> {
    const home = await createTemporaryDirectory('checkout');
    const programs = join(home.path, 'bin');
    await mkdir(programs);
    await writeFile(join(programs, 'kubectl'), KUBECTL, { mode: 0o755 });
    for (const name of ['etcd-guard', 'kubectl-etcd_guard']) {
      await writeFile(join(programs, name), ETCD_GUARD, { mode: 0o755 });
    }
    if (helm !== undefined) await symlink(helm, join(programs, 'helm'));
    const checkout = new Checkout(home, {
      HOME: home.path,
      KUBECONFIG: api.kubeconfig,
      NODE: process.execPath,
      PATH: [programs, process.env['PATH']].join(delimiter),
      POD_KUBECONFIG: await api.writeKubeconfig({ user: GUARD_USER }),
      PROGRAM: program,
      REAL_KUBECTL: requireBinary('kubectl', api.binaries),
    });
    for (const name of ['deploy', 'scripts']) {
      await cp(join(source, name), join(checkout.path, name), { recursive: true });
    }
    return checkout;
  }

  /** Runs the commands up to the first that fails. Does not throw. */
  async attempt(commands: string): Promise<CommandResult> {
    const { exitCode = -1, stdout, stderr } = await this.#run(commands);
    return { exitCode, stdout, stderr };
  }

  /** Like `attempt`, but returns what a terminal would show. */
  async show(commands: string): Promise<string> {
    return (await this.#run(`exec 2>&1\n${commands}`)).stdout;
  }

  /** Runs the commands, and returns their stdout. Rejects if one fails. */
  async paste(commands: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.attempt(commands);
    if (exitCode !== 0) throw new Error(`${commands}\nended with ${exitCode}:\n${stdout}\n${stderr}`);
    return stdout;
  }

  read(file: string): Promise<string> {
    return readFile(join(this.path, file), 'utf8');
  }

  async write(file: string, text: string): Promise<void> {
    const path = join(this.path, file);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text);
  }

  async edit(file: string, change: (text: string) => string): Promise<void> {
    await this.write(file, change(await this.read(file)));
  }

  remove(): Promise<void> {
    return this.#home.remove();
  }

  #run(commands: string) {
    const options = { cwd: this.path, env: this.environment, input: '', reject: false };
    return runInShell(commands, options);
  }
}

/** Makes the two changes that the manual asks of Helm 3's users. */
export function adaptToHelm3(commands: string): string {
  return commands.replaceAll(' --server-side=true --force-conflicts', '').replace('helm template', '$& --validate');
}
