import { runProvider } from './provided.ts';

const SCRIPT = 'kubernetes.sh';
/** The script's exit code if there are no binaries. */
const NONE = 3;

/**
 * Returns the directory with kube-apiserver, kubectl and kube-controller-manager. If there is none, the script prints
 * the reason and the result is undefined.
 */
export async function findKubernetesBinaries(
  ...flags: readonly ('--quick' | '--oldest')[]
): Promise<string | undefined> {
  const { exitCode, stdout, stderr } = await runProvider(SCRIPT, flags, true);
  if (exitCode === NONE) return undefined;
  if (exitCode !== 0) throw new Error(`${SCRIPT}: ${stderr}`);
  return stdout;
}
