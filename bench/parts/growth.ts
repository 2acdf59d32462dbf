import type { Bench } from '../bench.ts';
import { grow, growthFigures, growthTables, type Growth } from '../growth.ts';
import { writeGuards } from '../guard-documents.ts';
import { failed, type PartResult, type Row } from '../result.ts';

/** After a start each guard is checked once, 20 a second. */
const SETTLE_MS_PER_GUARD = 60;

/** Many guards from a file. All have the same members, so that it is the guard that grows. */
export async function growth(bench: Bench): Promise<PartResult> {
  const stage = await bench.stage();
  const measured: Growth[] = [];
  const failures: Row[] = [];
  const { steadyMs } = bench.options.lengths;
  for (const guards of bench.options.lengths.guards) {
    bench.progress(`${guards} guards from a file`);
    const file = await writeGuards(stage.directory, stage.etcd, guards);
    try {
      const source = ['--guards', file];
      const settleMs = 2_000 + guards * SETTLE_MS_PER_GUARD;
      measured.push(await grow(bench, stage, { guards, source, settleMs, steadyMs }));
    } catch (error) {
      failures.push(failed(`${guards} guards from a file`, error));
    }
  }
  return {
    rows: failures,
    tables: growthTables(measured, 'from a file'),
    figures: growthFigures(measured, 'from a file'),
    data: measured,
  };
}
