import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { Bench } from '../bench.ts';
import { SETTINGS, type Setting } from '../clients/manifests.ts';
import { runScene } from '../clients/run.ts';
import { SCENES } from '../clients/scenes.ts';
import {
  describeRuns,
  formatAllCounts,
  formatHeadlines,
  judge,
  type Run,
} from '../clients/summary.ts';
import { World, type Etcd } from '../clients/world.ts';
import { WRITES_PER_SECOND } from '../clients/writer.ts';
import { failed, type PartResult, type Row } from '../result.ts';

/** Between the starts of the etcds that run side by side, so that their members don't all start at once. */
const STAGGER_MS = 700;
/** After so many errors a new etcd is unlikely to do better. */
const MAX_FAILURES = 5;

/** What all etcds add their results to. */
interface Results {
  readonly runs: Run[];
  readonly failures: Row[];
}

/**
 * What etcd's clients go through while pods come and go. Scenes are mostly waiting, so several etcds of each setting
 * run side by side.
 */
export async function clients(bench: Bench): Promise<PartResult> {
  const program = await bench.program();
  const runs: Run[] = [];
  const failures: Row[] = [];
  bench.progress('starting an API server');
  const versions = await World.use(program, async (world) => {
    const { etcdsAtOnce } = bench.options.lengths;
    const settings = Array.from({ length: etcdsAtOnce }, () => SETTINGS).flat();
    await Promise.all(
      settings.map(async (setting, index) => {
        await sleep(index * STAGGER_MS);
        await repeatScenes(bench, world, setting, { runs, failures });
      }),
    );
    return world.readVersions();
  });
  const setUp = `${describeRuns(runs)} of each scene and setting, ${WRITES_PER_SECOND} writes a second; ${versions}`;
  const passages = {
    clients: formatAllCounts(runs),
    'clients-runs': `Mean (least–greatest) of ${setUp}.`,
    comparison: formatHeadlines(runs),
    'comparison-runs': `Means of ${setUp}.`,
  };
  return { rows: [...judge(runs), ...failures], tables: [], passages, data: runs };
}

/** Takes one new etcd after the other through all scenes, until the time is over. The first always goes through all. */
async function repeatScenes(
  bench: Bench,
  world: World,
  setting: Setting,
  { runs, failures }: Results,
): Promise<void> {
  const endMs = performance.now() + bench.options.lengths.scenesMs;
  let isFirst = true;
  const hasTime = (): boolean => isFirst || performance.now() < endMs;
  const play = async (etcd: Etcd): Promise<void> => {
    for (const scene of SCENES) {
      if (!hasTime()) return;
      const startMs = performance.now();
      const counts = await runScene(scene, etcd);
      const seconds = (performance.now() - startMs) / 1_000;
      runs.push({ scene: scene.title, setting, seconds, ...counts });
      bench.progress(`${setting}: ${scene.title} (${seconds.toFixed(0)} s)`);
    }
  };
  while (hasTime() && failures.length < MAX_FAILURES) {
    await world.useEtcd(setting, play).catch((error: unknown) => {
      bench.progress(inspect(error));
      failures.push(failed(`an etcd with ${setting}`, error));
    });
    isFirst = false;
  }
}
