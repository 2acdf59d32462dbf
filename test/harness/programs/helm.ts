import { runProvider } from './provided.ts';

/** The major versions of Helm that the README promises. */
export const HELM_MAJORS = [3, 4] as const;
export type HelmMajor = (typeof HELM_MAJORS)[number];

/** Returns the path of a Helm of that major version, or of any supported one. Throws if there is none. */
export async function findHelmBinary(major?: HelmMajor): Promise<string> {
  const args = major === undefined ? [] : ['--major', String(major)];
  const { exitCode, stdout, stderr } = await runProvider('helm.sh', args);
  if (exitCode === 0) return stdout;
  throw new Error(`no Helm; to get it: ${['scripts/helm.sh', ...args].join(' ')} (${stderr})`);
}
