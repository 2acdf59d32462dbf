import { execa } from 'execa';
import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { ROOT } from '../../deploy/manifests.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { findCurrentKubectl } from '../programs/current-kubectl.ts';
import { findHelmBinary, type HelmMajor } from '../programs/helm.ts';

/** A reader's shell in a copy of the checkout, with the real kubectl, Helm and the kubectl plugin. */
export class CheckoutShell {
  readonly path: string;
  readonly #directory: TemporaryDirectory;
  readonly #api: KubeApiserver;

  private constructor(directory: TemporaryDirectory, api: KubeApiserver) {
    this.path = directory.path;
    this.#directory = directory;
    this.#api = api;
  }

  static async open(api: KubeApiserver, program: string): Promise<CheckoutShell> {
    const directory = await createTemporaryDirectory('checkout');
    for (const name of ['deploy', 'scripts']) {
      await cp(join(ROOT, name), join(directory.path, name), { recursive: true });
    }
    const bin = join(directory.path, 'bin');
    await mkdir(bin);
    await symlink(await findCurrentKubectl(), join(bin, 'kubectl'));
    const plugin = `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`;
    await writeFile(join(bin, 'kubectl-etcd_guard'), plugin, { mode: 0o755 });
    return new CheckoutShell(directory, api);
  }

  /** Runs the commands and returns their stdout. Rejects if one of them fails. */
  async paste(commands: string, helm: HelmMajor = 4): Promise<string> {
    const env = {
      KUBECONFIG: this.#api.kubeconfig,
      HOME: this.path,
      PATH: [join(this.path, 'bin'), dirname(await findHelmBinary(helm)), process.env['PATH']].join(delimiter),
    };
    return (await execa('bash', ['-eo', 'pipefail', '-c', commands], { cwd: this.path, env, input: '' })).stdout;
  }

  read(file: string): Promise<string> {
    return readFile(join(this.path, file), 'utf8');
  }

  async write(file: string, text: string): Promise<void> {
    await mkdir(dirname(join(this.path, file)), { recursive: true });
    await writeFile(join(this.path, file), text);
  }

  close(): Promise<void> {
    return this.#directory.remove();
  }
}
