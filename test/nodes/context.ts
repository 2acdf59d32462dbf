import { execa } from 'execa';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { findProgram } from './programs.ts';

/**
 * Gives every program that is started from now on a kubeconfig with only this context, and kubectl and Helm in its PATH.
 * Commands from the docs then run as they are written, and can't reach another cluster.
 */
export async function pinContext(context: string): Promise<void> {
  const [kubectl, helm] = await Promise.all([findProgram('kubectl'), findProgram('helm')]);
  const { stdout } = await execa(kubectl, ['config', 'view', '--minify', '--flatten', '--context', context]);
  // Not beside the log, which is kept after a failure: the kubeconfig has credentials.
  const folder = mkdtempSync(join(tmpdir(), 'etcd-guard-kubeconfig-'));
  process.once('exit', () => rmSync(folder, { recursive: true }));
  process.env['KUBECONFIG'] = join(folder, 'config');
  process.env['PATH'] = [dirname(kubectl), dirname(helm), process.env['PATH']].join(delimiter);
  writeFileSync(process.env['KUBECONFIG'], stdout);
}
