import type { Bench } from '../bench.ts';
import { grow, buildGrowthFigures, buildGrowthRows, buildGrowthTables, type Growth } from '../growth.ts';
import { writeGuards } from '../guard-documents.ts';
import { buildFailedRow, type PartResult, type Row } from '../result.ts';

/** Measures many EtcdGuards from a file. All have the same members, so that only etcd-guard's own cost grows. */
export async function measureGrowth(bench: Bench): Promise<PartResult> {
  const stage = await bench.getStage();
  const measured: Growth[] = [];
  const failures: Row[] = [];
  const { steadyMs } = bench.options.lengths;
  for (const guards of bench.options.lengths.guards) {
    bench.reportProgress(`${guards} guards from a file`);
    const file = await writeGuards(stage.directory, stage.etcd, guards);
    try {
      const source = ['--guards', file];
      measured.push(await grow(bench, stage, { guards, source, settleMs: steadyMs, steadyMs }));
    } catch (error) {
      failures.push(buildFailedRow(`The measurement of ${guards} EtcdGuards from a file`, error));
    }
  }
  return {
    rows: [...buildGrowthRows(measured, 'from a file'), ...failures],
    tables: buildGrowthTables(measured, 'from a file'),
    figures: { growthFromFile: buildGrowthFigures(measured) },
    data: measured,
  };
}
