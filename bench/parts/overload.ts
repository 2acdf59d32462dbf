import { setTimeout as delay } from 'node:timers/promises';
import { Installation } from '../apiserver/installation.ts';
import type { Bench } from '../bench.ts';
import { measureBurst, type Burst } from '../overload/burst.ts';
import { reportDeletions } from '../overload/deletion-report.ts';
import { measureDeletions, type DeletionBurst } from '../overload/deletions.ts';
import { growFleet, resetFleet, SETTLE_MS, type Fleet } from '../overload/fleet.ts';
import { report, type FleetResult } from '../overload/report.ts';
import { readProcessorMs } from '../process-figures.ts';
import type { PartResult } from '../result.ts';
import { interleave, type Version } from '../versions.ts';

/** The interval of checks at rest. For as long after a change, a cluster is checked more often. */
const CHECK_INTERVAL_MS = 30_000;

/** Sends bursts of deletions and of evictions for many etcd clusters to one replica. */
export async function measureOverload(bench: Bench): Promise<PartResult> {
  const bursts: DeletionBurst[] = [];
  for (const { clusters, runs, withRelease } of bench.options.lengths.deletionFleets) {
    const versions = Array.from({ length: runs }, (): Version => 'current');
    // The release comes last, because the PVCs that it loses stay deleted.
    if (withRelease) versions.push('released');
    bursts.push(...(await measureDeletions(bench, clusters, versions)));
  }
  const deletions = reportDeletions(bursts);
  const evictions = await measureEvictions(bench);
  return {
    rows: [...evictions.rows, ...deletions.rows],
    tables: [...evictions.tables, ...deletions.tables],
    figures: { ...evictions.figures, ...deletions.figures },
    data: { evictions: evictions.data, deletions: deletions.data },
  };
}

/** Evicts a follower of each of many etcd clusters at once, in the recommended installation. */
async function measureEvictions(bench: Bench): Promise<PartResult> {
  const { current } = await bench.getPrograms();
  return Installation.use([], async (installation) => {
    const results: FleetResult[] = [];
    let fleet: Fleet | undefined;
    for (const { clusters, pairs } of bench.options.lengths.fleets) {
      bench.reportProgress(`${clusters} etcd clusters`);
      await (fleet === undefined ? installation.restartReplica(current) : resetFleet(installation, fleet, current));
      fleet = await growFleet(installation, clusters, fleet);
      const restMillicores = bench.options.quick ? Number.NaN : await measureRest(installation);
      results.push({ clusters, restMillicores, ...(await measureBursts(bench, installation, fleet, pairs)) });
    }
    return report(results);
  });
}

async function measureRest({ replica }: Installation): Promise<number> {
  await delay(CHECK_INTERVAL_MS + SETTLE_MS);
  const beforeMs = await readProcessorMs(replica.process.pid);
  await delay(CHECK_INTERVAL_MS);
  return (((await readProcessorMs(replica.process.pid)) - beforeMs) / CHECK_INTERVAL_MS) * 1_000;
}

async function measureBursts(bench: Bench, installation: Installation, fleet: Fleet, turns: number) {
  if (turns === 0) return { current: [await measureBurst(installation, fleet)], released: [] };
  const programs = await bench.getPrograms();
  const pairs = await interleave(turns, async (version: Version): Promise<Burst> => {
    await resetFleet(installation, fleet, programs[version]);
    return measureBurst(installation, fleet);
  });
  return { current: pairs.map(({ current }) => current), released: pairs.map(({ released }) => released) };
}
