import { readFile } from 'node:fs/promises';
import type { Lengths } from './options.ts';
import { readProcessorMs } from './process-figures.ts';
import { atMost, formatMicroseconds, type Row } from './result.ts';
import { deletionReview } from './reviews.ts';
import { REFUSED, type Stage } from './stage.ts';
import { median } from './statistics.ts';

const SHOT = 'refused with a script';

/** Compares the CPU time of a review whose pod has an inline start script with that of one whose pod has plain flags. */
export async function measureScriptedPod(stage: Stage, { turns, perTurn, warmUpMs }: Lengths): Promise<Row> {
  const { guard, load } = stage;
  const script = await readFile(new URL('start-script.sh', import.meta.url), 'utf8');
  const { leader } = await stage.readRoles();
  const body = deletionReview({ name: leader, app: 'etcd', dryRun: false, script });
  await load.prepare({ name: SHOT, target: stage.buildTarget(guard), body, expected: REFUSED });
  await load.measureRate([SHOT, 'refused'], { connections: 32, ms: warmUpMs });
  const measureMs = async (shot: string): Promise<number> => {
    const before = await readProcessorMs(guard.pid);
    await load.measureLatencies(shot, perTurn);
    return ((await readProcessorMs(guard.pid)) - before) / perTurn;
  };
  // The compiler and the garbage collector make single turns much dearer, so take the median of many pairs.
  const pairs = [];
  for (let turn = 0; turn < 4 * turns; turn += 1)
    pairs.push({ plain: await measureMs('refused'), scripted: await measureMs(SHOT) });
  return atMost(1.2, {
    what: `CPU time of a review with a start script of ${(script.length / 1000).toFixed(1)} KB, relative to none`,
    measured: formatMicroseconds(median(pairs.map(({ scripted }) => scripted))),
    against: `${formatMicroseconds(median(pairs.map(({ plain }) => plain)))} without a script`,
    figure: median(pairs.map(({ scripted, plain }) => scripted / plain)),
  });
}
