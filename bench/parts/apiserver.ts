import { inspect } from 'node:util';
import { measureDrain } from '../apiserver/drain.ts';
import { Installation } from '../apiserver/installation.ts';
import { measureLatency } from '../apiserver/latency.ts';
import { createNamespaces, WITH_ETCD } from '../apiserver/namespaces.ts';
import type { Bench } from '../bench.ts';
import { buildFailedRow, type PartResult } from '../result.ts';

/** Deletions and evictions in the default installation. Everything is free to run on any processor. */
export async function measureApiserver(bench: Bench): Promise<PartResult> {
  const { current } = await bench.getPrograms();
  bench.reportProgress('starting an API server');
  return Installation.use(['exclusiveLocks.enabled=true'], async (installation) => {
    await createNamespaces(installation);
    await installation.restartReplica(current);
    await installation.waitUntilHealthy(WITH_ETCD.length);
    const latency = await measureLatency(bench, installation);
    bench.reportProgress("a node's evictions at once");
    const drain = await measureDrain(bench, installation).catch((error: unknown): PartResult => {
      // The latencies are still valid.
      bench.reportProgress(inspect(error));
      return { rows: [buildFailedRow('The measurement of evictions', error)], tables: [], data: null };
    });
    return {
      ...latency,
      rows: [...latency.rows, ...drain.rows],
      figures: { ...latency.figures, ...drain.figures },
      data: { latency: latency.data, drain: drain.data },
    };
  });
}
