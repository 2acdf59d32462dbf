import { execa } from 'execa';
import { fileURLToPath } from 'node:url';
import { memoize } from '../runner/memoize.ts';

const SCRIPTS = new URL('../../../scripts/', import.meta.url);
/** The scripts' exit code when an environment variable has an unusable value. */
const WRONG_SETTING = 2;

export interface Provided {
  readonly exitCode: number | undefined;
  /** The path that the script prints. */
  readonly stdout: string;
  readonly stderr: string;
}

/** An environment variable has an unusable value. That is an error, not a reason to fall back. */
export class InvalidSetting extends Error {
  override readonly name = 'InvalidSetting';
}

/**
 * Runs one of the scripts that find or fetch a part. Throws only an InvalidSetting. The result is cached, because a
 * script starts each program that it finds, and would retry a failed download.
 */
export const runProvider = memoize(runScript);

async function runScript(script: string, args: readonly string[] = [], showProgress = false): Promise<Provided> {
  const { exitCode, stdout, stderr } = await execa(fileURLToPath(new URL(script, SCRIPTS)), args, {
    reject: false,
    stderr: showProgress ? ['inherit', 'pipe'] : 'pipe',
  });
  if (exitCode === WRONG_SETTING) throw new InvalidSetting(stderr);
  return { exitCode, stdout, stderr };
}
