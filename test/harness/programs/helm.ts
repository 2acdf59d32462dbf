import { runProvider } from './provided.ts';

/** Returns the path of Helm. Throws if there is none. */
export async function findHelmBinary(): Promise<string> {
  const { exitCode, stdout, stderr } = await runProvider('helm.sh');
  if (exitCode === 0) return stdout;
  throw new Error(`no Helm; to get it: scripts/helm.sh (${stderr})`);
}
