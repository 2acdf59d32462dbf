import { execa } from 'execa';
import { fileURLToPath } from 'node:url';

const SCRIPTS = new URL('../../scripts/', import.meta.url);
/** What these scripts exit with when a variable names what can't be used. */
const WRONG_SETTING = 2;

export interface Provided {
  readonly exitCode: number | undefined;
  /** What the script prints: where something is. */
  readonly stdout: string;
  readonly stderr: string;
}

/** A variable of the environment names what can't be used: no reason to go on with something else. */
export class InvalidSetting extends Error {
  override readonly name = 'InvalidSetting';
}

/** Runs one of the scripts that find or fetch a part. Throws a InvalidSetting, and nothing else. */
export async function runProvider(
  script: string,
  args: readonly string[] = [],
  showProgress = false,
): Promise<Provided> {
  const { exitCode, stdout, stderr } = await execa(fileURLToPath(new URL(script, SCRIPTS)), args, {
    reject: false,
    stderr: showProgress ? ['inherit', 'pipe'] : 'pipe',
  });
  if (exitCode === WRONG_SETTING) throw new InvalidSetting(stderr);
  return { exitCode, stdout, stderr };
}
