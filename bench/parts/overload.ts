import { setTimeout as delay } from 'node:timers/promises';
import { Installation } from '../apiserver/installation.ts';
import type { Bench } from '../bench.ts';
import { measureBurst, type Burst } from '../overload/burst.ts';
import { growFleet, resetFleet, type Fleet } from '../overload/fleet.ts';
import { report, type FleetResult } from '../overload/report.ts';
import { readProcessorMs } from '../process-figures.ts';
import type { PartResult } from '../result.ts';
import { interleave, type Version } from '../versions.ts';

/** Time for a replica to finish its start-up work. */
const SETTLE_MS = 3_000;
/** The interval of checks at rest. For as long after a change, a cluster is checked more often. */
const CHECK_INTERVAL_MS = 30_000;

/** Evicts a follower of each of many etcd clusters at once, in the recommended installation with one replica. */
export async function measureOverload(bench: Bench): Promise<PartResult> {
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
    await delay(SETTLE_MS);
    return measureBurst(installation, fleet);
  });
  return { current: pairs.map(({ current }) => current), released: pairs.map(({ released }) => released) };
}
