import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { Bench } from '../bench.ts';
import { SETTINGS, type Setting } from '../clients/manifests.ts';
import { runScene } from '../clients/run.ts';
import { SCENES } from '../clients/scenes.ts';
import { formatAllCounts, formatHeadlines, judge, type Run } from '../clients/summary.ts';
import { World } from '../clients/world.ts';
import { WRITES_PER_SECOND } from '../clients/writer.ts';
import { failed, type PartResult, type Row } from '../result.ts';

/** Between the starts of the etcds that run side by side, so that their members don't all start at once. */
const STAGGER_MS = 700;

/**
 * What etcd's clients go through while pods come and go. Scenes are mostly waiting, so several etcds of each setting
 * run side by side. Each goes through all scenes once, and is then replaced by a new one.
 */
export async function clients(bench: Bench): Promise<PartResult> {
  const { etcdsAtOnce, etcdsInTurn } = bench.options.lengths;
  const program = await bench.program();
  const runs: Run[] = [];
  const failures: Row[] = [];
  const runScenes = (world: World, setting: Setting): Promise<void> =>
    world.useEtcd(setting, async (etcd) => {
      for (const scene of SCENES) {
        const startMs = performance.now();
        const counts = await runScene(scene, etcd);
        const seconds = (performance.now() - startMs) / 1_000;
        runs.push({ scene: scene.title, setting, seconds, ...counts });
        bench.progress(`${setting}: ${scene.title} (${seconds.toFixed(0)} s)`);
      }
    });
  const runInTurn = async (world: World, setting: Setting, index: number): Promise<void> => {
    await sleep(index * STAGGER_MS);
    for (let turn = 0; turn < etcdsInTurn; turn += 1) {
      await runScenes(world, setting).catch((error: unknown) => {
        bench.progress(inspect(error));
        failures.push(failed(`an etcd with ${setting}`, error));
      });
    }
  };
  bench.progress('starting an API server');
  const versions = await World.use(program, async (world) => {
    const settings = Array.from({ length: etcdsAtOnce }, () => SETTINGS).flat();
    await Promise.all(settings.map((setting, index) => runInTurn(world, setting, index)));
    return world.readVersions();
  });
  const setUp = `${etcdsAtOnce * etcdsInTurn} runs of each scene and setting, ${WRITES_PER_SECOND} writes a second; ${versions}`;
  const passages = {
    clients: formatAllCounts(runs),
    'clients-runs': `Mean (least–greatest) of ${setUp}.`,
    comparison: formatHeadlines(runs),
    'comparison-runs': `Means of ${setUp}.`,
  };
  return { rows: [...judge(runs), ...failures], tables: [], passages, data: runs };
}
