import { execa } from 'execa';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const SCRIPT = fileURLToPath(new URL('../../../scripts/other-node.sh', import.meta.url));

/** Returns the path of `node` in this major version. Throws if there is none. */
export async function findOtherNode(line: 20 | 22 | 26): Promise<string> {
  const { exitCode, stdout, stderr } = await execa(SCRIPT, [String(line)], { reject: false });
  if (exitCode === 0) return join(stdout, 'node');
  throw new Error(`no Node ${line}; to get it: scripts/other-node.sh ${line} (${stderr})`);
}
