import { execa } from 'execa';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { ROOT } from '../../deploy/manifests.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { findHelmBinary } from '../programs/helm.ts';
import { requireBinary } from '../programs/require-binary.ts';

/**
 * The shell of a cluster administrator who reads the manual. It has kubectl, Helm and etcd-guard, also as a plugin, and
 * is in a temporary HOME with a link to `deploy`.
 */
export class ReaderShell {
  readonly #home: TemporaryDirectory;
  readonly #kubeconfig: string;

  private constructor(home: TemporaryDirectory, kubeconfig: string) {
    this.#home = home;
    this.#kubeconfig = kubeconfig;
  }

  static async open(api: KubeApiserver, program: string): Promise<ReaderShell> {
    const home = await createTemporaryDirectory('reader');
    const bin = join(home.path, 'bin');
    await mkdir(bin);
    await symlink(join(ROOT, 'deploy'), join(home.path, 'deploy'));
    await symlink(requireBinary('kubectl', api.binaries), join(bin, 'kubectl'));
    await symlink(await findHelmBinary(), join(bin, 'helm'));
    for (const name of ['etcd-guard', 'kubectl-etcd_guard']) {
      await writeFile(join(bin, name), `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`, { mode: 0o755 });
    }
    return new ReaderShell(home, api.kubeconfig);
  }

  /** Runs the commands until one fails. Returns standard output and standard error, and does not throw. */
  async attempt(commands: string): Promise<string> {
    return (await this.#run(commands, false)).all;
  }

  /** Like `attempt`, but rejects if a command fails. */
  async paste(commands: string): Promise<string> {
    return (await this.#run(commands, true)).all;
  }

  async save(file: string, content: string): Promise<void> {
    await writeFile(join(this.#home.path, file), content);
  }

  close(): Promise<void> {
    return this.#home.remove();
  }

  #run(commands: string, reject: boolean) {
    const { path } = this.#home;
    const PATH = [join(path, 'bin'), process.env['PATH']].join(delimiter);
    const env = { KUBECONFIG: this.#kubeconfig, HOME: path, PATH };
    return execa('bash', ['-eo', 'pipefail', '-c', commands], { cwd: path, env, all: true, input: '', reject });
  }
}
