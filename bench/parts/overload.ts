import { readCpuRequestMillicores } from '../../test/harness/processes/container-environment.ts';
import { Installation } from '../apiserver/installation.ts';
import { measureRest } from '../apiserver/cpu-time.ts';
import type { Bench } from '../bench.ts';
import { measureBurst } from '../overload/burst.ts';
import { reportComparison, type ComparedBurst } from '../overload/comparison.ts';
import { reportDeletions } from '../overload/deletion-report.ts';
import { measureDeletions, type DeletionBurst } from '../overload/deletions.ts';
import { growFleet, resetFleet, type Fleet } from '../overload/fleet.ts';
import { measureRepeatedDeletions } from '../overload/repeated-deletions.ts';
import { report, type FleetResult } from '../overload/report.ts';
import { calibrateSlowCpu } from '../overload/slow-cpu.ts';
import type { PartResult } from '../result.ts';
import { interleave } from '../versions.ts';

const DISTANT_API_DELAY_MS = 20;
/** With less, the CPU would limit the rate, and hide what the distance to the API server costs. */
const WHOLE_CPU_MILLICORES = 1_000;

interface Scene {
  readonly bench: Bench;
  readonly installation: Installation;
  readonly fleet: Fleet;
}

/** Sends bursts of deletions and of evictions for many etcd clusters to one replica. */
export async function measureOverload(bench: Bench): Promise<PartResult> {
  const fleets = await measureEvictions(bench);
  const bursts: DeletionBurst[] = [];
  const compared = [await measureRepeatedDeletions(bench)];
  for (const lengths of bench.options.lengths.deletionFleets) {
    const measured = await measureDeletions(bench, lengths, fleets.slowMillicores);
    bursts.push(...measured.bursts);
    compared.push(...measured.compared);
  }
  const evictions = report(fleets.results);
  const deletions = reportDeletions(bursts);
  const comparison = reportComparison([...fleets.compared, ...compared]);
  return {
    rows: [...evictions.rows, ...deletions.rows, ...comparison.rows],
    tables: [...evictions.tables, ...deletions.tables],
    figures: { ...evictions.figures, ...deletions.figures, ...comparison.figures },
    data: { evictions: evictions.data, deletions: deletions.data, comparison: comparison.data },
  };
}

/** Evicts a follower of each of many etcd clusters at once, in the default installation. */
async function measureEvictions(bench: Bench) {
  const current = await bench.getProgram();
  const millicores = readCpuRequestMillicores();
  return Installation.use([], async (installation) => {
    const results: FleetResult[] = [];
    const compared: ComparedBurst[] = [];
    let fleet: Fleet | undefined;
    let slowMillicores: number | undefined;
    for (const { clusters, pairs: turns } of bench.options.lengths.fleets) {
      bench.reportProgress(`${clusters} etcd clusters`);
      await (fleet === undefined ? installation.restartReplica(current) : resetFleet(installation, fleet, current));
      fleet = await growFleet(installation, clusters, fleet);
      const restMillicores = bench.options.quick ? Number.NaN : (await measureRest(installation)).guard;
      if (turns === 0) {
        const burst = await measureBurst(installation, fleet, millicores);
        results.push({ clusters, restMillicores, current: [burst], released: [] });
        continue;
      }
      const scene = { bench, installation, fleet };
      const pairs = await measurePairs(scene, turns, millicores);
      const bursts = { current: pairs.map((pair) => pair.current), released: pairs.map((pair) => pair.released) };
      results.push({ clusters, restMillicores, ...bursts });
      compared.push({ title: `${clusters} evictions`, millicores, pairs });
      if (slowMillicores === undefined) {
        bench.reportProgress('calibrating the slow CPU');
        slowMillicores = await calibrateSlowCpu(installation, fleet);
        compared.push(await compareOnSlowCpu(scene, slowMillicores));
      } else {
        compared.push(await compareWithDistantApiServer(scene));
      }
    }
    if (slowMillicores === undefined) throw new Error('the slow CPU needs a fleet that is measured in pairs');
    return { results, compared, slowMillicores };
  });
}

async function compareOnSlowCpu(scene: Scene, millicores: number): Promise<ComparedBurst> {
  const pairs = await measurePairs(scene, scene.bench.options.lengths.overloadPairs, millicores);
  return { title: `${scene.fleet.followers.length} evictions on a slow CPU`, millicores, pairs, hasTarget: true };
}

async function compareWithDistantApiServer(scene: Scene): Promise<ComparedBurst> {
  const { bench, installation, fleet } = scene;
  const pairs = await installation.withDistantApiServer(DISTANT_API_DELAY_MS, () =>
    measurePairs(scene, bench.options.lengths.distantPairs, WHOLE_CPU_MILLICORES),
  );
  // Without a replica, the evicted pods could not be replaced.
  await installation.restartReplica(await bench.getProgram());
  const title = `${fleet.followers.length} evictions with the API server ${DISTANT_API_DELAY_MS} ms away`;
  return { title, millicores: WHOLE_CPU_MILLICORES, pairs };
}

async function measurePairs({ bench, installation, fleet }: Scene, turns: number, millicores: number) {
  const programs = await bench.getPrograms();
  return interleave(turns, async (version) => {
    bench.reportProgress(`evicting ${fleet.followers.length} followers at ${millicores}m (${version})`);
    await resetFleet(installation, fleet, programs[version]);
    return measureBurst(installation, fleet, millicores);
  });
}
