import type { Guards } from '../../cli/guards/access.ts';
import { connectForCommand } from '../../cli/connect.ts';
import { activeOfThisProcess } from '../../sharing/clock.ts';
import { namedPod } from '../../status/dry-run.ts';
import { CommandError } from '../../cli/command.ts';
import { FileSource } from './file-source.ts';
import { fileSnapshot } from './file-snapshot.ts';
import { type LoadedGuard, loadGuardFiles, type Fingerprints } from './file-guards.ts';
import { problemText } from './document.ts';

/**
 * Opens the guards in these files for a CLI command. Throws a CommandError that lists every
 * problem.
 */
export async function openFiles(
  files: readonly string[],
  namespace: string | null,
): Promise<Guards> {
  const source = new FileSource(await loadGuards(files), {
    connect: connectForCommand,
    activeMs: activeOfThisProcess,
    viewed: () => undefined,
  });
  const here = namespace ?? 'default';
  return {
    namespace: here,
    source,
    api: null,
    find: async (place, name = null) =>
      source.guards
        .filter(({ guard }) => place === null || guard.namespace === place)
        .filter(({ guard }) => name === null || guard.name === name)
        .map(fileSnapshot),
    pod: async (name) => namedPod(here, name),
    recordEvent: async () => null,
    close: () => source.close(),
  };
}

/** Loads the guard files. Throws a CommandError that lists every problem. */
export async function loadGuards(
  files: readonly string[],
  read?: Fingerprints,
): Promise<readonly LoadedGuard[]> {
  const { guards, problems } = await loadGuardFiles(files, read);
  if (problems !== undefined) throw new CommandError(problems.map(problemText));
  return guards;
}
