import { runProvider } from './provided.ts';

/** Returns the path of the Node that the image ships. npm may have it only for Linux, so other systems use their own. */
export async function findImageNode(): Promise<string> {
  if (process.platform !== 'linux') return process.execPath;
  const { exitCode, stdout, stderr } = await runProvider('image-node.sh');
  if (exitCode === 0) return stdout;
  throw new Error(`the image's Node is missing; to get it: scripts/image-node.sh (${stderr})`);
}
