import type { Guard } from '../../decision/situation.ts';
import { problemText } from './document.ts';
import { followGuardFiles, type Fingerprints } from './file-guards.ts';
import { FileSource } from './file-source.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { refreshClusters } from './refresh.ts';
import { fileSnapshot } from './file-snapshot.ts';
import { observe, type StatusSource } from '../../status/observation.ts';
import { standingOf, type Standing } from '../../status/weaknesses.ts';
import { activeOfThisProcess } from '../../sharing/clock.ts';
import type { Backend } from '../../serve/backend.ts';
import type { Observers } from '../../serve/observers.ts';
import { loadGuards } from './commands.ts';

/**
 * Serves guards from files and reloads them on change. Throws a CommandError that lists every
 * problem.
 */
export async function serveFiles(files: readonly string[], context: Observers): Promise<Backend> {
  const read: Fingerprints = new Map();
  const guards = await loadGuards(files, read);
  const { metrics, traces } = context;
  /**
   * The last known health of each guard's cluster. Only this summary is kept, as there may be
   * thousands of guards.
   */
  const standings = new WeakMap<Guard, Standing>();
  const source = new FileSource(guards, {
    connect: (settings) => traces.connect(settings, metrics),
    activeMs: activeOfThisProcess,
    viewed(guard, view) {
      metrics.cluster(guard, view);
      standings.set(guard, standingOf(view));
    },
  });
  addToMetrics(source, context);
  const running: { stop(): void }[] = [];
  return {
    source,
    status: statusFromFiles(source, standings),
    // There is no API server to store Events in. The log has the same information.
    recordEvent: () => undefined,
    start() {
      running.push(refreshClusters(source), followGuards(files, read, { ...context, source }));
    },
    close() {
      for (const one of running) one.stop();
      source.close();
    },
  };
}

function addToMetrics(source: FileSource, { metrics }: Observers): void {
  metrics.readAtScrape(() =>
    source.guards.map(({ guard, ledger, loaded }) => ({
      namespace: guard.namespace,
      name: guard.name,
      reservations: ledger.size,
      suspended: guard.suspended === true,
      inForce: true,
      losing: 0,
      pods: Object.keys(loaded.document.spec.members.addresses).length,
    })),
  );
  for (const { guard } of source.guards) metrics.addGuard(guard);
  metrics.keepsStatus(true);
}

function followGuards(
  files: readonly string[],
  initial: Fingerprints,
  { source, metrics, log }: Observers & { readonly source: FileSource },
): { stop(): void } {
  return followGuardFiles(files, initial, {
    onLoaded(guards) {
      const before = source.guards;
      source.replace(guards);
      const now = new Set(source.guards.map(({ guard }) => guardKey(guard)));
      for (const { guard } of source.guards) metrics.addGuard(guard);
      for (const { guard } of before) {
        if (!now.has(guardKey(guard))) metrics.removeGuard(guard);
      }
      log.info({ guards: guards.length }, 'guards reloaded');
    },
    onBroken(problems) {
      metrics.reloadFailed('guards');
      log.error(
        { problems: problems.map(problemText) },
        'the new guard files are unusable: keeping the old ones',
      );
    },
  });
}

/** Builds the status page's data source for guards from files. */
function statusFromFiles(source: FileSource, standings: WeakMap<Guard, Standing>): StatusSource {
  return {
    looksPerSecond: 20,
    known: () =>
      source.guards.map(({ guard, rivals }) => ({
        namespace: guard.namespace,
        name: guard.name,
        standing: rivals.length > 0 ? 'trouble' : (standings.get(guard) ?? 'unknown'),
      })),
    async look(wanted) {
      const found = source.guards.find(({ guard }) => guardKey(guard) === guardKey(wanted));
      return found === undefined ? null : observe(fileSnapshot(found), { source });
    },
  };
}
