import { runProvider } from './provided.ts';

/** Returns the path of a kubectl whose kustomize supports components. Throws if there is none. */
export async function findCurrentKubectl(): Promise<string> {
  const { exitCode, stdout, stderr } = await runProvider('kubectl.sh');
  if (exitCode === 0) return stdout;
  throw new Error(`no kubectl of 1.21 or newer; to get it: scripts/kubectl.sh (${stderr})`);
}
