import type { GuardAccess } from '../../cli/guards/access.ts';
import { connectForCommand } from '../../cli/connect.ts';
import { getProcessActiveMs } from '../../concurrency/clock.ts';
import { buildPodFromName } from '../../status/dry-run.ts';
import { CommandError } from '../../cli/command.ts';
import { FileSource } from './file-source.ts';
import { buildFileSnapshot } from './file-snapshot.ts';
import { type LoadedDocument, loadGuardFiles, type Fingerprints } from './file-guards.ts';
import { formatProblem } from './document.ts';

/**
 * Gives a CLI command access to the EtcdGuards that these files define (`--guards FILE`). If the files are
 * invalid, throws a CommandError that lists every problem.
 */
export async function openGuardFiles(files: readonly string[], namespace: string | null): Promise<GuardAccess> {
  const source = new FileSource(await loadGuards(files), {
    connect: connectForCommand,
    activeMs: getProcessActiveMs,
    onView: () => undefined,
  });
  const defaultNamespace = namespace ?? 'default';
  return {
    namespace: defaultNamespace,
    source,
    api: null,
    find: async (wantedNamespace, name = null) =>
      source.guards
        .filter(({ guard }) => wantedNamespace === null || guard.namespace === wantedNamespace)
        .filter(({ guard }) => name === null || guard.name === name)
        .map(buildFileSnapshot),
    readPod: async (name) => buildPodFromName(defaultNamespace, name),
    recordEvent: async () => null,
    close: () => source.close(),
  };
}

/** Loads the guard files. Throws a CommandError that lists every problem. */
export async function loadGuards(
  files: readonly string[],
  fingerprints?: Fingerprints,
): Promise<readonly LoadedDocument[]> {
  const { guards, problems } = await loadGuardFiles(files, fingerprints);
  if (problems !== undefined) throw new CommandError(problems.map(formatProblem));
  return guards;
}
