import { runProvider } from './provided.ts';

const SCRIPT = 'kubernetes.sh';
/** The script's exit code if there are no binaries. */
const NONE = 3;

/**
 * The directory with kube-apiserver, kubectl and kube-controller-manager; undefined if there is none, and
 * then the script has said why.
 */
export async function findKubernetesBinaries(
  ...flags: readonly ('--quick' | '--oldest')[]
): Promise<string | undefined> {
  const { exitCode, stdout, stderr } = await runProvider(SCRIPT, flags, true);
  if (exitCode === NONE) return undefined;
  if (exitCode !== 0) throw new Error(`${SCRIPT}: ${stderr}`);
  return stdout;
}
