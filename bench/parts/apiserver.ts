import { measureDrain } from '../apiserver/drain.ts';
import { Installation } from '../apiserver/installation.ts';
import { measureLatency } from '../apiserver/latency.ts';
import type { Bench } from '../bench.ts';
import type { PartResult } from '../result.ts';

/** Deletions and evictions in the README's installation. Everything is free to run on any processor. */
export async function measureApiserver(bench: Bench): Promise<PartResult> {
  const program = await bench.getProgram();
  bench.reportProgress('starting an API server');
  return Installation.use(program, async (installation) => {
    const latency = await measureLatency(bench, installation);
    bench.reportProgress("a node's evictions at once");
    const drain = await measureDrain(installation);
    return {
      ...latency,
      rows: [...latency.rows, ...drain.rows],
      figures: [latency, drain].flatMap(({ figures = [] }) => figures),
      data: { latency: latency.data, drain: drain.data },
    };
  });
}
